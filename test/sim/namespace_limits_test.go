package sim

import (
	"fmt"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
)

// This file adds the limits of tokens and mounts to namespaceRun. What has ended counts until it is removed, so
// the model takes the usage from the machine, and compares that with its own counts.

var overLimit = outcome{code: fsm.TooMany}

func (n *namespaceRun) limit(at, target *modelNamespace, caller fsm.Caller) attempt {
	limits := namespace.Limits{Tokens: n.r.Int64N(5), Mounts: n.r.Int64N(5)}
	c := &fsm.LimitNamespace{Caller: caller, ID: target.id, Limits: limits, Replaces: target.limits}
	return attempt{command: c, effect: func() outcome {
		switch {
		case target.deleted:
			return outcome{stale: true}
		case target.parent == nil || !at.contains(target):
			return outcome{code: fsm.NotFound}
		case target.parent != at:
			return invalid
		}
		target.limits = limits
		return accepted
	}}
}

func (n *namespaceRun) usageOf(at *modelNamespace) namespace.Usage {
	_, usage := n.machine.View().In(at.id).LimitsOf(n.machine.Namespaces().Get(at.id))
	return usage
}

// lacksRoom reports whether a namespace or an ancestor is at its limit of tokens, and of mounts.
func (n *namespaceRun) lacksRoom(at *modelNamespace) (forToken, forMount bool) {
	for ; at.parent != nil; at = at.parent {
		usage := n.usageOf(at)
		forToken = forToken || at.limits.Tokens > 0 && usage.Tokens >= at.limits.Tokens
		forMount = forMount || at.limits.Mounts > 0 && usage.Mounts >= at.limits.Mounts
	}
	return forToken, forMount
}

// compareUsage requires that each namespace counts all that lives in and below it, and nothing else unless a
// clean-up is pending.
func (n *namespaceRun) compareUsage() error {
	settled := !n.machine.ReclaimPending() && len(n.revocationQueue()) == 0
	for _, at := range n.all[1:] {
		if at.deleted {
			continue
		}
		var tokens, mounts int64
		for _, t := range n.tokens {
			if at.contains(t.home) && t.alive(n.model.at) {
				tokens++
			}
		}
		for _, inner := range n.all {
			if at.contains(inner) {
				if mounts++; inner.hook != "" { // the first is its token store
					mounts++
				}
			}
		}
		got := n.usageOf(at)
		if got.Tokens < tokens || got.Mounts < mounts || settled && (got.Tokens != tokens || got.Mounts != mounts) {
			return fmt.Errorf("%q has the usage %+v, want %d tokens and %d mounts", at.path, got, tokens, mounts)
		}
	}
	return nil
}
