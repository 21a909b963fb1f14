package tuning

import (
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is the time by which the kernel may delay a timer. With the default of 50 µs, Go's
// monitor thread wakes up every 70 µs while another thread runs or waits for the disk.
const timerSlack = time.Millisecond

// restartedVariable prevents a loop on a system that does not keep the timer slack.
const restartedVariable = "GROVE_STARTED_AGAIN"

// RaiseTimerSlack sets the timer slack of all threads, unless a service manager has done so. A
// thread can set only its own slack, and the runtime starts threads before main. The process
// therefore executes its program again, and the function does not return in that case.
func RaiseTimerSlack() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	current, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || time.Duration(current) >= timerSlack || os.Getenv(restartedVariable) != "" {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0); err != nil {
		return err
	}
	return unix.Exec(program, os.Args, append(os.Environ(), restartedVariable+"=1"))
}
