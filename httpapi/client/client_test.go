package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// transportFunc replaces the network, so that the tests can run on synctest's clock.
type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func respond(status int, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func newClient(t *testing.T, config Config) *Client {
	t.Helper()
	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// respondByHost behaves as the host name of the request says.
func respondByHost(r *http.Request) (*http.Response, error) {
	switch r.URL.Host {
	case "down":
		return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	case "silent":
		<-r.Context().Done()
		return nil, r.Context().Err()
	case "busy":
		answer, _ := respond(503, `{"errors":["no leader"]}`)
		answer.Header = http.Header{"Retry-After": {"1"}, "Cache-Control": {"no-store"}}
		return answer, nil
	case "unaudited":
		answer, _ := respond(500, `{"errors":["internal error"]}`)
		answer.Header = http.Header{"X-Grove-No-Effect": {"true"}}
		return answer, nil
	case "truncated":
		return respond(200, `{"data":`)
	}
	return respond(map[string]int{"ok": 200, "redirect": 307, "denied": 403, "lost": 500, "proxy": 503}[r.URL.Host], "{}")
}

func TestWriteKeepsItsKeyAndItsOutcome(t *testing.T) {
	for _, tc := range []struct {
		hosts, key       string
		attempts, status int
		unknown          bool
	}{
		{"down silent truncated lost busy ok", "key", 6, 0, false},
		{"denied ok", "key", 1, 403, false},
		{"redirect ok", "key", 1, 307, false},
		{"down busy", "key", 6, 503, false},
		{"silent busy", "key", 126, 503, true}, // 40 hedges beside each silent attempt
		{"lost denied", "key", 2, 403, true},
		{"down busy ok", "", 3, 0, false},
		{"unaudited ok", "", 2, 0, false},
		{"unaudited", "", 3, 500, false},
		{"lost ok", "", 1, 500, true},
		{"proxy ok", "", 1, 503, true},
		{"proxy ok", "key", 2, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			attempts, keys := 0, map[string]bool{}
			config := Config{Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
				mu.Lock()
				attempts++
				keys[r.Header.Get("Idempotency-Key")] = true
				mu.Unlock()
				return respondByHost(r)
			})}
			for host := range strings.FieldsSeq(tc.hosts) {
				config.Addresses = append(config.Addresses, "http://"+host)
			}
			_, err := newClient(t, config).Write(t.Context(), "auth/token/create", nil, tc.key)
			if attempts != tc.attempts || (err == nil) != (tc.status == 0) || statusOf(err) != tc.status || errors.Is(err, ErrOutcomeUnknown) != tc.unknown {
				t.Errorf("got %d attempts and error %v, want %+v", attempts, err, tc)
			}
			if len(keys) != 1 || !keys[tc.key] {
				t.Errorf("%s: got the keys %v, want %q", tc.hosts, keys, tc.key)
			}
		})
	}
}

func TestAPartWithStatus500MayHaveAppliedUnlessItsHeaderDeniesIt(t *testing.T) {
	for header, want := range map[string]bool{"X-Grove-No-Effect": false, "X-Other": true} {
		part := partResponse{Status: 500, Headers: http.Header{header: {"true"}}}
		if _, err := part.result(new(call)); mayHaveApplied(err) != want {
			t.Errorf("%s: got %t, want %t", header, !want, want)
		}
	}
}

func TestNextRequestAvoidsASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, Config{Addresses: []string{"http://silent", "http://ok"}, Transport: transportFunc(respondByHost)})
		for _, want := range []error{context.DeadlineExceeded, nil} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := c.Write(ctx, "auth/token/create", nil, ""); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			cancel()
		}
	})
}

func TestReadAtSendsItsIndex(t *testing.T) {
	var got http.Header
	c := newClient(t, Config{Addresses: []string{"http://ok"}, Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		got = r.Header
		return respondByHost(r)
	})})
	if _, err := c.ReadAt(t.Context(), "sys/mounts", 812); err != nil || got.Get("X-Grove-Index") != "812" || got.Get("X-Grove-Consistency") != "stale" {
		t.Errorf("got %v and the headers %v, want a stale read at index 812", err, got)
	}
}

func TestInvalidConfig(t *testing.T) {
	for want, config := range map[string]Config{
		"at least one":  {},
		"want a URL":    {Addresses: []string{"grove-1:8200"}},
		"negative":      {Addresses: []string{"http://ok"}, CacheSize: -1},
		"needs a Token": {Addresses: []string{"http://ok"}, CacheSize: 1},
	} {
		if _, err := New(config); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want an error with %q", config, err, want)
		}
	}
}
