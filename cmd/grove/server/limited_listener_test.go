package server

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/internal/stall"
	testpoll "github.com/tokengrove/grove/test/poll"
)

func TestConnectionLimits(t *testing.T) {
	t.Parallel()
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := limitListener(inner, connectionLimits{Total: 5, PerClient: 2}, true, hclog.NewNullLogger())
	l.proxies = httpapi.Proxies{Addresses: []string{"127.0.0.2"}}
	accepted := make(chan net.Conn, 8)
	go func() {
		defer close(accepted)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			keepBusy(t, c.(*limitedConn))
			accepted <- c
		}
	}()
	dial := func(from string) net.Conn {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Deadline: time.Now().Add(cmdtest.Timeout)}
		c, err := d.Dial("tcp", inner.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		c.SetDeadline(time.Now().Add(cmdtest.Timeout))
		t.Cleanup(func() { c.Close() })
		return c
	}
	refused := func(c net.Conn) {
		t.Helper()
		r, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(r.Body)
		if err != nil || r.StatusCode != 503 || !client.IsGroveUnavailable(r, b) || !strings.Contains(string(b), "too many connections") {
			t.Errorf("refusal: %v %d %v %q", err, r.StatusCode, r.Header, b)
		}
	}
	dial("127.0.0.1")
	first := <-accepted
	dial("127.0.0.1")
	<-accepted
	refused(dial("127.0.0.1")) // per-client limit
	for range 3 {
		dial("127.0.0.2") // a proxy is exempt from it
		<-accepted
	}
	refused(dial("127.0.0.2")) // total limit
	first.Close()
	first.Close() // counts once
	dial("127.0.0.2")
	last := <-accepted
	refused(dial("127.0.0.3"))
	last.Close()
	inner.Close()
	for range accepted {
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all.open != 4 || len(l.clients) != 2 {
		t.Errorf("%d open of %v, want 4 of two clients", l.all.open, l.clients)
	}
}

// keepBusy starts a request on c, on which the server works until the test ends.
func keepBusy(t *testing.T, c *limitedConn) {
	started := make(chan struct{})
	go c.Serve(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		close(started)
		<-t.Context().Done()
	}), nil, httptest.NewRequest("GET", "/", nil))
	<-started
}

func TestAClientAtItsLimitReplacesOnlyItsOwnConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := limitListener(unboundListener{}, connectionLimits{Total: 3, PerClient: 2}, true, hclog.NewNullLogger())
		connect := func(client byte) (*limitedConn, bool) {
			synctest.Sleep(stall.RequestPatience)
			address := netip.AddrFrom4([4]byte{192, 0, 2, client})
			c := &limitedConn{listener: l, client: address, watch: stall.NewConn(io.NopCloser(nil))}
			return c, l.admit(c, false)
		}
		other, _ := connect(1)
		busy, _ := connect(2)
		keepBusy(t, busy)
		idle, _ := connect(2)
		next, ok := connect(2)
		if !ok || idle.siblings != nil {
			t.Fatalf("got admitted = %v, want the idle connection of the same client replaced", ok)
		}
		keepBusy(t, next)
		if _, ok := connect(2); ok || other.siblings == nil {
			t.Error("a client at its limit has replaced the connection of another")
		}
		if _, ok := connect(3); !ok || other.siblings != nil || len(l.clients) != 2 {
			t.Errorf("got admitted = %v and the clients %v, want the only idle connection replaced", ok, l.clients)
		}
	})
}

// TestIdleConnectionsExcludeNobody gives each kind of listener room for two connections, of which one stays busy.
func TestIdleConnectionsExcludeNobody(t *testing.T) {
	t.Parallel()
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	secure, err := (&tlsBlock{CertFile: cert, KeyFile: key}).open()
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		listener listenerConfig
		scheme   string
		http2    bool
	}{
		"plain":          {scheme: "http"},
		"TLS":            {listenerConfig{tls: secure}, "https", false},
		"HTTP/2":         {listenerConfig{tls: secure}, "https", true},
		"PROXY protocol": {listenerConfig{tls: secure, proxyProtocol: proxyProtocol{Behavior: useAlways}}, "https", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.listener.connections = connectionLimits{Total: 2, PerClient: 2}
			started, finish := make(chan struct{}), make(chan struct{})
			url := c.scheme + "://" + serveHTTP(t, c.listener, func(_ http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/slow" {
					close(started)
					<-finish
				}
			})
			get := func(path string) bool { // on a new connection, which stays open
				transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: c.http2}
				t.Cleanup(transport.CloseIdleConnections)
				r, err := (&http.Client{Transport: transport}).Get(url + path)
				return err == nil && r.Body.Close() == nil && r.StatusCode == 200 && (r.ProtoMajor == 2) == c.http2
			}
			answered := make(chan bool, 1)
			go func() { answered <- get("/slow") }()
			<-started
			release := sync.OnceFunc(func() { close(finish) })
			defer release()
			for range 3 {
				testpoll.Until(t, "a new connection is served", func() bool { return get("/") })
			}
			if release(); !<-answered {
				t.Error("the request on the busy connection got no answer")
			}
		})
	}
}

func TestClientOf(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"192.0.2.1:1": "192.0.2.1", "[::ffff:192.0.2.1]:1": "192.0.2.1", "[2001:db8:1:2:3::4]:1": "2001:db8:1:2::", "[fe80::1%lo]:1": "fe80::",
	} {
		a, err := net.ResolveTCPAddr("tcp", in)
		if err != nil {
			t.Fatal(err)
		}
		if got := clientOf(a).String(); got != want {
			t.Errorf("client of %s is %s, want %s", in, got, want)
		}
	}
}

// The requests to a silent server must not keep new clients out. The one that has waited longest gives way.
func TestWaitingRequestGivesWayToANewConnection(t *testing.T) {
	l := limitListener(unboundListener{}, connectionLimits{Total: 3, PerClient: 3}, true, hclog.NewNullLogger())
	connect := func() (*limitedConn, bool) {
		c := &limitedConn{listener: l, watch: stall.NewConn(io.NopCloser(nil))}
		keepBusy(t, c)
		return c, l.admit(c, false)
	}
	var displaced []int
	for i := range 3 {
		c, _ := connect()
		if end := c.BeginWait(func() { displaced = append(displaced, i) }); i == 1 {
			end()
		}
	}
	for i, want := range []bool{true, true, false} {
		if _, ok := connect(); ok != want {
			t.Errorf("further connection %d: got admitted = %v, want %v", i, ok, want)
		}
	}
	if want := []int{0, 2}; !slices.Equal(displaced, want) {
		t.Errorf("the requests %v were displaced, want %v", displaced, want)
	}
}

// unboundListener only has an address for the log.
type unboundListener struct{ net.Listener }

func (unboundListener) Addr() net.Addr { return new(net.TCPAddr) }
