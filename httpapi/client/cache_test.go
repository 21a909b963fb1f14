package client

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	serviceToken = `{"accessor":"a","type":"service"}`
	revocation   = `{"type":"token.revoked","token":{"accessor":"a"}}`
)

// fakeNode allows every question and sends the events that a test gives it.
type fakeNode struct {
	t            *testing.T
	client       *Client
	stream       atomic.Pointer[io.PipeWriter]
	token        string // the JSON of the token in answers
	questions    int
	beforeAnswer func()
}

// serverTime returns a time on the node's clock, which is an hour ahead of the client's.
func serverTime(fromNow time.Duration) string {
	return time.Now().Add(time.Hour + fromNow).Format(time.RFC3339Nano)
}

// withCache runs a subtest on synctest's clock, with a client whose cache is in use.
func withCache(t *testing.T, name string, test func(*testing.T, *fakeNode)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := &fakeNode{t: t, token: serviceToken, beforeAnswer: func() {}}
			n.client = newClient(t, Config{Addresses: []string{"http://node"}, Token: "own", CacheSize: 4, Transport: n})
			n.ready()
			test(t, n)
		})
	})
}

func (n *fakeNode) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/sys/grove/events" {
		body, stream := io.Pipe()
		context.AfterFunc(r.Context(), func() { stream.Close() })
		n.stream.Store(stream)
		return &http.Response{StatusCode: 200, Body: body}, nil
	}
	n.questions++
	n.beforeAnswer()
	return respond(200, `{"data":{"allowed":true,"token":`+n.token+`}}`)
}

// send returns when the client has handled the event.
func (n *fakeNode) send(event string) {
	synctest.Wait()
	fmt.Fprintf(n.stream.Load(), "id: 1\ndata: %s\n\n", event)
	synctest.Wait()
}

func (n *fakeNode) ready() {
	n.send(`{"type":"ready","time":"` + serverTime(0) + `"}`)
	n.heartbeatsFor(heartbeatInterval)
}

func (n *fakeNode) heartbeatsFor(d time.Duration) {
	for range d / heartbeatInterval {
		<-time.After(heartbeatInterval)
		n.send(`{"type":"heartbeat","time":"` + serverTime(0) + `"}`)
	}
}

// expectCached calls Allowed and checks whether the cache has answered.
func (n *fakeNode) expectCached(want bool) {
	n.t.Helper()
	before := n.questions
	allowed, err := n.client.Allowed(n.t.Context(), "token", "read", "app/a")
	if got := n.questions == before; !allowed || err != nil || got != want {
		n.t.Errorf("got allowed %t, error %v, cached %t; want allowed, cached %t", allowed, err, got, want)
	}
}

func TestEventsVoidDecisions(t *testing.T) {
	for _, tc := range []struct {
		name, event string
		cached      bool
	}{
		{"revocation", revocation, false},
		{"renewal", `{"type":"token.renewed","token":{"accessor":"a"}}`, false},
		{"another token", `{"type":"token.revoked","token":{"accessor":"b"}}`, true},
		{"large tree", `{"type":"token.expired","token":{"accessor":"b"},"more":true}`, false},
		{"lock", `{"type":"token.locked","more":true}`, false},
		{"policy", `{"type":"policy.changed","policy":"p"}`, false},
		{"lost events", `{"type":"error","status":410}`, false},
		{"malformed event", `{"type":`, false},
	} {
		withCache(t, tc.name+" after the answer", func(t *testing.T, n *fakeNode) {
			n.expectCached(false)
			n.expectCached(true)
			n.send(tc.event)
			n.expectCached(tc.cached)
		})
		withCache(t, tc.name+" overtakes the answer", func(t *testing.T, n *fakeNode) {
			n.beforeAnswer = func() { n.send(tc.event) }
			n.expectCached(false)
			n.expectCached(tc.cached)
		})
	}
}

func TestCacheNeedsAFreshStream(t *testing.T) {
	withCache(t, "late heartbeats", func(t *testing.T, n *fakeNode) {
		n.expectCached(false)
		<-time.After(maxLag - heartbeatInterval)
		n.expectCached(false)
		<-time.After(2 * maxLag)
		n.send(`{"type":"heartbeat","time":"` + serverTime(-2*maxLag) + `"}`)
		n.send(`{"type":"heartbeat","time":"` + serverTime(-maxLag) + `"}`)
		n.expectCached(false)
		if n.client.CacheStatus() == nil {
			t.Error("got no error from CacheStatus, want one")
		}
		n.heartbeatsFor(2 * heartbeatInterval)
		n.expectCached(true)
	})
	withCache(t, "a silent stream is replaced", func(t *testing.T, n *fakeNode) {
		<-time.After(streamTimeout + retryPause)
		n.expectCached(false)
		n.ready()
		n.expectCached(false)
		n.expectCached(true)
	})
}

func TestDecisionsExpire(t *testing.T) {
	for ttl, want := range map[time.Duration]time.Duration{2 * time.Second: 2 * time.Second, time.Hour: maxAge} {
		withCache(t, ttl.String(), func(t *testing.T, n *fakeNode) {
			n.token = `{"accessor":"a","type":"service","expire_time":"` + serverTime(ttl) + `"}`
			n.expectCached(false)
			n.heartbeatsFor(want - heartbeatInterval)
			n.expectCached(true)
			n.heartbeatsFor(heartbeatInterval)
			n.expectCached(false)
		})
	}
}

func TestTokensThatAreNeverCached(t *testing.T) {
	for name, token := range map[string]string{"batch": `{"type":"batch"}`, "limited": `{"accessor":"a","type":"service","limited":true}`} {
		withCache(t, name, func(t *testing.T, n *fakeNode) {
			n.token = token
			n.expectCached(false)
			n.expectCached(false)
		})
	}
}

func TestCacheIsBounded(t *testing.T) {
	withCache(t, "entries", func(t *testing.T, n *fakeNode) {
		for i := range 20 {
			n.client.Allowed(t.Context(), "token", "read", "app/"+strconv.Itoa(i))
		}
		if got := len(n.client.cache.entries); got != 4 {
			t.Errorf("got %d entries, want 4", got)
		}
	})
	withCache(t, "changes", func(t *testing.T, n *fakeNode) {
		n.expectCached(false)
		n.send(revocation)
		for i := range maxChanges {
			n.client.cache.invalidate(strconv.Itoa(i))
		}
		if got := len(n.client.cache.changed); got > maxChanges {
			t.Errorf("got %d changes, want at most %d", got, maxChanges)
		}
		n.expectCached(false)
	})
}

func TestDecisionsAreCachedByCertificate(t *testing.T) {
	withCache(t, "one token", func(t *testing.T, n *fakeNode) {
		holder, other := &x509.Certificate{Raw: []byte("holder")}, &x509.Certificate{Raw: []byte("other")}
		if _, err := n.client.AllowedFor(t.Context(), Peer{Certificate: holder}, "token", "read", "app/a"); err != errNeedsGateway {
			t.Errorf("got %v without a gateway, want %v", err, errNeedsGateway)
		}
		n.client.config.Gateway = "shop"
		for i, step := range []struct {
			certificate *x509.Certificate
			questions   int
		}{{holder, 1}, {holder, 1}, {nil, 2}, {other, 3}, {holder, 3}} {
			_, err := n.client.AllowedFor(t.Context(), Peer{Certificate: step.certificate}, "token", "read", "app/a")
			if err != nil || n.questions != step.questions {
				t.Errorf("check %d: got %d questions and %v, want %d", i+1, n.questions, err, step.questions)
			}
		}
	})
}
