package server

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// serveHTTP serves h as a node serves its API, and returns the address.
func serveHTTP(t *testing.T, c listenerConfig, h http.HandlerFunc) string {
	t.Helper()
	c.address, c.connections = "127.0.0.1:0", c.connections.withDefaults()
	in := &instance{log: hclog.NewNullLogger(), failed: make(chan error, 1)}
	ls, err := in.listen([]listenerConfig{c})
	if err != nil {
		t.Fatal(err)
	}
	in.serve(ls[0], h, c)
	t.Cleanup(func() {
		in.servers[0].Close()
		in.running.Wait()
	})
	return in.addrs[0]
}

// TestHTTPRequests: requests of HTTP/1.1 in all their forms are answered or refused at once.
func TestHTTPRequests(t *testing.T) {
	t.Parallel()
	addr := serveHTTP(t, listenerConfig{timeouts: timeouts{ReadHeader: time.Hour, Read: time.Hour}}, func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %s %q %v", r.Method, r.URL, b, err)
	})
	for name, c := range map[string]struct {
		text   string
		status int
		body   string
	}{
		"a body":              {"PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\nhi", 200, `PUT /a "hi" <nil>`},
		"a chunked body":      {"POST /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n", 200, `POST /a "hi" <nil>`},
		"bare line feeds":     {"LIST /a HTTP/1.1\nHost: a\n\n", 200, `LIST /a "" <nil>`},
		"headers of 60 KiB":   {"GET /a HTTP/1.1\r\nHost: a\r\nX: " + strings.Repeat("x", 60<<10) + "\r\n\r\n", 200, `GET /a "" <nil>`},
		"no host":             {"GET /a HTTP/1.1\r\n\r\n", 400, "missing required Host header"},
		"two hosts":           {"GET /a HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 400, "Bad Request"},
		"two lengths":         {"PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nhi", 400, "Bad Request"},
		"a name with a space": {"GET /a HTTP/1.1\r\nHost: a\r\nX : b\r\n\r\n", 400, "invalid header name"},
		"no HTTP":             {"nonsense\r\n\r\n", 400, "Bad Request"},
	} {
		// The requests are pipelined: the second one is sent before the first is answered.
		_, r := cmdtest.SendRaw(t, addr, "GET /first HTTP/1.1\r\nHost: a\r\n\r\n"+c.text)
		if _, body := cmdtest.ReadResponse(t, r); body != `GET /first "" <nil>` {
			t.Errorf("%s: the request before it got %q", name, body)
		}
		if resp, body := cmdtest.ReadResponse(t, r); resp.StatusCode != c.status || !strings.Contains(body, c.body) {
			t.Errorf("%s: got %d %q, want %d %q", name, resp.StatusCode, body, c.status, c.body)
		}
	}
	_, r := cmdtest.SendRaw(t, addr, "GET /a HTTP/1.1\r\nHost: a\r\nX: "+strings.Repeat("x", 80<<10)+"\r\n\r\n")
	// The server may close the connection before the client reads the response.
	if resp, err := http.ReadResponse(r, nil); err == nil && resp.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("headers of 80 KiB: %s", resp.Status)
	}
	client := &http.Client{Transport: &http.Transport{}, Timeout: cmdtest.Timeout}
	if _, err := client.Get("https://" + addr); err == nil || !strings.Contains(err.Error(), "server gave HTTP response to HTTPS client") {
		t.Errorf("TLS on a plain listener: %v", err)
	}
}

// TestSlowRequests: a client that sends a part of a request, or nothing, loses its connection.
func TestSlowRequests(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		text     string
		timeouts timeouts
		served   int
	}{
		"half a header":   {"GET /a HTTP/1.1\r\nHo", timeouts{ReadHeader: time.Millisecond}, 0},
		"no request":      {"", timeouts{ReadHeader: time.Millisecond}, 0},
		"half a body":     {"PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\na", timeouts{Read: 100 * time.Millisecond}, 0},
		"idle afterwards": {"GET /a HTTP/1.1\r\nHost: a\r\n\r\n", timeouts{Idle: time.Millisecond}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr := serveHTTP(t, listenerConfig{timeouts: c.timeouts}, func(w http.ResponseWriter, r *http.Request) {
				if _, err := io.ReadAll(r.Body); err != nil {
					w.WriteHeader(http.StatusBadRequest)
				}
			})
			_, r := cmdtest.SendRaw(t, addr, c.text)
			all, err := io.ReadAll(r)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the connection stays open")
			}
			if n := strings.Count(string(all), "200 OK"); n != c.served {
				t.Errorf("%d requests were served, want %d: %q", n, c.served, all)
			}
		})
	}
}

// TestClientLeaves: the context of a request ends when its client closes the connection.
func TestClientLeaves(t *testing.T) {
	t.Parallel()
	entered, ended := make(chan struct{}), make(chan struct{})
	addr := serveHTTP(t, listenerConfig{}, func(_ http.ResponseWriter, r *http.Request) {
		close(entered)
		<-r.Context().Done()
		close(ended)
	})
	c, _ := cmdtest.SendRaw(t, addr, "GET /a HTTP/1.1\r\nHost: a\r\n\r\n")
	<-entered
	c.Close()
	select {
	case <-ended:
	case <-time.After(cmdtest.Timeout):
		t.Error("the handler does not notice that the client has left")
	}
}

// TestHTTPOverTLS checks HTTP/1.1, HTTP/2 and the error for a client without TLS.
func TestHTTPOverTLS(t *testing.T) {
	t.Parallel()
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	secured, err := (&tlsBlock{CertFile: cert, KeyFile: key}).open()
	if err != nil {
		t.Fatal(err)
	}
	addr := serveHTTP(t, listenerConfig{tls: secured}, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s %v", r.Proto, r.TLS.HandshakeComplete)
	})
	for want, second := range map[string]bool{"HTTP/1.1 true": false, "HTTP/2.0 true": true} {
		tr := &http.Transport{ForceAttemptHTTP2: second, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
		defer tr.CloseIdleConnections()
		resp, err := (&http.Client{Transport: tr, Timeout: cmdtest.Timeout}).Get("https://" + addr)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || string(b) != want {
			t.Errorf("got %q, %v, want %q", b, err, want)
		}
	}
	_, r := cmdtest.SendRaw(t, addr, "GET /a HTTP/1.1\r\nHost: a\r\n\r\n")
	if resp, body := cmdtest.ReadResponse(t, r); resp.StatusCode != 400 || !strings.Contains(body, "HTTP request to an HTTPS server") {
		t.Errorf("a client without TLS: %s %s", resp.Status, body)
	}
}
