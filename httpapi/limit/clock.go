package limit

import "time"

// Clock is the time of a Scheduler.
type Clock interface {
	// Now returns the time since some fixed moment of the past.
	Now() time.Duration
	// AfterFunc is time.AfterFunc.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

// NewSystemClock returns the monotonic clock of the system.
func NewSystemClock() Clock { return systemClock{origin: time.Now()} }

type systemClock struct{ origin time.Time }

func (c systemClock) Now() time.Duration { return time.Since(c.origin) }

func (systemClock) AfterFunc(d time.Duration, f func()) func() bool { return time.AfterFunc(d, f).Stop }
