// Package level assigns tests to the three levels of docs/internals/testing.md.
package level

import (
	"os"
	"testing"
)

// The skip messages, by which test/suites verifies that another level runs a skipped test.
const (
	SkipsLong        = "part of make test-long; set TIDEMARK_LONG=1"
	SkipsIntegration = "part of make test-integration; run without -short"
)

// IsLong reports whether the long forms were requested, as `make test-long` does.
func IsLong() bool { return os.Getenv("TIDEMARK_LONG") != "" }

// Size returns quick with -short, which `make test` and the race suites pass. A test that calls it runs again, at its
// full size, in `make test-integration`.
func Size[T any](quick, full T) T {
	if testing.Short() {
		return quick
	}
	return full
}

// Long skips a test that belongs to `make test-long`.
func Long(t testing.TB) {
	t.Helper()
	if !IsLong() {
		t.Skip(SkipsLong)
	}
}

// Integration skips a test that is too slow for `make test`, which passes -short.
func Integration(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip(SkipsIntegration)
	}
}
