package core

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// maxUsedUpScan bounds the work of a revocation by filter in Apply: the bytes of the answers of
	// used-up tokens, times the conditions of the filter.
	maxUsedUpScan = 32 << 20
	// usedUpPage is the number of used-up tokens that one call of OwnUsedUp visits.
	usedUpPage = 128
)

// DropUsedUp drops the answers of the used-up tokens that a bounded filter selects. If there are too
// many answers to evaluate the filter, it drops the answers of all used-up tokens, so that no match
// escapes. No write is repeated because of that, since these tokens can make no new request.
func (d *Deduplication) DropUsedUp(f *filter.Filter) {
	if !d.meta.Supports(ProofVersion) {
		return
	}
	if d.Answers.UsedUpBytes() > maxUsedUpScan/max(1, len(f.Conditions())) {
		d.Answers.DropAllUsedUp()
		return
	}
	var selected []token.Hash
	for _, u := range d.Answers.UsedUpFrom("") {
		// A token that was used up before ProofVersion has left no record to test, so it counts as a
		// match.
		if u.Token == nil || d.tokens.Detach(u.Token, u.Parent, d.meta.At).Matches(f) {
			selected = append(selected, u.Hash)
		}
	}
	for _, h := range selected {
		d.Answers.Drop(h)
	}
}

// OwnUsedUp returns the used-up tokens of a holder that still have answers and that a bounded filter
// selects. If below is not empty, it returns only those in the tree of that token. It visits one
// page, which starts at from. next is the value of from for the following call, "" after the last
// page.
func (d *Deduplication) OwnUsedUp(
	own OwnTrees, below token.Accessor, f *filter.Filter, from string, now token.Instant,
) (selected []token.Accessor, next string) {
	ts := d.tokens
	visited := 0
	owned := ts.OwnershipOf(ts.Forest.Find(own.Token), own.Entity)
	tree := owned
	if below != "" {
		tree = ts.OwnershipOf(ts.Forest.FindAccessor(below), false)
	}
	for position, u := range d.Answers.UsedUpFrom(from) {
		visited++
		if visited > usedUpPage {
			return selected, position
		}
		if ownsUsedUp(owned, u) && ownsUsedUp(tree, u) && ts.Detach(u.Token, u.Parent, d.meta.Now(now)).Matches(f) {
			selected = append(selected, u.Token.Accessor)
		}
	}
	return selected, ""
}

// UsedUpAccessor returns the accessor of a used-up token for RevokeOwn.UsedUp, "" if it has no answers.
func (d *Deduplication) UsedUpAccessor(t Target) token.Accessor {
	if u, ok := d.Answers.FindUsedUp(t.Token, t.Accessor); ok && u.Token != nil {
		return u.Token.Accessor
	}
	return ""
}

// DropOwnUsedUp drops the answers of the holder's used-up tokens among accessors.
func (d *Deduplication) DropOwnUsedUp(owned *forest.Ownership, accessors []token.Accessor) {
	for _, a := range accessors {
		if u, ok := d.Answers.FindUsedUp(token.Hash{}, a); ok && ownsUsedUp(owned, u) {
			d.Answers.Drop(u.Hash)
		}
	}
}

func ownsUsedUp(o *forest.Ownership, u idempotency.UsedUpCaller) bool {
	return u.Token != nil && o.IncludesRemoved(u.Token.Login, u.Parent)
}
