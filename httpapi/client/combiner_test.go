package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// combiningNode answers each creation with its body, after a delay.
type combiningNode struct {
	delay    time.Duration
	combined func() (*http.Response, error) // replaces the answer to a combined request

	mu    sync.Mutex
	sizes []int // of the requests; 0 for a single one
}

func (n *combiningNode) RoundTrip(r *http.Request) (*http.Response, error) {
	text, _ := io.ReadAll(r.Body)
	var body struct {
		Requests []struct{ Body json.RawMessage }
	}
	isCombined := strings.HasSuffix(r.URL.Path, combinedPath)
	if isCombined && (json.Unmarshal(text, &body) != nil || len(text) > 64<<10) {
		return respond(400, "{}")
	}
	n.mu.Lock()
	n.sizes = append(n.sizes, len(body.Requests))
	n.mu.Unlock()
	pause(r.Context(), n.delay) // on the clock of synctest
	switch {
	case !isCombined:
		return respond(200, fmt.Sprintf(`{"data":%s}`, text))
	case n.combined != nil:
		return n.combined()
	}
	var parts []string
	for _, part := range body.Requests {
		parts = append(parts, fmt.Sprintf(`{"status":200,"index":7,"body":{"data":%s}}`, part.Body))
	}
	return respond(200, `{"responses":[`+strings.Join(parts, ",")+`]}`)
}

func (n *combiningNode) client(t *testing.T) *Client {
	return newClient(t, Config{Addresses: []string{"http://node"}, Token: `a"b\`, Transport: n, Combine: true})
}

// createConcurrently returns the errors of the calls, and checks that the others get their own answers.
func createConcurrently(t *testing.T, c *Client, calls int, padding string) (errs []error) {
	errs = make([]error, calls)
	var running sync.WaitGroup
	for i := range calls {
		running.Go(func() {
			body := fmt.Sprintf(`"%d%s"`, i, padding)
			rs, err := c.Write(t.Context(), "auth/token/create", json.RawMessage(body), "")
			if errs[i] = err; err == nil && string(rs.Data) != body {
				t.Errorf("got the answer %.20s, want %.20s", rs.Data, body)
			}
		})
	}
	running.Wait()
	return slices.DeleteFunc(errs, func(err error) bool { return err == nil })
}

func TestConcurrentCallsAreCombined(t *testing.T) {
	for _, tc := range []struct {
		name          string
		calls, length int
		delay, took   time.Duration
		sizes         []int
	}{
		{"lone call", 1, 0, time.Millisecond, time.Millisecond, []int{0}},
		{"behind two others", 50, 0, time.Millisecond, 2 * time.Millisecond, []int{0, 0, 48}},
		{"behind slow ones", 50, 0, time.Second, time.Second + maxGathering, []int{0, 0, 48}},
		{"too many for one", 300, 0, time.Second, time.Second + maxGathering, []int{0, 0, 42, 256}},
		{"too long for one", 12, 8000, time.Second, time.Second + maxGathering, []int{0, 0, 2, 8}},
		{"too long for any", 3, 9000, time.Second, time.Second, []int{0, 0, 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, start := &combiningNode{delay: tc.delay}, time.Now()
			errs := createConcurrently(t, n.client(t), tc.calls, strings.Repeat("x", tc.length))
			if slices.Sort(n.sizes); len(errs) > 0 || time.Since(start) != tc.took || !slices.Equal(n.sizes, tc.sizes) {
				t.Errorf("%s: got the requests %v in %v with the errors %v, want %v in %v",
					tc.name, n.sizes, time.Since(start), errs, tc.sizes, tc.took)
			}
		})
	}
}

func TestFailureOfACombinedRequestKeepsItsOutcome(t *testing.T) {
	for _, tc := range []struct {
		name    string
		status  int
		body    string
		failed  int // of the one call that is combined
		unknown bool
	}{
		{"refused by an earlier release", 403, `{"errors":["permission denied"]}`, 0, false},
		{"part without an effect", 200, `{"responses":[{"status":503,"body":{"errors":["no leader"]}}]}`, 0, false},
		{"refused part", 200, `{"responses":[{"status":403,"body":{"errors":["permission denied"]}}]}`, 1, false},
		{"part with an unknown outcome", 200, `{"responses":[{"status":500}]}`, 1, true},
		{"write whose response did not fit", 200, `{"responses":[{"status":500,"too_large":true}]}`, 1, true},
		{"proxy", 503, "", 1, true},
		{"truncated", 200, `{"responses":[`, 1, true},
		{"too few responses", 200, `{"responses":[]}`, 1, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &combiningNode{delay: time.Millisecond, combined: func() (*http.Response, error) { return respond(tc.status, tc.body) }}
			errs := createConcurrently(t, n.client(t), 3, "")
			if len(errs) != tc.failed || errors.Is(errors.Join(errs...), ErrOutcomeUnknown) != tc.unknown {
				t.Errorf("%s: got the errors %v, want %d with an unknown outcome %v", tc.name, errs, tc.failed, tc.unknown)
			}
		})
	}
}

func TestCombinedCheckReadsABriefAnswer(t *testing.T) {
	for _, tc := range []struct {
		brief, response, accessor string
		allowed                   bool
	}{
		{briefDecision, `{"status":200,"body":{"allowed":true}}`, "", true},
		{briefDecision, `{"status":200,"body":{"allowed":false}}`, "", false},
		{briefDecision, `{"status":200}`, "", false},
		{briefDecision, `{"status":401,"body":{"allowed":true}}`, "", false},
		{briefCaller, `{"status":200,"body":{"allowed":true,"token":{"accessor":"a"}}}`, "a", true},
		{briefCaller, `{"status":200,"body":{"allowed":true}}`, "", false},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &combiningNode{delay: time.Millisecond, combined: func() (*http.Response, error) {
				return respond(200, `{"responses":[`+tc.response+`]}`)
			}}
			c := n.client(t)
			var others sync.WaitGroup
			others.Go(func() { createConcurrently(t, c, maxExchanges, "") })
			synctest.Wait()
			caller, allowed, err := c.check(t.Context(), Peer{Address: netip.IPv4Unspecified()}, "key", "read", "app/a", tc.brief)
			if others.Wait(); err != nil || allowed != tc.allowed || cmp.Or(caller, &Caller{}).Accessor != tc.accessor {
				t.Errorf("%s: got %v, %v, %v, want the accessor %q and %v", tc.response, caller, allowed, err, tc.accessor, tc.allowed)
			}
		})
	}
}

func TestCheckWhoseResponseDoesNotFitGoesAloneAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &combiningNode{delay: time.Millisecond, combined: func() (*http.Response, error) {
			return respond(200, `{"responses":[{"status":500,"too_large":true}]}`)
		}}
		c, start := n.client(t), time.Now()
		var others sync.WaitGroup
		others.Go(func() { createConcurrently(t, c, maxExchanges, "") })
		synctest.Wait()
		_, err := c.Allowed(t.Context(), "key", "read", "app/a")
		if others.Wait(); err != nil || !slices.Equal(n.sizes, []int{0, 0, 1, 0}) || time.Since(start) != 3*n.delay {
			t.Errorf("got %v and the requests %v in %v, want a single request without a pause", err, n.sizes, time.Since(start))
		}
	})
}

func TestCallThatEndsWhileItGathersIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &combiningNode{delay: time.Second}
		c := n.client(t)
		var others sync.WaitGroup
		others.Go(func() { createConcurrently(t, c, maxExchanges, "") })
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), maxGathering/2)
		defer cancel()
		_, err := c.Write(ctx, "auth/token/create", nil, "")
		if others.Wait(); !errors.Is(err, context.DeadlineExceeded) || len(n.sizes) != maxExchanges {
			t.Errorf("got %v and the requests %v, want the deadline and only the other calls", err, n.sizes)
		}
	})
}
