package jwt

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine/remote"
)

// Any number of requests share one fetch. Each waits only until its own context ends.
func TestConcurrentRequestsShareFetch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fetches := 0
		f := newCachedFetch("keys", time.Hour, time.Now, func(context.Context) (int, error) {
			<-time.After(2 * time.Second)
			if fetches++; fetches == 1 { // a waiting request takes over
				return 0, &remote.CallError{Reason: "was not asked"}
			}
			return fetches, nil
		})
		var all sync.WaitGroup
		all.Go(func() { f.get(t.Context()) })
		synctest.Wait()
		for range 1000 {
			all.Go(func() {
				if v, _, err := f.get(t.Context()); err != nil || v != 2 {
					t.Errorf("got %d, %v, want the value of the second fetch", v, err)
				}
			})
		}
		late, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err := f.get(late)
		wantError(t, err, "did not answer in time")
		all.Wait()
	})
}

func TestLostFetchIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var fetches atomic.Int32
		f := newCachedFetch("keys", time.Hour, time.Now, func(ctx context.Context) (int32, error) {
			n := fetches.Add(1)
			if n == 1 {
				<-ctx.Done()
			}
			return n, ctx.Err()
		})
		began := time.Now()
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				if v, _, err := f.get(t.Context()); err != nil || v != 2 {
					t.Errorf("got %d, %v, want the value of the second fetch", v, err)
				}
			})
		}
		if all.Wait(); time.Since(began) != remote.NextServer.Duration() {
			t.Errorf("the requests took %s, want %s", time.Since(began), remote.NextServer.Duration())
		}
	})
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
	c, err := newClient(nil, i.ca)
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
	if other, err := newClient(nil, ""); err != nil {
		t.Error(err)
	} else if _, err := fetch(t.Context(), other, i.url); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("unknown CA: %v", err)
	}
	if _, err := newClient(nil, "no PEM"); err == nil {
		t.Error("newClient accepted invalid PEM")
	}
}
