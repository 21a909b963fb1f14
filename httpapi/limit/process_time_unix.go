//go:build (linux || darwin) && !race

package limit

import (
	"time"

	"golang.org/x/sys/unix"
)

// processTime and threadTime return the processor time that the process and the calling thread have used.
func processTime() time.Duration { return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) }
func threadTime() time.Duration  { return readClock(unix.CLOCK_THREAD_CPUTIME_ID) }

func readClock(id int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(id, &t) // fails only for invalid arguments
	return time.Duration(t.Nano())
}
