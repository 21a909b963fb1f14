package preselect

import (
	"os"
	"time"
)

// minTurn is the shortest time for which a scan keeps its core.
const minTurn = 500 * time.Microsecond

// yielder lets requests run during a scan when no core is free. runtime.Gosched is not enough:
// while a goroutine can run, the scheduler looks at the network only every 10 ms, and a lookup
// needs several messages. A yielder therefore waits for the network poller, as requests do.
type yielder struct {
	reader, writer *os.File // a pipe
	turnEnds       time.Time
}

func newYielder() (*yielder, error) {
	reader, writer, err := os.Pipe()
	return &yielder{reader: reader, writer: writer}, err
}

func (y *yielder) close() {
	y.reader.Close()
	y.writer.Close()
}

// yield gives up the core if the turn of the scan has ended. The next turn is as long as the wait
// was, so a busy server at most doubles the duration of the scan.
func (y *yielder) yield() {
	start := time.Now()
	if start.Before(y.turnEnds) {
		return
	}
	y.waitForPoller()
	y.turnEnds = time.Now().Add(max(minTurn, time.Since(start)))
}

// waitForPoller makes the pipe readable and waits until the poller reports that. After an error it
// returns at once, and the scan keeps its core.
func (y *yielder) waitForPoller() {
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
