package searchapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// eventServer is a server with an event buffer, and a lease engine at bank/.
type eventServer struct {
	*apitest.Server
	buffer *event.Buffer
	seen   string // position of the last wantEvents
}

func newEventServer(t *testing.T, capacity int) *eventServer {
	s := &eventServer{buffer: event.NewBuffer(capacity)}
	s.Server, _ = apitest.NewLeaseServer(t, func(c *httpapi.Config) {
		c.Events = s.buffer
		c.Limits.Memory = 256 << 20 // for 1,024 streams
	})
	s.RaiseClusterVersion()
	s.buffer.Reset(s.Store.Index)
	s.Store.Events = s.buffer
	s.skipEvents()
	return s
}

func (s *eventServer) skipEvents() { s.seen = fmt.Sprint(s.Store.Index) }

// child creates a token with the metadata name=name.
func (s *eventServer) child(parent, name string, more ...obj) string {
	s.Helper()
	return s.Post(parent, "auth/token/create", apitest.Merged(obj{"meta": obj{"name": name}, "ttl": "1h"}, more...)).Want(200).Text("auth.client_token")
}

// summarizeEvent returns the type of an event, its token's name and its details.
func summarizeEvent(e obj) string {
	flat := obj{}
	apitest.Flatten(flat, "", e)
	var words []string
	for _, key := range []string{"type", "token.meta.name", "cause", "prefix", "count", "lock", "policy", "status"} {
		if flat[key] != nil {
			words = append(words, fmt.Sprint(flat[key]))
		}
	}
	if e["more"] == true {
		words = append(words, "more")
	}
	return strings.Join(words, " ")
}

// wantPage checks the events that a query returns, and returns the next position.
func (s *eventServer) wantPage(query string, want ...string) string {
	s.Helper()
	a := s.Get(rootID, "sys/grove/events?follow=false&"+query).Want(200)
	var got []string
	for _, e := range a.At("data.events").(arr) {
		got = append(got, summarizeEvent(e.(obj)))
	}
	if !slices.Equal(got, want) {
		s.Errorf("events of %s: got %q, want %q", query, got, want)
	}
	return a.Text("data.next")
}

// wantEvents checks the events since its last call.
func (s *eventServer) wantEvents(want ...string) {
	s.Helper()
	s.seen = s.wantPage("after="+s.seen, want...)
}

func TestEventsOfTokens(t *testing.T) {
	s := newEventServer(t, 256)
	a := s.child(rootID, "a")
	b := s.child(a, "b")
	s.child(b, "c")
	s.Post(a, "auth/token/renew-self", nil).Want(200)
	s.wantEvents("token.created a", "token.created b", "token.created c", "token.renewed a")
	s.Post(rootID, "auth/token/revoke-orphan", obj{"token": a}).Want(204)
	s.Post(b, "auth/token/revoke-self", nil).Want(204)
	s.wantEvents("token.revoked a orphan", "token.revoked b request", "token.revoked c parent")

	s.Get(s.child(rootID, "once", obj{"num_uses": 1}), "auth/token/lookup-self").Want(200)
	s.Post(s.child(rootID, "last", obj{"num_uses": 1}), "auth/token/revoke-self", nil).Want(204)
	s.wantEvents("token.created once", "token.used_up once", "token.created last", "token.revoked last request")

	s.child(s.child(rootID, "short", obj{"ttl": "1m"}), "also due", obj{"ttl": "2m"})
	s.skipEvents()
	s.Clock = s.Clock.Add(time.Hour)
	s.Apply(&fsm.ExpireTokens{Limit: 10})
	s.wantEvents("token.expired short", "token.revoked also due parent")

	s.child(rootID, "x")
	s.child(rootID, "y")
	s.skipEvents()
	s.Post(rootID, "sys/grove/tokens/revoke", obj{"filter": `meta.name == "x"`}).Want(200)
	s.Post(rootID, "sys/leases/revoke-prefix/auth/token/create", nil).Want(204)
	s.wantEvents("token.revoked filter 1 more", "token.revoked prefix auth/token/create 1 more")

	s.Post(rootID, "sys/grove/locks/l", obj{"filter": `meta.name == "x"`, "reason": "r"}).Want(200)
	s.Delete(rootID, "sys/grove/locks/l").Want(204)
	s.Put(rootID, "sys/policy/p", obj{"policy": eventReaderPolicy}).Want(204)
	s.Delete(rootID, "sys/policy/p").Want(204)
	s.wantEvents("token.locked l more", "token.unlocked request l more", "policy.changed p", "policy.changed p")
}

func TestEventsOfRefusedWrapping(t *testing.T) {
	s := newEventServer(t, 8)
	kind, body, _ := fsm.EncodeCommand(&fsm.RenewToken{Target: fsm.Target{Accessor: "unknown"}, Caller: fsm.Caller{Epoch: s.Store.Leader.Epoch()}})
	wrap := &fsm.Wrap{Hash: token.Hash{7}, Accessor: "w", Path: "p", TTL: time.Minute, Content: []byte("x"), Inner: kind, Body: body}
	if r, err := s.Store.Propose(t.Context(), wrap); err != nil || r.Code != fsm.NotFound {
		t.Fatalf("got %+v, %v, want the refusal of the inner command", r, err)
	}
	s.wantEvents()
}

func TestEventsOfLeases(t *testing.T) {
	s := newEventServer(t, 16)
	id := s.Get(s.child(rootID, "a"), "bank/creds/x").Want(200).Text("lease_id")
	s.Put(rootID, "sys/leases/renew", obj{"lease_id": id}).Want(200)
	s.Apply(&fsm.RevokeLease{ID: id})
	s.Apply(&fsm.FailRevocation{ID: id, Turn: 1, Error: "down"})
	s.Apply(&fsm.FailRevocation{ID: id, Turn: 1, Attempts: 1, Error: "down", Park: true})
	s.Apply(&fsm.FinishRevocation{ID: id, Turn: 1})
	s.wantEvents("token.created a", "lease.issued a", "lease.renewed a", "lease.revoking a", "lease.failed a", "lease.parked a", "lease.revoked a")
}

func TestEventsAreSelected(t *testing.T) {
	s := newEventServer(t, 256)
	top := s.child(rootID, "top", obj{"no_parent": true})
	s.child(top, "wanted")
	for range 140 {
		s.child(top, "other")
	}
	s.Post(top, "auth/token/revoke-self", nil).Want(204)
	const largeTree = "token.revoked top request more"
	wanted := "filter=" + url.QueryEscape(`meta.name == "wanted"`)
	s.wantPage(wanted, "token.created wanted", largeTree)
	s.wantPage(wanted+"&after="+s.seen, "token.created wanted", largeTree)
	s.wantPage("types=token.created&filter="+url.QueryEscape("orphan == true"), "token.created top")
	s.wantPage("types=lease,token.revoked", largeTree)
	s.wantPage("last=2", "token.created other", largeTree)
}

func TestEventsRefusals(t *testing.T) {
	s := newEventServer(t, 8)
	for _, c := range []struct {
		query  string
		status int
		text   string
	}{
		{"after=1", 410, "cannot continue after 1"},
		{"after=1&follow=false", 410, "cannot continue after 1"},
		{"after=9999", 410, "cannot continue after 9999"},
		{"after=1.x", 400, "such as 812"},
		{"after=1&last=1", 400, "cannot be combined"},
		{"last=1001", 400, "1 to 1000"},
		{"heartbeat=1ms", 400, "250ms to 30s"},
		{"types=tok", 400, "token.created"},
		{"type=token", 400, "unknown parameters"},
		{"filter=realm==x", 400, "realm"},
		{"filter=ancestor==x", 400, "do not record ancestor"},
	} {
		s.Get(rootID, "sys/grove/events?"+c.query).Refused(c.status, c.text)
	}
	s.Call("GET", rootID, "sys/grove/events", nil, "X-Vault-Wrap-TTL", "1m").Refused(400, "cannot be wrapped")
}

// eventReader is the client of a stream.
type eventReader struct {
	*testing.T
	lines  *bufio.Scanner
	lastID string
}

func (s *eventServer) follow(id, query, lastID string) *eventReader {
	s.Helper()
	listener := httptest.NewServer(s.Handler)
	s.Cleanup(listener.Close)
	ctx, cancel := context.WithTimeout(s.Context(), 2*time.Minute)
	s.Cleanup(cancel)
	r, _ := http.NewRequestWithContext(ctx, "GET", listener.URL+"/v1/sys/grove/events?"+query, nil)
	r.Header.Set("X-Vault-Token", id)
	r.Header.Set("Last-Event-ID", lastID)
	rs, err := listener.Client().Do(r)
	if err != nil || rs.Header.Get("Content-Type") != "text/event-stream" {
		s.Fatalf("got %v, %v, want a stream", rs, err)
	}
	s.Cleanup(func() { rs.Body.Close() })
	return &eventReader{T: s.T, lines: bufio.NewScanner(rs.Body)}
}

// next returns the summary of the next message, "" at the end of the stream.
func (r *eventReader) next() string {
	for r.lines.Scan() {
		switch name, value, _ := strings.Cut(r.lines.Text(), ": "); name {
		case "id":
			r.lastID = value
		case "data":
			var e obj
			if err := json.Unmarshal([]byte(value), &e); err != nil {
				r.Fatal(err)
			}
			return summarizeEvent(e)
		}
	}
	return ""
}

// want checks the next messages. It skips heartbeats that are not wanted.
func (r *eventReader) want(messages ...string) *eventReader {
	r.Helper()
	for _, want := range messages {
		got := r.next()
		for got == "heartbeat" && want != got {
			got = r.next()
		}
		if got != want {
			r.Fatalf("got the message %q, want %q", got, want)
		}
	}
	return r
}

func TestEventStreamResumesWithinAnEntry(t *testing.T) {
	s := newEventServer(t, 16)
	const name = "b\n\ndata: stays text"
	a := s.child(rootID, "a")
	s.child(a, name)
	r := s.follow(rootID, "last=1", "").want("ready", "token.created "+name)
	s.Post(a, "auth/token/revoke-self", nil).Want(204)
	r.want("token.revoked a request")
	r = s.follow(rootID, "last=1&heartbeat=250ms", r.lastID).want("ready", "token.revoked "+name+" parent", "heartbeat")
	if want := fmt.Sprint(s.Store.Index); r.lastID != want {
		t.Errorf("the heartbeat has the ID %q, want %q", r.lastID, want)
	}
}

const eventReaderPolicy = `path "sys/grove/events" { capabilities = ["read", "sudo"] }`

func TestEventStreamEnds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, want string
		cause      func(s *eventServer, id string)
	}{
		{"revoked", "error 403", func(s *eventServer, id string) { s.Post(id, "auth/token/revoke-self", nil).Want(204) }},
		{"policy deleted", "error 403", func(s *eventServer, _ string) { s.Delete(rootID, "sys/policy/p").Want(204) }},
		{"locked", "error 403", func(s *eventServer, _ string) {
			s.Post(rootID, "sys/grove/locks/l", obj{"filter": `"p" in policies`, "reason": "r"}).Want(200)
		}},
		{"overrun", "error 410", func(s *eventServer, _ string) { s.buffer.Append(99, 1, make([]fsm.Event, 9)) }},
		{"restore", "error 410", func(s *eventServer, _ string) { s.buffer.Reset(99) }},
		{"shutdown", "error 503", func(s *eventServer, _ string) { s.buffer.Close() }},
		{"no quorum", "error 503", func(s *eventServer, _ string) {
			s.Store.Mu.Lock()
			defer s.Store.Mu.Unlock()
			s.Store.BarrierError = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newEventServer(t, 8)
			s.Put(rootID, "sys/policy/p", obj{"policy": eventReaderPolicy}).Want(204)
			id := s.Token(obj{"policies": arr{"p"}})
			r := s.follow(id, "heartbeat=250ms", "").want("ready")
			c.cause(s, id)
			r.want(c.want, "")
		})
	}
}

// fencedArchive is the archive of a primary that stops serving although its role stays.
type fencedArchive struct {
	httpapi.Archive
	stopped atomic.Bool
}

func (a *fencedArchive) AdmitRequest(ctx context.Context) error { return a.CheckServing(ctx) }

func (a *fencedArchive) CheckServing(context.Context) error {
	if a.stopped.Load() {
		return fsm.Errorf(fsm.Unavailable, "the archive is out of reach")
	}
	return nil
}

func TestEventStreamEndsWhenThePrimaryStopsServing(t *testing.T) {
	s, archive := newEventServer(t, 8), new(fencedArchive)
	s.Configure(func(c *httpapi.Config) { c.Events, c.Archive = s.buffer, archive })
	r := s.follow(rootID, "heartbeat=250ms", "").want("ready")
	archive.stopped.Store(true)
	r.want("error 503", "")
}

func TestEventPagesAndNoticeSecretsAreHashedInAudit(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Store.Events = event.NewBuffer(8)
	s.Configure(func(c *httpapi.Config) { c.Audit, c.Events = s.Trail, s.Store.Events })
	s.RaiseClusterVersion()
	s.Token(obj{"display_name": "private"})
	s.Enable("f", s.File)
	s.Get(rootID, "sys/grove/events?follow=false").Want(200)
	secret := s.Post(rootID, noticePath, obj{"before": "1h", "url": "https://hooks.invalid"}).Want(200).Text("data.secret")
	if log := fmt.Sprint(s.Lines()); strings.Contains(log, "token-private") || strings.Contains(log, secret) {
		t.Errorf("the audit log has an event or the secret in clear: %s", log)
	}
}

func TestStreamsAreCountedByTree(t *testing.T) {
	s := newEventServer(t, 64)
	listener := httptest.NewServer(s.Handler)
	t.Cleanup(listener.Close)
	open := func(id string, want int) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), "GET", listener.URL+"/v1/sys/grove/events", nil)
		r.Header.Set("X-Vault-Token", id)
		rs, err := listener.Client().Do(r)
		if err != nil || rs.StatusCode != want {
			t.Fatalf("got %+v and %v, want %d", rs, err, want)
		}
		t.Cleanup(func() { rs.Body.Close() })
		if _, err := bufio.NewReader(rs.Body).ReadByte(); err != nil { // the stream has its places
			t.Fatal(err)
		}
	}
	const watcher = `path "sys/grove/events" { capabilities = ["read", "sudo"] }
		path "auth/token/create" { capabilities = ["update"] }`
	holder, meta := s.TokenWithPolicy(watcher), obj{}
	for i := range 5000 {
		meta[fmt.Sprint(i)] = ""
	}
	for range 8 { // each takes 64 of the tree's 512 places
		open(s.ChildOf(holder, obj{"meta": meta}), 200)
	}
	open(holder, 429)
	open(s.TokenWithPolicy(watcher), 200)
}
