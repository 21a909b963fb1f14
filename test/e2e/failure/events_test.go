package failure

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

// eventsUpTo returns the IDs and types of the events of a node between two log indexes.
func (c *cluster) eventsUpTo(nd *grovetest.Node, after, end uint64) (ids, types []string) {
	var page struct {
		Data struct {
			Events []struct {
				ID, Type string
				Index    uint64
			}
		}
	}
	a := c.AwaitStatus(200, nd, "GET", fmt.Sprint("sys/grove/events?follow=false&after=", after), c.Root, nil)
	if err := json.Unmarshal([]byte(a.Raw), &page); err != nil {
		c.T.Fatal(err)
	}
	for _, e := range page.Data.Events {
		if e.Index <= end {
			ids, types = append(ids, e.ID), append(types, e.Type)
		}
	}
	return ids, types
}

// TestEventsAndNoticesThroughFailover kills the leader between two notices. The first is not
// repeated, and the remaining nodes have the same events.
func TestEventsAndNoticesThroughFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for two rounds of notices")
	}
	t.Parallel()
	c := start(t, 3)
	var mu sync.Mutex
	calls := map[string]int{} // by accessor
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Token struct{ Accessor string } }
		json.NewDecoder(r.Body).Decode(&body)
		mu.Lock()
		defer mu.Unlock()
		calls[body.Token.Accessor]++
	}))
	defer receiver.Close()
	callsFor := func(accessor string) int {
		mu.Lock()
		defer mu.Unlock()
		return calls[accessor]
	}
	const notice = "sys/grove/notices/n"
	create := func(nd *grovetest.Node) string {
		return c.AwaitStatus(200, nd, "POST", "auth/token/create", c.Root, map[string]any{"ttl": "1h"}).Text("auth", "accessor")
	}
	read := func(nd *grovetest.Node, path string) (v struct{ Data struct{ Index, Sent uint64 } }) {
		json.Unmarshal([]byte(c.AwaitStatus(200, nd, "GET", path, c.Root, nil).Raw), &v)
		return v
	}
	begin := read(c.Nodes[0], "sys/grove/events?follow=false").Data.Index
	first := create(c.Nodes[0])
	c.AwaitStatus(204, c.Nodes[0], "POST", notice, c.Root, map[string]any{"before": "2h", "url": receiver.URL, "allowed_urls": receiver.URL, "secret": "a secret of enough bytes"})
	c.Await("the first notice is recorded", func() bool { return read(c.Nodes[0], notice).Data.Sent > 0 })

	leader := c.AwaitLeader()
	leader.Kill()
	before := callsFor(first)
	rest := slices.DeleteFunc(slices.Clone(c.Nodes), func(nd *grovetest.Node) bool { return nd == leader })
	second := create(rest[0])
	c.Await("the second notice is recorded", func() bool { return callsFor(second) > 0 && read(rest[0], notice).Data.Sent > 1 })
	if got := callsFor(first); got != before || got == 0 {
		t.Errorf("the first token had %d calls before the failover and %d after it", before, got)
	}

	end := read(rest[0], "sys/grove/events?follow=false").Data.Index
	ids, types := c.eventsUpTo(rest[0], begin, end)
	otherIDs, otherTypes := c.eventsUpTo(rest[1], begin, end)
	if !slices.Equal(ids, otherIDs) || !slices.Equal(types, otherTypes) || !slices.Contains(types, "leader.changed") || !slices.Contains(types, "token.created") {
		t.Errorf("got %v %v and %v %v, want equal events with a creation and a new leader", ids, types, otherIDs, otherTypes)
	}
}
