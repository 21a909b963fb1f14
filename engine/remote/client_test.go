package remote

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// lateTransport responds only after the request's deadline.
type lateTransport struct{}

// RoundTrip implements http.RoundTripper.
func (lateTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

// A response that arrives after the deadline is discarded. Otherwise a timeout could be reported as
// malformed JSON.
func TestLateResponseIsDiscarded(t *testing.T) {
	t.Parallel()
	c, err := NewClient("", Bounds{MaxBody: 1})
	if err != nil {
		t.Fatal(err)
	}
	c.Transport.(gatedTransport).RegisterProtocol("late", lateTransport{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "late://x/", nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Do(r); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want the deadline", err)
	}
}

// The given CAs replace the system roots, unless AlsoSystem is set.
func TestAlsoSystem(t *testing.T) {
	t.Parallel()
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()
	system, err := x509.SystemCertPool()
	if err != nil {
		t.Skip(err)
	}
	both, own := system.Clone(), x509.NewCertPool()
	both.AddCert(s.Certificate())
	own.AddCert(s.Certificate())
	given := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}))
	for also, want := range map[bool]*x509.CertPool{true: both, false: own} {
		c, err := NewClient(given, Bounds{AlsoSystem: also})
		if err != nil {
			t.Fatal(err)
		}
		if !c.Transport.(gatedTransport).TLSClientConfig.RootCAs.Equal(want) {
			t.Errorf("AlsoSystem=%v: wrong set of trusted CAs", also)
		}
	}
}

func TestOnlyAmbientRightsUseTheProxyVariables(t *testing.T) {
	t.Parallel()
	for outside, want := range map[*Outside]bool{nil: true, {Ambient: true}: true, {}: false} {
		c, err := outside.NewClient("", Bounds{})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Transport.(gatedTransport).Proxy != nil; got != want {
			t.Errorf("%+v looks for a proxy: %v, want %v", outside, got, want)
		}
	}
}

// queueTransport is a server that works through its requests in order, also those that their clients have given up.
type queueTransport struct {
	workers chan struct{}
	takes   time.Duration
}

// RoundTrip implements http.RoundTripper.
func (s queueTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	done := make(chan struct{})
	go func() {
		s.workers <- struct{}{}
		<-time.After(s.takes)
		<-s.workers
		close(done)
	}()
	select {
	case <-done:
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
	case <-r.Context().Done():
		return nil, context.Cause(r.Context())
	}
}

// The failure of an OCSP responder may admit a certificate, so the bursts of three nodes must not look like one.
func TestOnlySilenceFailsAServer(t *testing.T) {
	for name, c := range map[string]struct {
		workers       int
		takes, within time.Duration
		failures      int32
	}{
		"one query at a time":   {workers: 1, takes: 300 * time.Millisecond, within: 91 * time.Second},
		"a quick one at a time": {workers: 1, takes: 60 * time.Millisecond, within: 19 * time.Second},
		"all queries at once":   {workers: 1000, takes: 300 * time.Millisecond, within: 2 * time.Second},
		"slow, but in time":     {workers: 1000, takes: 4 * time.Second, within: 30 * time.Second},
		"silent for a quarter":  {workers: 1000, takes: 15 * time.Minute, within: 21 * time.Second, failures: 300},
	} {
		synctest.Test(t, func(t *testing.T) {
			server, began := queueTransport{make(chan struct{}, c.workers), c.takes}, time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			var failures atomic.Int32
			var all sync.WaitGroup
			for range 3 {
				node, _ := Node().NewClient("", Bounds{Silence: OCSP}) // fails only with a CA
				node.Transport.(gatedTransport).RegisterProtocol("queue", server)
				for range 100 {
					all.Go(func() {
						r, _ := http.NewRequestWithContext(ctx, http.MethodGet, "queue://x/", nil)
						if rs, err := node.Do(r); err == nil {
							rs.Body.Close()
						} else if !NotAsked(err) {
							failures.Add(1)
						}
					})
				}
			}
			all.Wait()
			if took := time.Since(began); failures.Load() != c.failures || took > c.within {
				t.Errorf("%s: %d failures after %s, want %d within %s", name, failures.Load(), took, c.failures, c.within)
			}
			<-time.After(time.Hour) // the server finishes its work
		})
	}
}
