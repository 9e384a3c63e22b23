package explain

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"testing"

	"tidemark/internal/diagnosis/report"
)

// During a rolling upgrade, a system error must give the same finding whichever release reports it.
func TestSystemErrorsAreClassifiedAsInOlderReports(t *testing.T) {
	known := map[string]bool{}
	for errno := range syscall.Errno(134) {
		err := fmt.Errorf("segment 0: %w", &fs.PathError{Op: "pwrite", Path: "/d/t-0", Err: errno})
		typed, parsed := report.FileCause(err), fileCause(report.Cause{}, err.Error())
		if typed != parsed {
			t.Errorf("%v: %+v from the error, %+v from its text", err, typed, parsed)
		}
		known[typed.Errno] = true
	}
	for errno := range fileRemedies {
		if !known[errno] {
			t.Errorf("no error is classified as %s", errno)
		}
	}
	for _, err := range []error{syscall.ETIMEDOUT, syscall.EHOSTUNREACH, syscall.ECONNRESET, os.ErrDeadlineExceeded} {
		cause := report.ConnectionCause(report.TLSFailed.Wrap(fmt.Errorf("read: %w", err)))
		if cause.Kind != report.TLSFailed || timedOut(&report.Errors{Cause: cause}) != timedOut(&report.Errors{Message: err.Error()}) {
			t.Errorf("%v: %+v", err, cause)
		}
	}
}

func TestMemberHostInOlderReports(t *testing.T) {
	for label, want := range map[string]string{"": "[]", "my app at ::1": "[::1]", "app at 10.0.0.9, instance a b": "[10.0.0.9]"} {
		if got := fmt.Sprint(memberSubject("", label).Hosts); got != want {
			t.Errorf("%q: %s, want %s", label, got, want)
		}
	}
}

func FuzzOlderReports(f *testing.F) {
	f.Add("timestamp 5 is outside; their latest timestamp, 1970-01-01T00:00:01Z, open /d: permission denied, instance ")
	f.Fuzz(func(t *testing.T, text string) {
		for _, request := range []string{"", "Produce", "FindCoordinator"} {
			if causeOf(&report.Errors{Request: request, Message: text}).Kind == "" {
				t.Errorf("%q has no kind", text)
			}
		}
		if c := followerCause(&report.Follower{Why: text}); c.Kind == report.FileError && fileRemedies[c.Errno] == "" {
			t.Errorf("%+v has no remedy", c)
		}
		retentionCause(report.NodeEvent{Detail: text})
		memberSubject("", text)
		quotaSubject(report.ThrottledClient{Client: text})
	})
}
