package view

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// Deduplication reads the answers for idempotency keys.
type Deduplication struct {
	of *core.Deduplication
	wall
}

// Deduplication returns the answers for idempotency keys.
func (v Scope) Deduplication() Deduplication { return Deduplication{&v.m.Dedup, v.wall} }

// Answer returns the remembered answer for a key of the caller.
func (v Deduplication) Answer(caller token.Hash, k idempotency.Key, now token.Instant) (core.Answer, bool) {
	if a, ok := v.of.Answer(caller, k, now); ok && v.reachesKey(a.Caller.Path) {
		return copyOf(a), true
	}
	return core.Answer{}, false
}

// OwnUsedUp returns the used-up tokens of a holder that still have answers and that a bounded filter
// selects, only in the tree of below if that is not empty.
func (v Deduplication) OwnUsedUp(
	own core.OwnTrees, below token.Accessor, f *filter.Filter, from string, now token.Instant,
) (selected []token.Accessor, next string) {
	return v.of.OwnUsedUp(v.holder(own), below, f, from, now)
}

// UsedUpAccessor returns the accessor of a used-up token for RevokeOwn.UsedUp, "" if it has no answers.
func (v Deduplication) UsedUpAccessor(t core.Target) token.Accessor {
	if u, ok := v.of.Answers.FindUsedUp(t.Token, t.Accessor); !ok || !v.reachesKey(u.Path) {
		return ""
	}
	return v.of.UsedUpAccessor(t)
}
