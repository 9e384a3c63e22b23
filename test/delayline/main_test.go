package delayline_test

import (
	"testing"

	"tidemark/test/level"
)

func TestMain(m *testing.M) { level.Main(m) }
