package kvapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/test/poll"
)

// startWait sends a read, and returns when it waits.
func (s server) startWait(id, path string) <-chan *apitest.Response {
	s.Helper()
	answer := make(chan *apitest.Response, 1)
	go func() { answer <- s.Get(id, path) }()
	s.awaitWaits(1)
	return answer
}

func (s server) awaitWaits(n int) {
	s.Helper()
	line := fmt.Sprintf("\ngrove_kv_waits %d\n", n)
	poll.Until(s, line, func() bool { return strings.Contains(s.Get(root, "sys/metrics?format=prometheus").Raw, line) })
}

func TestWaitEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		after  int
		event  func(s server, id string)
		status int
	}{
		"with the next version":  {1, func(s server, _ string) { s.write("a") }, 200},
		"with the first version": {0, func(s server, _ string) { s.write("a") }, 200},
		"with the secret":        {1, func(s server, _ string) { s.Delete(root, "secret/metadata/a").Want(204) }, 404},
		"with the mount":         {1, func(s server, _ string) { s.Delete(root, "sys/mounts/secret").Want(204) }, 404},
		"with the token":         {1, func(s server, id string) { s.Post(root, "auth/token/revoke", obj{"token": id}).Want(204) }, 403},
		"with the right":         {1, func(s server, _ string) { s.Delete(root, "sys/policies/acl/reader").Want(204) }, 403},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			if tc.after > 0 {
				s.write("a")
			}
			s.Post(root, "sys/policies/acl/reader", obj{"policy": rule("secret/data/a", "read")}).Want(204)
			id := s.Token(obj{"policies": "reader"})
			answer := s.startWait(id, fmt.Sprintf("secret/data/a?after_version=%d&wait=10m", tc.after))
			s.write("other")
			tc.event(s, id)
			if r := (<-answer).Want(tc.status); tc.status == 200 {
				r.Is("data.metadata.version", tc.after+1)
			}
			s.awaitWaits(0)
		})
	}
}

func TestWaitEndsWhenTheNodeStops(t *testing.T) {
	events := event.NewBuffer(1024)
	s := newServer(t, func(c *httpapi.Config) { c.Events = events })
	s.write("a")
	answer := s.startWait(root, "secret/data/a?after_version=1&wait=10m")
	events.Close()
	(<-answer).Want(200).Is("data.metadata.version", 1)
}

func TestReadsThatDoNotWait(t *testing.T) {
	s := newServer(t)
	s.write("a", "a")
	s.Get(root, "secret/data/a?after_version=1&wait=10m").Want(200).Is("data.metadata.version", 2)
	s.Get(s.Token(obj{"policies": "default"}), "secret/data/a?after_version=2&wait=10m").Want(403)
	s.Get("unknown", "secret/data/a?after_version=2&wait=10m").Want(403)
	s.Get(root, "secret/data/a?after_version=2&wait=11m").Refused(400, "at most 10m")
	s.Get(root, "secret/data/a?after_version=2&version=1").Refused(400, "cannot be combined")
	s.Get(root, "secret/data/a?wait=1s").Refused(400, "needs after_version")
}

// holdWaits starts n waits for the first version of a missing secret, which last until the test ends.
func (s server) holdWaits(id string, n int) {
	var running sync.WaitGroup
	s.Cleanup(running.Wait)
	for range n {
		running.Go(func() { s.send(s.Context(), "GET", id, "secret/data/a?after_version=0&wait=10m", "") })
	}
}

// smallNode has the fewest places for waits, 4,096.
func smallNode(c *httpapi.Config) { c.Limits.Memory = 256 << 20 }

func TestWaitsAreCountedByTree(t *testing.T) {
	s := newServer(t, smallNode)
	reader := rule("secret/data/a", "read") + rule("auth/token/create*", "update")
	holder, other := s.TokenWithPolicy(reader), s.TokenWithPolicy(reader)
	for held := 256; held <= 2048; held += 256 { // more at once than there are request slots could time out in their queue
		s.holdWaits(holder, 256)
		s.awaitWaits(held)
	}
	const wait = "secret/data/a?after_version=0&wait=1s"
	child, orphan := s.ChildOf(holder, obj{}), s.Post(holder, "auth/token/create-orphan", nil).Want(200).Text("auth.client_token")
	for _, id := range []string{holder, child, s.ChildOf(child, obj{}), s.Batch(holder, obj{}), orphan} {
		s.Get(id, wait).Refused(429, "their share of the waiting requests")
	}
	s.holdWaits(other, 1)
	s.awaitWaits(2049)
}

func TestWaitOfALargeTokenTakesManyPlaces(t *testing.T) {
	s := newServer(t, smallNode)
	meta := obj{}
	for i := range 5000 {
		meta[fmt.Sprint(i)] = ""
	}
	id := s.TokenWithPolicy(rule("secret/data/a", "read"), obj{"meta": meta})
	s.holdWaits(id, 32)
	s.awaitWaits(32)
	s.Get(id, "secret/data/a?after_version=0&wait=1s").Want(429)
}

// fullListener needs each connection back as soon as its request waits.
type fullListener struct{}

func (fullListener) BeginWait(displace func()) (end func()) {
	displace()
	return func() {}
}

func TestAWaitGivesItsConnectionToAFullListener(t *testing.T) {
	s := newServer(t)
	s.write("a")
	api := s.Handler
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		api.ServeHTTP(w, r.WithContext(request.WithConnection(r.Context(), fullListener{})))
	})
	s.Get(root, "secret/data/a?after_version=1&wait=5s").Refused(503, "max_connections")
}
