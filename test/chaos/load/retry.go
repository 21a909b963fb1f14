package load

import (
	"context"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// retryTimeout is the time during which a request is repeated until it is answered.
const retryTimeout = 60 * time.Second

// retryPause is the time between two attempts.
const retryPause = 50 * time.Millisecond

// maxRootKeys is the maximum number of Idempotency-Keys used with the root token. A server
// remembers 1,000 keys for each token.
const maxRootKeys = 800

// createWithRetries sends a request with an Idempotency-Key to one node after the other until it is
// answered. It records one operation, because the key makes all attempts one creation.
func (c *client) createWithRetries(o history.Operation, a request, node int) response {
	c.gate.RLock()
	defer c.gate.RUnlock()
	o.Number = c.number.Add(1)
	o.Node = int32(node)
	o.Invoke = c.cfg.Clock.Now()
	maybe := false
	var r response
	for sent := int32(1); ; sent++ {
		begin := c.cfg.Clock.Now()
		attempt := a
		c.chooseListener(&o, &attempt, node)
		r = c.transport.send(context.Background(), node, attempt)
		maybe = maybe || r.outcome == history.Unknown
		o.Request.Sent, o.Node = sent, int32(node)
		if r.answered() || c.cfg.Clock.Now()-o.Invoke > retryTimeout {
			break
		}
		c.recordAttempt(r, begin, node)
		c.moveOnFailure(node, r)
		node = (node + 1) % len(c.cfg.Nodes)
		time.Sleep(retryPause)
	}
	// An earlier attempt may have succeeded although the last one was refused, for example because
	// the parent was revoked in between.
	if maybe && r.outcome != history.Applied {
		r.outcome = history.Unknown
	}
	o.Return = c.cfg.Clock.Now()
	o.Outcome, o.Answer = r.outcome, r.answer
	c.cfg.Writer.Operation(o)
	return r
}

// recordAttempt records a failed attempt.
func (c *client) recordAttempt(r response, begin time.Duration, node int) {
	c.failed.Add(1)
	c.cfg.Writer.Operation(history.Operation{
		Number: c.number.Add(1), Client: c.index, Node: int32(node), Kind: history.Attempt, Outcome: r.outcome,
		Invoke: begin, Return: c.cfg.Clock.Now(), Answer: r.answer,
	})
}

// replay repeats the creation of s. The answer must be the same as before.
func (c *client) replay(s *poolToken) {
	if !s.replayable {
		return
	}
	a := request{method: "POST", path: "auth/token/create", token: c.cfg.Root, key: c.key(s.number)}
	q := history.Request{Uses: s.uses, TTL: c.ttl(s.tree)}
	if s.parent != nil {
		a.token = s.parent.id
	} else {
		a.path = s.tree.path
	}
	a.body = createBody(s.number, q)
	o := c.op(history.Replay, s)
	if o.By = 0; s.parent != nil {
		o.By = s.parent.number
	}
	node := c.anyNode()
	c.moveOnFailure(node, c.record(o, a, node))
}
