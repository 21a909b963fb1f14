package jwt

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Concurrent requests share one fetch. Each waits only until its own context ends.
func TestConcurrentRequestsShareFetch(t *testing.T) {
	t.Parallel()
	var fetches atomic.Int32
	open := make(chan struct{})
	f := newCachedFetch(time.Hour, time.Minute, time.Now, func(context.Context) (int, error) {
		<-open
		return int(fetches.Add(1)), nil
	})
	first, cancelFirst := context.WithCancel(t.Context())
	var all sync.WaitGroup
	get := func(ctx context.Context) {
		if v, _, err := f.get(ctx); err != nil || v != 1 {
			t.Errorf("%d %v", v, err)
		}
	}
	all.Go(func() { get(first) })
	for running := false; !running; runtime.Gosched() {
		f.mu.Lock()
		running = f.running != nil
		f.mu.Unlock()
	}
	for range 8 {
		all.Go(func() { get(t.Context()) })
	}
	for len(f.waiting) < 8 {
		runtime.Gosched() // all must be waiting before the semaphore is filled below
	}
	cancelFirst() // canceling the first request must not cancel the fetch
	late, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, _, err := f.get(late); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want %v", err, context.DeadlineExceeded)
	}
	acquired := 0
	for f.waiting.Acquire(serverLabel) == nil {
		acquired++
	}
	_, _, err := f.get(t.Context())
	wantError(t, err, "32 requests are already waiting")
	for range acquired {
		f.waiting.Release()
	}
	close(open)
	all.Wait()
	if n := len(f.waiting); n != 0 {
		t.Errorf("%d semaphore slots are still held, want 0", n)
	}
	if n := fetches.Load(); n != 1 {
		t.Errorf("%d fetches, want 1", n)
	}
}

func TestClientBounds(t *testing.T) {
	t.Parallel()
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "in clear") }))
	t.Cleanup(plain.Close)
	i := newIssuer(t)
	i.override = func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/long":
			io.WriteString(w, strings.Repeat("x", maxResponseSize+1))
		case "/3", "/2", "/1":
			http.Redirect(w, r, string("321"[3-(r.URL.Path[1]-'0')])+"x", http.StatusFound)
		case "/down":
			http.Redirect(w, r, plain.URL, http.StatusFound)
		case "/post":
			http.Redirect(w, r, "/there", http.StatusTemporaryRedirect)
		case "/there":
			t.Error("a POST followed a redirect")
		case "/circle":
			http.Redirect(w, r, "/circle", http.StatusFound)
		default:
			io.WriteString(w, "fine")
		}
	}
	c, err := newClient(nil, i.ca, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"/x": "", "/1": "", "/long": "too large", "/circle": "more than 3 redirects", "/down": "from HTTPS to plain HTTP",
	} {
		_, err := fetch(t.Context(), c, i.url+path)
		wantError(t, err, want)
	}
	r, err := c.Post(i.url+"/post", "text/plain", strings.NewReader("secret"))
	if err != nil || r.StatusCode != http.StatusTemporaryRedirect {
		t.Errorf("%v %v, want the redirect itself", r, err)
	} else {
		r.Body.Close()
	}
	if other, err := newClient(nil, "", time.Minute); err != nil {
		t.Error(err)
	} else if _, err := fetch(t.Context(), other, i.url); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("unknown CA: %v", err)
	}
	if _, err := newClient(nil, "no PEM", time.Minute); err == nil {
		t.Error("newClient accepted invalid PEM")
	}
}
