package ldap

import (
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
	"github.com/tokengrove/grove/engine/remote"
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
		wait := time.Minute // long enough for a busy machine
		if strings.HasPrefix(tt.name, "silent") {
			wait = time.Second
		}
		w.Write("config", values{"request_timeout": wait, "connection_timeout": wait})
		w.Write("config", tt.config)
		w.dir.Break(tt.broken)
		_, err := w.login("amy", "amys")
		w.Fails(fsm.Unavailable, tt.text, err)
		if err != nil && (strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), "127.0.0.1")) {
			t.Errorf("%s: %v leaks internal details", tt.name, err)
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
	s := m.serverAt(w.Outside, all[0])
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

// The time of a login does not shrink with the number of servers, and request_timeout is that of one operation.
func TestSlowServersServe(t *testing.T) {
	w := newTestMount(t, nil)
	w.dir.Slow(1100 * time.Millisecond)
	w.Write("config", values{"url": strings.Repeat(w.dir.URL+",", 19) + w.dir.URL, "connection_timeout": time.Minute})
	w.mustLogin("amy", "amys")
}

// Without a search account, a silent server is noticed before it gets the user's password.
func TestFailoverWithoutAnAccount(t *testing.T) {
	w := newTestMount(t, values{"binddn": "", "bindpass": "", "discoverdn": true})
	dead := testservices.NewLDAP(t)
	dead.Break(silent)
	w.Write("config", values{"url": dead.URL + "," + w.dir.URL})
	w.mustLogin("amy", "amys")
}

func TestBurstWaitsForTheServer(t *testing.T) {
	w := newTestMount(t, nil)
	w.dir.Slow(20 * time.Millisecond)
	var all sync.WaitGroup
	for range remote.MaxCalls + 50 {
		rq := w.Request(engine.Write, "login/amy", values{"username": "amy", "password": "amys"})
		all.Go(func() {
			if _, err := w.Method.(*method).login(t.Context(), rq); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
}
