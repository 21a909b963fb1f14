// Package yield lets requests run during a long computation when no core is free.
//
// runtime.Gosched is not enough for that: while a goroutine can run, the scheduler looks at the network only
// every 10 ms, and a lookup needs several messages. A Yielder therefore waits for the network poller, as
// requests do.
package yield

import (
	"os"
	"time"
)

// minTurn is the shortest time for which a computation keeps its core.
const minTurn = 500 * time.Microsecond

// Yielder belongs to one computation.
type Yielder struct {
	reader, writer *os.File // a pipe, or nil
	turnEnds       time.Time
}

// New returns a Yielder, which the caller must close. If file descriptors have run out, the Yielder does
// nothing, because a revocation must also work then.
func New() *Yielder {
	reader, writer, _ := os.Pipe()
	return &Yielder{reader: reader, writer: writer}
}

// Close releases the pipe.
func (y *Yielder) Close() {
	y.reader.Close()
	y.writer.Close()
}

// Yield gives up the core if the turn of the computation has ended. The next turn is as long as the wait
// was, so a busy server at most doubles the duration of the computation.
func (y *Yielder) Yield() {
	start := time.Now()
	if start.Before(y.turnEnds) {
		return
	}
	y.waitForPoller()
	y.turnEnds = time.Now().Add(max(minTurn, time.Since(start)))
}

// waitForPoller makes the pipe readable and waits until the poller reports that. After an error it
// returns at once, and the computation keeps its core.
func (y *Yielder) waitForPoller() {
	raw, err := y.reader.SyscallConn()
	if err != nil {
		return
	}
	var message [1]byte
	written := false
	raw.Read(func(uintptr) (done bool) {
		if written {
			return true
		}
		_, err := y.writer.Write(message[:])
		written = err == nil
		return !written
	})
	if written {
		y.reader.Read(message[:])
	}
}
