package ldap

import (
	"context"
	"io"
	"math"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// silent reads from a connection without responding until the client disconnects.
func silent(c net.Conn) { io.Copy(io.Discard, c) }

// A server failure yields a 503 that names the kind of failure. It does not count toward lockout.
func TestServerFails(t *testing.T) {
	w := newTestMount(t, nil)
	for _, tt := range []struct {
		name, text string
		broken     func(net.Conn)
		config     values
	}{
		{"silent", "did not answer in time", silent, nil},
		{"hangs up", "closed the connection", func(net.Conn) {}, nil},
		{"speaks something else", "closed the connection", func(c net.Conn) { io.WriteString(c, "HTTP/1.1 400 s3cret\r\n\r\n") }, nil},
		{"never ends", "more than", func(c net.Conn) { // announces a string of 2 GiB
			c.Write([]byte{0x30, 0x84, 0x7f, 0xff, 0xff, 0xff, 4, 0x84, 0x7f, 0xff, 0xff, 0xf9})
			for err := error(nil); err == nil; {
				_, err = c.Write(make([]byte, 1<<16))
			}
		}, nil},
		{"no TLS", "does not support TLS", func(c net.Conn) { io.WriteString(c, "s3cret, s3cret"); silent(c) }, values{"url": strings.Replace(w.dir.URL, "ldap:", "ldaps:", 1)}},
		{"no StartTLS", "does not offer StartTLS", nil, values{"url": w.dir.URL, "starttls": true}},
		{"silent at StartTLS", "did not answer in time", silent, nil},
		{"closed port", "refuses connections", nil, values{"url": "ldap://" + enginetest.ClosedPort(t), "starttls": false}},
		{"wrong account", "rejects binddn and bindpass", nil, values{"url": w.dir.URL, "bindpass": "no"}},
	} {
		wait := loginTimeout // long enough for a busy machine
		if strings.HasPrefix(tt.name, "silent") {
			wait = time.Second
		}
		w.Write("config", values{"request_timeout": wait})
		w.Write("config", tt.config)
		w.dir.Break(tt.broken)
		start := time.Now()
		_, err := w.login("amy", "amys")
		w.Fails(fsm.Unavailable, tt.text, err)
		if err != nil && (strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), "127.0.0.1")) {
			t.Errorf("%s: %v leaks internal details", tt.name, err)
		}
		if took := time.Since(start); took > loginTimeout {
			t.Errorf("%s: took %s", tt.name, took)
		}
	}
}

// An unresponsive server delays only the first login. Later logins go to the healthy server.
func TestFailover(t *testing.T) {
	w := newTestMount(t, nil)
	var calls atomic.Int32
	dead := testservices.NewLDAP(t)
	dead.Break(func(c net.Conn) { calls.Add(1); silent(c) })
	w.Write("config", values{"url": dead.URL + "," + w.dir.URL})
	w.mustLogin("amy", "amys")
	m := w.Method.(*method)
	all, err := parseURLs(dead.URL)
	if err != nil {
		t.Fatal(err)
	}
	s := m.serverAt(nil, all[0])
	if s.backoffUntil.Load() == 0 {
		t.Fatal("the dead server is not in backoff")
	}
	s.backoffUntil.Store(math.MaxInt64) // a slow test run must not outlast the backoff
	for range 3 {
		w.wantDenied("amy", "no", "amy")
		w.mustLogin("amy", "amys")
	}
	if n := calls.Load(); n != 1 {
		t.Errorf("the dead server was asked %d times, want once", n)
	}
	if s.backoffUntil.Store(1); s.recentlyFailed(time.Now().UnixNano()) || !s.recentlyFailed(time.Now().UnixNano()) {
		t.Error("want exactly one login to probe the server after the backoff")
	}
	w.Write("config", values{"request_timeout": time.Second})
	w.dir.Break(silent)
	_, err = w.login("amy", "amys")
	w.Fails(fsm.Unavailable, "none of the 2 LDAP servers is available: the last one did not answer in time", err)
}

// A login beyond maxConcurrent fails immediately. Finished logins free their slots.
func TestConcurrencyLimit(t *testing.T) {
	w := newTestMount(t, nil)
	var connections atomic.Int32
	w.dir.Break(func(c net.Conn) { connections.Add(1); silent(c) })
	ctx, end := context.WithCancel(t.Context())
	defer end()
	c, err := loadConfig(w.Request(engine.Read, "config", nil).Storage)
	if err != nil {
		t.Fatal(err)
	}
	d, err := c.open(w.Request(engine.Read, "config", nil))
	if err != nil {
		t.Fatal(err)
	}
	m := w.Method.(*method)
	var all sync.WaitGroup
	for range maxConcurrent {
		all.Go(func() {
			m.withFailover(ctx, d, func(*session) error { <-ctx.Done(); return nil })
		})
	}
	for deadline := time.Now().Add(time.Minute); connections.Load() < maxConcurrent; {
		if time.Now().After(deadline) {
			t.Fatalf("%d connections, want %d", connections.Load(), maxConcurrent)
		}
		time.Sleep(time.Millisecond) // wait for all connections
	}
	_, err = w.login("amy", "amys")
	w.Fails(fsm.Unavailable, "32 logins are already waiting", err)
	end()
	all.Wait()
	w.dir.Break(nil)
	w.mustLogin("amy", "amys")
}
