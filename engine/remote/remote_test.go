package remote

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
)

// serve runs a TLS server, and returns its address and its certificate.
func serve(t *testing.T, h http.HandlerFunc) (base, ca string) {
	t.Helper()
	s := httptest.NewUnstartedServer(h)
	s.Config.ErrorLog = log.New(io.Discard, "", 0) // hide the expected handshake errors
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.URL, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
}

// newTestServer returns a Server at base.
func newTestServer(t *testing.T, base, ca string) *Server {
	t.Helper()
	all := NewPool("the oracle")
	s, err := all.Get(nil, base, ca)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// wantUnavailable asserts an Unavailable error that contains text and leaks no address or secret.
func wantUnavailable(t *testing.T, err error, text string) {
	t.Helper()
	var e *fsm.Error
	if !errors.As(err, &e) || e.Code != fsm.Unavailable || !strings.HasPrefix(e.Message, "the oracle ") || !strings.Contains(e.Message, text) {
		t.Fatalf("got %v, want the oracle to be unavailable, with %q", err, text)
	}
	for _, secret := range []string{"127.0.0.1", "s3cret", "invalid.example"} {
		if strings.Contains(e.Message, secret) {
			t.Errorf("%q leaks %q", e.Message, secret)
		}
	}
}

func TestCall(t *testing.T) {
	t.Parallel()
	base, ca := serve(t, func(w http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		if _, sent := r.Header["Idempotency-Key"]; sent {
			t.Error("the Idempotency-Key header was sent")
		}
		fmt.Fprintf(w, `{"got":"%s %s %s %s %s %s"}`, r.Method, r.URL, r.Header.Get("Authorization"), r.Header.Get("Accept"), r.Header.Get("Content-Type"), strings.ReplaceAll(string(b), `"`, "'"))
	})
	s := newTestServer(t, base, ca)
	for _, tt := range []struct {
		call Call
		want string
	}{
		{Call{Method: "GET", Path: "/a", Query: url.Values{"page": {"2"}}}, "GET /a?page=2  application/json  "},
		{Call{Method: "POST", Path: "/b", Bearer: "s3cret", Accept: "x/y", Body: map[string]int{"n": 1}}, "POST /b Bearer s3cret x/y application/json {'n':1}"},
	} {
		var got struct{ Got string }
		a, err := s.Do(t.Context(), tt.call)
		if err == nil {
			err = a.Decode(&got)
		}
		if err != nil || got.Got != tt.want {
			t.Errorf("%v: got %q %v, want %q", tt.call, got.Got, err, tt.want)
		}
	}
}

// An error names the kind of failure and reveals nothing else.
func TestFailures(t *testing.T) {
	t.Parallel()
	other, _ := serve(t, func(http.ResponseWriter, *http.Request) { t.Error("the credential went to another server") })
	base, ca := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/500":
			http.Error(w, "s3cret", 500)
		case "/text":
			io.WriteString(w, "s3cret")
		case "/long":
			io.WriteString(w, `"`+strings.Repeat("x", maxResponseSize)+`"`)
		case "/cut":
			w.Header().Set("Content-Length", "100")
			io.WriteString(w, `{`)
		case "/abroad":
			http.Redirect(w, r, other+"/", http.StatusTemporaryRedirect)
		case "/circle":
			http.Redirect(w, r, "/circle", http.StatusTemporaryRedirect)
		case "/around":
			http.Redirect(w, r, "/there", http.StatusTemporaryRedirect)
		case "/there":
			io.WriteString(w, `{}`)
		case "/slow":
			io.Copy(io.Discard, r.Body) // net/http detects a disconnect only after this
			<-r.Context().Done()
		}
	})
	plain := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(plain.Close)
	for _, tt := range []struct{ name, base, ca, path, text string }{
		{"500", base, ca, "/500", "status 500"},
		{"no JSON", base, ca, "/text", "not answer with the expected JSON"},
		{"oversized", base, ca, "/long", "more than 2097152 bytes"},
		{"cut off", base, ca, "/cut", "closed the connection"},
		{"redirect to another server", base, ca, "/abroad", "redirects to another server"},
		{"redirect loop", base, ca, "/circle", "redirects to another server"},
		{"redirect within the server", base, ca, "/around", ""},
		{"slow", base, ca, "/slow", "did not answer in time"},
		{"not trusted", base, "", "/", "certificate that is not trusted"},
		{"no TLS", "https://" + plain.Listener.Addr().String(), ca, "/", "does not support TLS"},
		// The resolver rejects an empty label without sending a query.
		{"no such name", "https://s3cret..invalid", ca, "/", "cannot be resolved"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			wait := time.Minute
			if tt.name == "slow" {
				wait = 50 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			defer cancel()
			a, err := newTestServer(t, tt.base, tt.ca).Do(ctx, Call{Method: "POST", Path: tt.path, Bearer: "s3cret", Body: "s3cret"})
			if err == nil {
				err = a.Decode(new(any))
			}
			if tt.name == "redirect within the server" {
				if err != nil {
					t.Error(err)
				}
				return
			}
			wantUnavailable(t, err, tt.text)
		})
	}
}

// Each call frees its place, whether it succeeds or fails.
func TestCallsLeaveTheGate(t *testing.T) {
	t.Parallel()
	base, ca := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/cut" {
			panic(http.ErrAbortHandler)
		}
		http.Redirect(w, r, r.URL.Query().Get("to"), http.StatusFound)
	})
	o := Node()
	s, err := NewPool("the oracle").Get(o, base, ca)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{"/cut", "/?to=/cut", "/?to=/", "/?to=https://elsewhere..invalid"} {
		if s.Do(t.Context(), Call{Method: "GET", Path: path}); len(o.gates.byKey) != 0 {
			t.Errorf("%s has kept its place", path)
		}
	}
}

// A Pool keeps one Server per URL and CA, and evicts the least recently used.
func TestPoolCachesServers(t *testing.T) {
	t.Parallel()
	_, ca := serve(t, nil)
	s := NewPool("x")
	get := func(i int, ca string) *Server {
		r, err := s.Get(nil, fmt.Sprintf("https://host%d", i), ca)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	first, second := get(0, ""), get(1, "")
	if get(0, "") != first || get(0, ca) == first {
		t.Error("want the same Server for the same CA, and a new one for another CA")
	}
	for i := 2; i < maxServers; i++ { // the second is the oldest now
		get(i, "")
	}
	if len(s.recent) != maxServers || get(0, "") != first || get(1, "") == second {
		t.Errorf("%d servers are cached, want %d with the oldest evicted", len(s.recent), maxServers)
	}
	if _, err := s.Get(nil, "https://x", "no certificate"); err == nil || !strings.Contains(err.Error(), "PEM") {
		t.Errorf("got %v, want a complaint about PEM", err)
	}
}

func TestParseBase(t *testing.T) {
	t.Parallel()
	for in, want := range map[string]string{
		"https://host:6443/": "https://host:6443", " host ": "https://host", "host:6443": "https://host:6443", "https://ghe/api/v3//": "https://ghe/api/v3",
		"http://[::1]:8001": "http://[::1]:8001", "ftp://host": "", "https://": "", "": "", "https://u:p@host": "", "https://host?q": "", "https://host/#f": "", "https://ho st": "",
	} {
		got, err := ParseBase(in)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("ParseBase(%q): %q %v, want %q", in, got, err, want)
		}
	}
}
