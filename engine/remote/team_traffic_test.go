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
		if got := time.Since(start); got != 0 {
			t.Errorf("%d connections took %v, want no wait", maxTeamConnections, got)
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
		dial, message := newEndlessDialer(t), make([]byte, teamBytesPerSecond/16)
		for _, c := range []struct {
			id   namespace.ID
			want time.Duration
		}{{red, 0}, {dev, burstSeconds * time.Second}, {blue, 0}} {
			conn, err := dial(c.id)
			if err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			for range 8 * burstSeconds {
				conn.Write(message)
				io.ReadFull(conn, message)
			}
			if got := time.Since(start).Round(time.Second); got != c.want {
				t.Errorf("%s: the bytes of a burst took %v, want %v", c.id, got, c.want)
			}
		}
	})
}

func TestConnectionsOfATeamHaveARate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dial, start := newEndlessDialer(t), time.Now()
		for range (burstSeconds + 1) * teamDialsPerSecond {
			conn, _ := dial(red)
			conn.Close()
		}
		if got := time.Since(start).Round(time.Second); got != time.Second {
			t.Errorf("the connections took %v, want 1s", got)
		}
	})
}

func TestBurstOfATeamDoesNotWait(t *testing.T) {
	t.Parallel()
	const signature = 10 * time.Millisecond
	hello := new(firstWrite)
	tls.Client(hello, &tls.Config{ServerName: "db.test"}).Handshake()
	synctest.Test(t, func(t *testing.T) {
		dial, start := newEndlessDialer(t), time.Now()
		var logins sync.WaitGroup
		for range 1000 {
			conn, err := dial(red)
			if err != nil {
				t.Fatal(err)
			}
			logins.Go(func() {
				defer conn.Close()
				conn.Write(hello.sent)
				conn.Read(make([]byte, 4096))
				time.Sleep(signature)
				conn.Write([]byte("finished"))
				io.CopyN(io.Discard, conn, 200<<10) // the groups of the user
			})
		}
		if logins.Wait(); time.Since(start) != signature {
			t.Errorf("1,000 logins over TLS took %v, want %v", time.Since(start), signature)
		}
	})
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
