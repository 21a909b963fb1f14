package server

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi/field"
	testpoll "github.com/tokengrove/grove/test/poll"
)

// serveStalls starts a listener with room for two connections, whose timeouts help nobody. The path /read reads
// its body, and /write has an endless response. waiting counts their handlers.
func serveStalls(t *testing.T, c listenerConfig) (address string, waiting *atomic.Int32) {
	const never = 100 * cmdtest.Timeout
	c.connections = connectionLimits{Total: 2, PerClient: 2}
	c.timeouts = timeouts{ReadHeader: never, Read: never, Write: never, Idle: never}
	waiting = new(atomic.Int32)
	return serveHTTP(t, c, func(w http.ResponseWriter, r *http.Request) {
		waiting.Add(1)
		defer waiting.Add(-1)
		switch r.URL.Path {
		case "/read":
			io.Copy(io.Discard, r.Body)
		case "/write":
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 1<<20))
			}
		}
	}), waiting
}

func newTestTLS(t *testing.T) *listenerTLS {
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	secure, err := (&tlsBlock{CertFile: cert, KeyFile: key}).open()
	if err != nil {
		t.Fatal(err)
	}
	return secure
}

func newTestClient(t *testing.T) *http.Client {
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func isServed(client *http.Client, url string) bool {
	r, err := client.Get(url)
	return err == nil && r.Body.Close() == nil && r.StatusCode == http.StatusOK
}

func TestStalledConnectionsExcludeNobody(t *testing.T) {
	t.Parallel()
	const host = " HTTP/1.1\r\nHost: a\r\n"
	for name, c := range map[string]struct {
		listener listenerConfig
		text     string
		handlers int32
	}{
		"in a PROXY header":  {listenerConfig{proxyProtocol: proxyProtocol{Behavior: useAlways}}, "PROXY TCP4 ", 0},
		"in a TLS handshake": {listenerConfig{tls: newTestTLS(t)}, "\x16\x03\x01", 0},
		"in the headers":     {text: "PUT /read" + host},
		"in a body":          {text: "PUT /read" + host + "Content-Length: 9\r\n\r\n{", handlers: 2},
		"in a chunked body":  {text: "PUT /read" + host + "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n", handlers: 2},
		"after 100 Continue": {text: "PUT /read" + host + "Content-Length: 9\r\nExpect: 100-continue\r\n\r\n", handlers: 2},
		"in an ignored body": {text: "PUT /" + host + "Content-Length: 9\r\n\r\n{"},
		"in a response":      {text: "GET /write" + host + "\r\n", handlers: 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			address, waiting := serveStalls(t, c.listener)
			for range 2 {
				conn, err := net.Dial("tcp", address)
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				io.WriteString(conn, c.text)
			}
			testpoll.Until(t, "the requests have arrived", func() bool { return waiting.Load() == c.handlers })
			url, client := "http://"+address, newTestClient(t)
			if c.listener.tls != nil {
				url = "https://" + address
			}
			testpoll.Until(t, "a new connection is served", func() bool { return isServed(client, url) })
		})
	}
}

func TestStalledStreamsExcludeNobody(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/read", "/write"} {
		for name, c := range map[string]struct{ connections, streams int }{"connections": {2, 1}, "streams": {1, 4}} {
			t.Run(name+path, func(t *testing.T) {
				t.Parallel()
				address, waiting := serveStalls(t, listenerConfig{tls: newTestTLS(t)})
				url := "https://" + address
				var started atomic.Int32
				for range c.connections {
					client := newTestClient(t)
					testpoll.Until(t, "a connection", func() bool { return isServed(client, url) })
					for range c.streams {
						body, unfinished := io.Pipe()
						defer unfinished.Close()
						if path == "/write" {
							unfinished.Close()
						}
						go client.Post(url+path, "", body)
					}
					want := min(started.Add(int32(c.streams)), 2)
					testpoll.Until(t, "the streams have arrived", func() bool { return waiting.Load() >= want })
				}
				client := newTestClient(t)
				testpoll.Until(t, "a stalled stream gives way", func() bool { return isServed(client, url) && waiting.Load() < 2 })
			})
		}
	}
}

// Such a response fits into the buffer of net/http, so its handler returns without a wait.
func TestUnreadSmallResponsesGiveWay(t *testing.T) {
	t.Parallel()
	c := listenerConfig{tls: newTestTLS(t), connections: connectionLimits{Total: 4, PerClient: 4}}
	c.timeouts.Write = 100 * cmdtest.Timeout
	url := "https://" + serveHTTP(t, c, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/small" {
			w.Write(make([]byte, 4000))
		}
	})
	reader, other := newTestClient(t), newTestClient(t)
	reader.Transport.(*http.Transport).HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 1}
	var bodies []io.Reader
	for range c.connections.Total {
		r, err := reader.Get(url + "/small")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		bodies = append(bodies, r.Body)
	}
	testpoll.Until(t, "the oldest response gives way", func() bool {
		_, err := bodies[0].Read(make([]byte, 1)) // a trickle, as only a read shows the drop
		return isServed(other, url) && err != nil && err != io.EOF
	})
}

func TestAListenerFramesResponsesOfHTTP2AsNetHTTPDoes(t *testing.T) {
	t.Parallel()
	handlers := map[string]http.HandlerFunc{
		"/nothing":    func(http.ResponseWriter, *http.Request) {},
		"/no-content": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) },
		"/small":      http.NotFound,
		"/large": func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusAccepted)
			for range 10 {
				io.WriteString(w, strings.Repeat("x", 1000))
			}
		},
		"/flushed": func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "a")
			w.(http.Flusher).Flush()
			io.WriteString(w, "b")
		},
	}
	h := func(w http.ResponseWriter, r *http.Request) { handlers[r.URL.Path](w, r) }
	reference := httptest.NewUnstartedServer(http.HandlerFunc(h))
	reference.EnableHTTP2 = true
	reference.StartTLS()
	defer reference.Close()
	url, client := "https://"+serveHTTP(t, listenerConfig{tls: newTestTLS(t)}, h), newTestClient(t)
	type response struct {
		protocol, status, length, contentType, body string
	}
	fetch := func(method, url string) response {
		request, _ := http.NewRequest(method, url, nil)
		r, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Fatal(err)
		}
		return response{r.Proto, r.Status, r.Header.Get("Content-Length"), r.Header.Get("Content-Type"), string(body)}
	}
	for path := range handlers {
		for _, method := range []string{"GET", "HEAD"} {
			if got, want := fetch(method, url+path), fetch(method, reference.URL+path); got != want {
				t.Errorf("%s %s: got %.40v, want %.40v", method, path, got, want)
			}
		}
	}
}

// Otherwise the server waits for the rest of the body before it answers.
func TestABodyBeyondItsLimitEndsTheConnection(t *testing.T) {
	t.Parallel()
	address := serveHTTP(t, listenerConfig{}, func(w http.ResponseWriter, r *http.Request) { field.ReadBinaryBody(w, r, 1) })
	r, err := newTestClient(t).Post("http://"+address, "", strings.NewReader("too large"))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if !r.Close {
		t.Error("got a response without Connection: close")
	}
}
