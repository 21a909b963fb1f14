//go:build unix

package server

import (
	"math"
	"syscall"
)

// raiseFileLimit raises the soft limit of open files to the hard limit. It returns the resulting
// limit, or 0 if that is unknown.
func raiseFileLimit() int {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 0
	}
	if l.Cur < l.Max {
		higher := l
		higher.Cur = l.Max
		if syscall.Setrlimit(syscall.RLIMIT_NOFILE, &higher) == nil {
			l = higher
		}
	}
	return int(min(uint64(l.Cur), math.MaxInt32))
}
