package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
)

// rounds is how often a call tries each node.
const rounds = 3

// outcome is the result of one or more attempts at a request.
type outcome struct {
	response *Response
	err      error
	unknown  bool // an attempt that has failed may have applied the write
}

// errNotSent is the error of an outcome without an attempt.
var errNotSent = errors.New("the request was not sent")

// merge adds the outcome of other attempts, and keeps the result that tells more.
func (o outcome) merge(other outcome) outcome {
	o.unknown = o.unknown || other.unknown
	if other.precedence() >= o.precedence() {
		o.response, o.err = other.response, other.err
	}
	return o
}

func (o outcome) precedence() int {
	switch {
	case o.err == nil:
		return 4
	case isDecided(o.err):
		return 3
	case statusOf(o.err) != 0:
		return 2
	case o.err != errNotSent:
		return 1
	}
	return 0
}

// isDecided reports whether a node has served or refused a request, so that another node would do the same.
func isDecided(err error) bool {
	status := statusOf(err)
	return err == nil || status != 0 && status < http.StatusInternalServerError
}

// mayHaveApplied reports whether a failed attempt can have had an effect.
func mayHaveApplied(err error) bool {
	if e, ok := errors.AsType[*net.OpError](err); ok && e.Op == "dial" {
		return false
	}
	_, refused := errors.AsType[unavailableError](err)
	return !refused
}

// call tries the nodes until one of them decides the request.
func (c *Client) call(ctx context.Context, rq request) (*Response, error) {
	c.balancer.probeNodes()
	o := c.tryNodes(ctx, &rq, lateAttempts{waiting: ctx})
	err := o.err
	if err == nil {
		return o.response, nil
	}
	if ended := ctx.Err(); ended != nil && !errors.Is(err, ended) {
		err = errors.Join(err, ended)
	}
	if o.unknown { // also after a refusal: the first attempt may have revoked the caller
		err = fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	return nil, fmt.Errorf("grove: %s %s: %w", rq.method, rq.path, err)
}

// tryNodes makes one attempt after another, at each node once in a round. Beside late attempts, it leaves their
// nodes out, and goes on for as long as they wait: the other nodes may be electing a leader.
func (c *Client) tryNodes(ctx context.Context, rq *request, late lateAttempts) outcome {
	o := outcome{err: errNotSent}
	for round := 1; ; round++ {
		for tried := slices.Clip(late.nodes); len(tried) < len(c.baseURLs); {
			isRepeat := round > 1 || len(tried) > 0
			if isRepeat && !rq.repeatUntil.IsZero() { // most calls never need this timer
				var cancel context.CancelFunc
				ctx, cancel = context.WithDeadline(ctx, rq.repeatUntil)
				defer cancel()
			}
			if ctx.Err() != nil || late.waiting.Err() != nil {
				return o
			}
			a := c.balancer.assign(rq.kind(), tried)
			if o = o.merge(c.attemptHedged(ctx, a, rq, late)); isDecided(o.err) || o.unknown && !rq.mayRepeat() {
				return o
			}
			tried = append(tried, a.node)
		}
		if round == rounds && len(late.nodes) == 0 || !pause(late.waiting, retryPause) {
			return o
		}
	}
}

// attemptAssigned makes one attempt, and tells the balancer how it has ended.
func (c *Client) attemptAssigned(ctx context.Context, a assignment, rq *request) outcome {
	rs, err := c.attempt(ctx, a.node, *rq)
	c.balancer.finish(a, err, ctx.Err() == context.Canceled)
	return outcome{rs, err, rq.writes && !isDecided(err) && mayHaveApplied(err)}
}
