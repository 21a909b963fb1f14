package remote

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
)

// endlessConn stands for a server that always has more to send.
type endlessConn struct{ net.Conn }

func (endlessConn) Read(p []byte) (int, error)  { return len(p), nil }
func (endlessConn) Write(p []byte) (int, error) { return len(p), nil }
func (endlessConn) Close() error                { return nil }

// newEndlessDialer returns a function that connects a namespace to an endlessConn.
func newEndlessDialer(t *testing.T) func(namespace.ID) (net.Conn, error) {
	n := newFakeNode()
	n.DialFunc = func(context.Context, *net.Dialer, string, string) (net.Conn, error) { return endlessConn{}, nil }
	return func(id namespace.ID) (net.Conn, error) {
		return n.For(id, tableAllowing(), members).Dialer(DialOptions{})(t.Context(), "tcp", "db.test:1")
	}
}

func TestConnectionsOfATeamAreBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dial, start := newEndlessDialer(t), time.Now()
		var last net.Conn
		for range maxTeamConnections {
			last, _ = dial(dev)
		}
		if got := time.Since(start).Truncate(time.Second); got != 16*time.Second {
			t.Errorf("%d connections took %v, want 16s", maxTeamConnections, got)
		}
		_, ofTeam := dial(red)
		_, ofOther := dial(blue)
		last.Close()
		last.Close()
		_, afterClose := dial(red)
		if _, again := dial(red); ofTeam != errTeamConnections || ofOther != nil || afterClose != nil || again != ofTeam {
			t.Errorf("got %v, %v for another team, and %v and %v after a close", ofTeam, ofOther, afterClose, again)
		}
	})
}

func TestServersOfATeamShareOneRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dial := newEndlessDialer(t)
		for _, c := range []struct {
			id   namespace.ID
			want time.Duration
		}{{red, 0}, {dev, 4 * time.Second}, {blue, 0}} {
			conn, err := dial(c.id)
			if err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			if _, err := io.CopyN(io.Discard, conn, MaxAnswer); err != nil || time.Since(start).Round(time.Second) != c.want {
				t.Errorf("%s: the largest answer took %v, want %v; error: %v", c.id, time.Since(start), c.want, err)
			}
		}
		conn, _ := dial(blue)
		start := time.Now()
		if n, _ := conn.Write(make([]byte, MaxAnswer)); n != MaxAnswer || time.Since(start).Round(time.Second) != 4*time.Second {
			t.Errorf("sent %d bytes in %v, want %d in 4s", n, time.Since(start), MaxAnswer)
		}
	})
}

func TestHandshakesOfATeamGetTheirShare(t *testing.T) {
	t.Parallel()
	hello := new(firstWrite)
	tls.Client(hello, &tls.Config{ServerName: "db.test"}).Handshake()
	for first, want := range map[string]time.Duration{string(hello.sent): 10500 * time.Millisecond, "PING\r\n": 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			dial, start := newEndlessDialer(t), time.Now()
			var clients sync.WaitGroup
			for range 20 {
				conn, _ := dial(red)
				clients.Go(func() {
					conn.Write([]byte(first))
					conn.Read(make([]byte, 1))
					time.Sleep(100 * time.Millisecond) // stands for a signature
					conn.Write([]byte("finished"))
					conn.Read(make([]byte, 1)) // the connection then rests in a pool
				})
			}
			if clients.Wait(); time.Since(start) != want {
				t.Errorf("20 connections that start with %.6q took %v, want %v", first, time.Since(start), want)
			}
		})
	}
}

// firstWrite keeps the first message of a client, and then fails.
type firstWrite struct {
	endlessConn
	sent []byte
}

func (c *firstWrite) Write(p []byte) (int, error) {
	c.sent = append(c.sent, p...)
	return 0, net.ErrClosed
}
