package agents

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
)

// outageKind says what happens to a request during an outage.
type outageKind string

const (
	resetting outageKind = "resetting" // its connection is closed at once
	silent    outageKind = "silent"    // its connection is closed at the end of the outage
)

// forwarder stands between one agent and the server. It counts the server's answers by their path.
type forwarder struct {
	*httptest.Server
	proxy *httputil.ReverseProxy
	log   *log.Logger

	mu        sync.Mutex
	outage    chan struct{} // nil without an outage; a request fails when the channel is closed
	requests  int
	successes map[string]int
}

func newForwarder(t *testing.T, serverURL string, logger *log.Logger) *forwarder {
	target, err := url.Parse(serverURL)
	if err != nil {
		t.Fatal(err)
	}
	f := &forwarder{proxy: httputil.NewSingleHostReverseProxy(target), log: logger, successes: map[string]int{}}
	f.proxy.Transport, f.proxy.ErrorLog, f.proxy.ModifyResponse = grovetest.Client.Transport, logger, f.count
	f.Server = httptest.NewServer(f)
	t.Cleanup(f.Close)
	return f
}

func (f *forwarder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	outage := f.outage
	f.mu.Unlock()
	if outage == nil {
		f.proxy.ServeHTTP(w, r)
		return
	}
	f.log.Printf("%s %s: lost", r.Method, r.URL.Path)
	io.Copy(io.Discard, r.Body) // net/http detects a disconnect only after the body is read
	select {
	case <-outage:
	case <-r.Context().Done():
	}
	panic(http.ErrAbortHandler)
}

func (f *forwarder) count(r *http.Response) error {
	f.log.Printf("%s %s: %d", r.Request.Method, r.Request.URL.Path, r.StatusCode)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.requests++
	if r.StatusCode == http.StatusOK {
		f.successes[strings.TrimPrefix(r.Request.URL.Path, "/v1/")]++
	}
	return nil
}

// counts returns the number of all answers, and of the successes at a path.
func (f *forwarder) counts(path string) (requests, successes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.requests, f.successes[path]
}

// fail plays an outage until over delivers.
func (f *forwarder) fail(kind outageKind, over <-chan time.Time) {
	outage := make(chan struct{})
	if kind == resetting {
		close(outage)
	} else {
		defer close(outage)
	}
	f.setOutage(outage)
	<-over
	f.setOutage(nil)
}

func (f *forwarder) setOutage(outage chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.outage = outage
}
