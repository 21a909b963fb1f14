package redis

import (
	"bytes"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	client "github.com/gomodule/redigo/redis"
)

// cannedConn answers with a fixed text.
type cannedConn struct {
	net.Conn
	text io.Reader
}

func (c cannedConn) Read(p []byte) (int, error)    { return c.text.Read(p) }
func (cannedConn) SetReadDeadline(time.Time) error { return nil }
func (cannedConn) Close() error                    { return nil }

func receive(reply []byte) error {
	_, err := client.NewConn(newBoundedConn(cannedConn{text: bytes.NewReader(reply)}), 0, 0).Receive()
	return err
}

var replies = map[string]bool{ // whether each is accepted
	"+OK\r\n": true, ":99999999\r\n": true, "*3\r\n$-1\r\n$11\r\n\n$99999999\n\r\n*0\r\n": true,
	"$99999999\r\n": false, "*2\r\n$0\r\n\r\n*99999999\r\n": false, strings.Repeat("*99999\r\n", 9): false,
}

func FuzzReplyCannotAnnounceMuch(f *testing.F) {
	for reply := range replies {
		f.Add([]byte(reply))
	}
	f.Fuzz(func(t *testing.T, reply []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := receive(reply)
		runtime.ReadMemStats(&after)
		if accepted, listed := replies[string(reply)]; listed && accepted != (err == nil) {
			t.Errorf("%.40q: got %v, want success: %v", reply, err, accepted)
		}
		if used := after.TotalAlloc - before.TotalAlloc; used > 32<<20 {
			t.Errorf("%.40q has allocated %d bytes", reply, used)
		}
	})
}

func TestUnfinishedReplyTakesNoMemory(t *testing.T) {
	for _, reply := range []string{"*250000\r\n+OK\r\n", "*2\r\n+OK\r\n$250000\r\nab"} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := receive([]byte(reply))
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; err == nil || used > 128<<10 {
			t.Errorf("%q: got %v and %d allocated bytes, want an error and only the buffers", reply, err, used)
		}
	}
}
