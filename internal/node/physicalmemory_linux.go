package node

import (
	"math"

	"golang.org/x/sys/unix"
)

// physicalMemory returns the size of the RAM in bytes, or math.MaxInt64 if it is unknown.
func physicalMemory() int64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return math.MaxInt64
	}
	return int64(info.Totalram) * int64(info.Unit)
}
