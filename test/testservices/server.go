package testservices

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// server is the HTTP server of a fake service.
type server struct {
	// URL is the base URL. CA is the server's certificate in PEM, or empty without TLS.
	URL, CA string

	t      testing.TB
	calls  atomic.Int32
	delay  atomic.Int64 // a time.Duration
	mu     sync.Mutex
	broken http.HandlerFunc
}

// start serves h until the end of the test.
func (s *server) start(t testing.TB, secure bool, h http.Handler) {
	t.Helper()
	s.t = t
	hs := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.calls.Add(1)
		<-time.After(time.Duration(s.delay.Load()))
		s.mu.Lock()
		broken := s.broken
		s.mu.Unlock()
		if broken != nil {
			broken(w, r)
			return
		}
		h.ServeHTTP(w, r)
	}))
	hs.Config.ErrorLog = log.New(io.Discard, "", 0) // hides expected handshake errors
	if secure {
		hs.StartTLS()
		s.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: hs.Certificate().Raw}))
	} else {
		hs.Start()
	}
	s.URL = hs.URL
	t.Cleanup(hs.Close)
}

// Break makes h handle all requests. A nil h restores normal behavior.
func (s *server) Break(h http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = h
}

// Slow delays every response.
func (s *server) Slow(delay time.Duration) { s.delay.Store(int64(delay)) }

// Calls returns the number of requests received.
func (s *server) Calls() int { return int(s.calls.Load()) }

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body) // the client may have disconnected
}

// Failure is a faulty handler, and a substring of the error that the client should report.
type Failure struct {
	Handler http.HandlerFunc
	Text    string
}

// Failures returns generic HTTP failures by name. Their responses contain "s3cret", so that tests
// can detect leaks. The slow handler blocks until the client disconnects.
func Failures() map[string]Failure {
	return map[string]Failure{
		"500": {
			func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "s3cret", http.StatusInternalServerError) },
			"status 500",
		},
		"malformed": {
			func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, `{"s3cret`) },
			"not answer with the expected JSON",
		},
		"oversized": {func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, `"`+strings.Repeat("s3cret", 1<<19)+`"`)
		}, "more than"},
		"slow": {func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body) // net/http detects a disconnect only after the body is read
			<-r.Context().Done()
		}, "did not answer in time"},
		"broken off": {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, "cannot be reached"},
	}
}
