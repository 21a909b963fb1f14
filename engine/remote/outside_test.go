package remote_test

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/remote"
)

func TestNilIsTheNodeAndEmptyIsNothing(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		outside *remote.Outside
		want    bool
	}{"nil": {nil, true}, "Node": {remote.Node(), true}, "empty": {&remote.Outside{}, false}} {
		t.Run(name, func(t *testing.T) {
			conn, err := c.outside.Dialer(remote.DialOptions{})(t.Context(), "tcp", server.Listener.Addr().String())
			if err == nil {
				conn.Close()
			}
			if (err == nil) != c.want {
				t.Errorf("dialing: got %v, want success: %v", err, c.want)
			}
			if _, err := c.outside.LookupHost(t.Context(), "127.0.0.1"); (err == nil) != c.want {
				t.Errorf("resolving: got %v, want success: %v", err, c.want)
			}
			if b, err := c.outside.ReadFile(file); (string(b) == "text") != c.want || errors.Is(err, fs.ErrNotExist) == c.want {
				t.Errorf("reading: got %q, %v, want the file to exist: %v", b, err, c.want)
			}
			if got := c.outside.AllowsAmbient(); got != c.want {
				t.Errorf("AllowsAmbient is %v, want %v", got, c.want)
			}
		})
	}
}

func TestSupplierGetsTheOptionsOfADial(t *testing.T) {
	t.Parallel()
	refusal := errors.New("refused by Control")
	outside := &remote.Outside{DialFunc: func(_ context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
		if d.Timeout != time.Second || d.KeepAlive != time.Minute {
			t.Errorf("got the timeout %v and the keep-alive %v, want 1s and 1m", d.Timeout, d.KeepAlive)
		}
		return nil, d.Control(network, address, nil)
	}}
	dial := outside.Dialer(remote.DialOptions{
		Timeout: time.Second, KeepAlive: time.Minute, Control: func(string, string, syscall.RawConn) error { return refusal },
	})
	if _, err := dial(t.Context(), "tcp", enginetest.ClosedPort(t)); !errors.Is(err, refusal) {
		t.Errorf("got %v, want %v", err, refusal)
	}
}

func TestRedirectIsDialedThroughTheOutside(t *testing.T) {
	t.Parallel()
	second := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(second.Close)
	first := httptest.NewServer(http.RedirectHandler(second.URL, http.StatusFound))
	t.Cleanup(first.Close)
	var dialed []string
	outside := &remote.Outside{DialFunc: func(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error) {
		dialed = append(dialed, "http://"+address)
		return d.DialContext(ctx, network, address)
	}}
	client, err := outside.NewClient("", remote.Bounds{Timeout: time.Minute, MaxBody: 100})
	if err != nil {
		t.Fatal(err)
	}
	rs, err := client.Get(first.URL)
	if err != nil {
		t.Fatal(err)
	}
	rs.Body.Close()
	if want := []string{first.URL, second.URL}; !slices.Equal(dialed, want) {
		t.Errorf("dialed %q, want %q", dialed, want)
	}
}

func TestPoolKeepsOutsidesApart(t *testing.T) {
	t.Parallel()
	pool, base := remote.NewPool("the server"), "https://"+enginetest.ClosedPort(t)
	for _, c := range []struct {
		outside *remote.Outside
		want    string
	}{{nil, "the server refuses connections"}, {&remote.Outside{}, "the server cannot be reached"}} {
		s, err := pool.Get(c.outside, base, "")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Do(t.Context(), remote.Call{Method: http.MethodGet}); err == nil || !strings.HasPrefix(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
	}
}
