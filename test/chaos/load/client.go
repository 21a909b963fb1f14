package load

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// client simulates one client. It sends most requests to its home node, and some to other nodes to
// compare their state. It changes its home node when a request to it fails.
type client struct {
	*Load
	index int32
	home  int
	rand  *rand.Rand
}

func (c *client) run(ctx context.Context) {
	for ctx.Err() == nil {
		if c.permits != nil {
			select {
			case <-c.permits:
			case <-ctx.Done():
				return
			}
		}
		c.step()
	}
}

// step performs the next action of the client, which takes one or a few requests.
func (c *client) step() {
	s, expired := c.pool.next(c.rand)
	switch {
	case expired != nil:
		c.revokeTree(expired)
	case s == nil:
		c.createTree()
	default:
		c.randomRequest(s)
	}
}

// randomRequest sends a random request for a token that is probably alive.
func (c *client) randomRequest(s *poolToken) {
	switch n := c.rand.IntN(100); {
	case n < 28 && s.uses == 0 && !c.pool.isFull(s.tree):
		c.createChild(s, c.home)
	case n == 28:
		c.lockBriefly(s)
	case n < 6 && s.uses > 0:
		c.raceForUses(s, c.home)
	case n < 50:
		c.use(s, c.home)
	case n < 56:
		c.useStale(s, c.anyNode())
	case n < 66:
		c.passGateway(s)
	case n < 70:
		c.repeatLastCheck(s)
	case n < 80:
		c.lookup(s, c.home)
	case n < 90:
		c.renew(s, c.home)
	case n < 93 && s.parent != nil && s.tree.ttl == 0:
		c.revokeSubtree(s)
	case n < 96 && c.idempotent:
		c.replay(s)
	default:
		c.use(s, c.anyNode())
	}
}

// anyNode returns a random node.
func (c *client) anyNode() int { return c.rand.IntN(len(c.cfg.Nodes)) }

// moveOnFailure changes the home node if a request to it failed.
func (c *client) moveOnFailure(node int, r response) response {
	if node == c.home && (r.outcome == history.Unknown || r.outcome == history.Not) {
		c.home = (c.home + 1) % len(c.cfg.Nodes)
	}
	return r
}

func (c *client) op(k history.Kind, s *poolToken) history.Operation {
	return history.Operation{Client: c.index, Kind: k, Token: s.number, By: s.number}
}

func (c *client) use(s *poolToken, node int) {
	c.moveOnFailure(node, c.record(c.op(history.Use, s), exactUse(s), node))
}

// exactUse returns a lookup-self that asks for no stale answer.
func exactUse(s *poolToken) request {
	return request{method: "GET", path: "auth/token/lookup-self", token: s.id, charged: s.uses > 0}
}

func (c *client) lookup(s *poolToken, node int) {
	o := c.op(history.Lookup, s)
	o.By = 0
	c.moveOnFailure(node,
		c.record(o, request{
			method: "POST", path: "auth/token/lookup", token: c.cfg.Root, body: map[string]any{"token": s.id},
		}, node))
}

func (c *client) renew(s *poolToken, node int) {
	o := c.op(history.Renew, s)
	o.Request.TTL = c.ttl(s.tree)
	c.moveOnFailure(node,
		c.record(o, request{
			method: "POST", path: "auth/token/renew-self", token: s.id,
			body: map[string]any{"increment": o.Request.TTL.String()},
		}, node))
}

// ttl returns the TTL for the tokens of a tree.
func (*client) ttl(t *tree) time.Duration {
	return cmp.Or(t.ttl, 2*time.Hour)
}

// createTree creates the root of a new tree: a child of the root token, an orphan, or a token of a
// role, whose path is revoked from time to time.
func (c *client) createTree() {
	t := &tree{lifetime: 10 + c.rand.IntN(treeRequests-10), path: "auth/token/create"}
	if c.rand.IntN(16) == 0 {
		t.ttl = 4 * time.Second
	}
	a := request{method: "POST", path: "auth/token/create", token: c.cfg.Root}
	switch n := c.rand.IntN(3); {
	case n == 0:
		t.path = "auth/token/create-orphan"
		a.path = t.path
	case n == 1 && t.ttl == 0:
		t.path = "auth/token/create/" + role(c.rand.IntN(paths))
		a.path = t.path
	}
	c.create(&poolToken{tree: t}, a, c.home)
}

// createChild creates a child of s. A child with limited uses gets no children. Half of the new
// tokens are used at once, on any node.
func (c *client) createChild(s *poolToken, node int) {
	child := &poolToken{tree: s.tree, parent: s}
	if c.rand.IntN(2) == 0 {
		child.uses = 1 + c.rand.Int32N(5)
	}
	if !c.create(child, request{method: "POST", path: "auth/token/create", token: s.id}, node) {
		return
	}
	switch c.rand.IntN(6) {
	case 0:
		c.renew(child, c.anyNode())
	case 1:
		c.use(child, c.anyNode())
	case 2:
		c.passGateway(child)
	}
}

// raceForUses sends several uses of s to one node at once, so that some share a combined request.
func (c *client) raceForUses(s *poolToken, node int) {
	var running sync.WaitGroup
	for range 4 {
		running.Go(func() { c.record(c.op(history.Use, s), exactUse(s), node) })
	}
	running.Wait()
}

// create creates s and reports whether it succeeded.
func (c *client) create(s *poolToken, a request, node int) bool {
	s.number = c.pool.number()
	o := c.op(history.Create, s)
	o.By = 0
	if s.parent != nil {
		o.By = s.parent.number
	}
	path := a.path
	o.Request = history.Request{
		Uses: s.uses, TTL: c.ttl(s.tree), Path: path, Orphan: path == "auth/token/create-orphan",
	}
	a.body = createBody(s.number, o.Request)
	var r response
	if c.idempotent && (s.parent != nil || s.number <= maxRootKeys) {
		a.key = c.key(s.number)
		epoch := c.backupEpoch.Load()
		r = c.createWithRetries(o, a, node)
		// A restore forgets the keys since its backup, so a replay would create a second token.
		s.replayable = epoch%2 == 0 && epoch == c.backupEpoch.Load()
	} else {
		r = c.moveOnFailure(node, c.record(o, a, node))
	}
	if r.outcome != history.Applied || r.body.Auth == nil {
		return false
	}
	s.id, s.accessor = r.body.Auth.ClientToken, r.answer.Accessor
	c.pool.add(s)
	return true
}

// createPrivateTree creates the root of a tree that no other client uses. It returns nil if that
// fails.
func (c *client) createPrivateTree() *poolToken {
	s := &poolToken{tree: &tree{private: true, path: "auth/token/create"}}
	if !c.create(s, request{method: "POST", path: s.tree.path, token: c.cfg.Root}, c.home) {
		return nil
	}
	return s
}

// revoke revokes s with the root token.
func (c *client) revoke(s *poolToken) response {
	c.pool.markRevoked(s)
	o := history.Operation{Client: c.index, Kind: history.Revoke, Token: s.number}
	return c.moveOnFailure(c.home,
		c.record(o, request{
			method: "POST", path: "auth/token/revoke", token: c.cfg.Root, body: map[string]any{"token": s.id},
		}, c.home))
}

func (l *Load) key(n history.Token) string { return fmt.Sprintf("%s%d", l.keyPrefix, n) }

func createBody(n history.Token, q history.Request) map[string]any {
	return map[string]any{
		"policies": []string{"chaos"}, "no_default_policy": true, "ttl": q.TTL.String(), "num_uses": q.Uses,
		"meta": map[string]string{"token": fmt.Sprint(n)},
	}
}

// revokeSubtree revokes s with its descendants, often while another client creates one. Then it
// checks that they are dead.
func (c *client) revokeSubtree(s *poolToken) {
	c.pool.markRevoked(s)
	c.revokeDuringCreate(s, func() {
		o := c.op(history.Revoke, s)
		a := request{method: "POST", path: "auth/token/revoke", token: c.cfg.Root, body: map[string]any{"token": s.id}}
		o.By = 0
		switch c.rand.IntN(3) {
		case 0:
			o.By, a = s.number, request{method: "POST", path: "auth/token/revoke-self", token: s.id}
		case 1:
			o.Request.ByFilter, a = true, c.revokeByFilter(fmt.Sprintf(`meta.token == "%d"`, s.number))
		}
		c.moveOnFailure(c.home, c.record(o, a, c.home))
	})
	c.useRevoked(s)
}

// revokeByFilter returns the request for a revocation by filter. The history records it as the
// Revoke or RevokePrefix with the same effect.
func (c *client) revokeByFilter(filter string) request {
	return request{
		method: "POST", path: "sys/grove/tokens/revoke", token: c.cfg.Root, body: map[string]any{"filter": filter},
	}
}

// revokeDuringCreate calls kill, often while another client creates a descendant of s and then uses
// it.
func (c *client) revokeDuringCreate(s *poolToken, kill func()) {
	var running sync.WaitGroup
	if p := c.pool.descendant(s, c.rand); p.uses == 0 && c.rand.IntN(3) != 0 {
		other := &client{
			Load: c.Load, index: c.index, home: c.anyNode(), rand: rand.New(rand.NewPCG(c.rand.Uint64(), 0)),
		}
		child := &poolToken{tree: p.tree, parent: p}
		running.Go(func() {
			if other.create(child, request{method: "POST", path: "auth/token/create", token: p.id}, other.home) {
				other.use(child, other.anyNode())
			}
		})
	}
	kill()
	running.Wait()
}

// useRevoked uses tokens below s, which should be dead, on any node.
func (c *client) useRevoked(s *poolToken) {
	for range 2 {
		c.use(c.pool.descendant(s, c.rand), c.anyNode())
	}
	c.repeatLastCheck(c.pool.descendant(s, c.rand))
}

// revokeTree revokes a whole tree, either by its root or by its source path. The source path also
// revokes other trees.
func (c *client) revokeTree(t *tree) {
	root := c.pool.root(t)
	if t.path == "auth/token/create" || t.path == "auth/token/create-orphan" || c.rand.IntN(2) == 0 {
		c.revokeSubtree(root)
		c.pool.retire(t)
		return
	}
	trees := c.pool.treesAtPath(t.path)
	c.revokeDuringCreate(root, func() {
		o := history.Operation{Client: c.index, Kind: history.RevokePrefix, Request: history.Request{Path: t.path}}
		a := request{method: "PUT", path: "sys/leases/revoke-prefix/" + t.path, token: c.cfg.Root}
		if c.rand.IntN(2) == 0 {
			a = c.revokeByFilter(fmt.Sprintf("path == %q", t.path))
		}
		c.moveOnFailure(c.home, c.record(o, a, c.home))
	})
	for _, o := range trees {
		root := c.pool.root(o)
		c.pool.markRevoked(root)
		c.useRevoked(root)
		c.pool.retire(o)
	}
}
