package load

import (
	"fmt"
	"net/http"
	"sync"

	"github.com/tokengrove/grove/test/chaos/history"
)

// requestIDHeader carries the ID by which the servers recognize the repeat of a check.
const requestIDHeader = "X-Request-Id"

// passGateway checks a new request of s as a gateway does: after a failure, it repeats the check on
// the next node. Some checks go to two nodes at once. Afterwards it often reads the remaining uses.
func (c *client) passGateway(s *poolToken) {
	id := c.lastID.Add(1)
	s.lastCheck.Store(id)
	var duplicate sync.WaitGroup
	if node := c.anyNode(); c.rand.IntN(4) == 0 {
		duplicate.Go(func() { c.check(s, id, node) })
	}
	for range c.cfg.Nodes {
		if r := c.moveOnFailure(c.home, c.check(s, id, c.home)); r.answered() {
			break
		}
	}
	duplicate.Wait()
	if s.uses > 0 && c.rand.IntN(2) == 0 {
		c.repeatLastCheck(s)
	}
}

// repeatLastCheck repeats the last check of s on any node, if there was one, and reads the
// remaining uses.
func (c *client) repeatLastCheck(s *poolToken) {
	if id := s.lastCheck.Load(); id != 0 {
		c.check(s, id, c.anyNode())
		if s.uses > 0 {
			c.lookup(s, c.anyNode())
		}
	}
}

// check asks a node to authorize and charge the request id of s. Even IDs come from a gateway, in
// headers, and odd ones from a service, in the body.
func (c *client) check(s *poolToken, id uint64, node int) response {
	o := c.op(history.Authorize, s)
	o.Request.ID = id
	a := request{method: "GET", path: "sys/grove/authorize/chaos", token: s.id, header: http.Header{
		"X-Original-Method": {"GET"}, "X-Original-Uri": {"/orders"}, requestIDHeader: {fmt.Sprint(id)},
	}}
	if id%2 == 1 {
		a = request{method: "POST", path: "sys/grove/authorize", token: s.id, body: map[string]any{
			"path": "app/chaos/orders", "capability": "read", "request_id": fmt.Sprint(id),
		}}
	}
	a.charged = s.uses > 0
	return c.record(o, a, node)
}
