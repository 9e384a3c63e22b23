package node

import (
	"math"

	"golang.org/x/sys/unix"
)

// physicalMemory returns the size of the RAM in bytes, or math.MaxInt64 if it is unknown.
func physicalMemory() int64 {
	n, err := unix.SysctlUint64("hw.memsize")
	if err != nil {
		return math.MaxInt64
	}
	return int64(n)
}
