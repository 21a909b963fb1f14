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

// serialTransport answers one request a second.
type serialTransport struct{ turn chan struct{} }

// RoundTrip implements http.RoundTripper.
func (s serialTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		<-time.After(time.Second)
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// A burst that times out in the queue of a server does not make that server a failed one.
func TestTimeoutAtABusyServerIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := NewClient("", Bounds{Timeout: OCSP.Duration()})
		if err != nil {
			t.Fatal(err)
		}
		c.Transport.(gatedTransport).RegisterProtocol("serial", serialTransport{make(chan struct{}, 1)})
		var late atomic.Int32
		var all sync.WaitGroup
		for range 30 {
			all.Go(func() {
				rs, err := c.Get("serial://x/")
				if err == nil {
					rs.Body.Close()
				} else if late.Add(1); !NotAsked(err) {
					t.Errorf("%v counts as a failure of the server", err)
				}
			})
		}
		if all.Wait(); late.Load() == 0 {
			t.Error("no call has timed out")
		}
	})
}
