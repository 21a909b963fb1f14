// Package filter implements the language that selects tokens. It has the syntax of
// hashicorp/go-bexpr, extended by <, <=, > and >=:
//
//	"ci" in policies and meta.owner == "team-a" and expires < "24h"
//
// Contract: a Filter is immutable and safe for concurrent use. Parsing and evaluation are
// deterministic and bounded, and the caller supplies the time. Log entries and snapshots contain
// filters as text, so a change of their meaning needs a new Dialect, and a new field needs a new
// cluster version, below which Apply treats it as invalid. The fields of budgets and usage never
// reach the log: only ParseForList accepts them.
//
// # Decisions
//
// Patterns run as automata of this package, at one step a character (automaton.go). Package regexp
// can take 500 steps a character, which a client could exploit with long metadata.
//
// The search for plain text is not part of the replicated language, so a typo cannot revoke tokens
// by a loose match (plain_text.go).
package filter

import (
	"math"

	"github.com/tokengrove/grove/fsm/token"
)

// Filter is a parsed expression. A nil Filter is empty and matches every token.
type Filter struct {
	text       string
	root       *expression // nil if the text is blank
	conditions []*Condition
	dialect    Dialect
	fields     uint32 // a bit for each Field that a condition reads
}

// expression is a condition, or the conjunction of two expressions. "a or b" is stored as "not (not
// a and not b)".
type expression struct {
	condition   *Condition
	left, right *expression
	negated     bool
	isOr        bool
}

func not(e *expression) *expression {
	e.negated = !e.negated
	return e
}

// String returns the text that the filter was parsed from.
func (f *Filter) String() string {
	if f == nil {
		return ""
	}
	return f.text
}

// Empty reports whether the filter has no condition.
func (f *Filter) Empty() bool { return f == nil || f.root == nil }

// Conditions returns all conditions in the order of their Index. The caller must not change them.
func (f *Filter) Conditions() []*Condition {
	if f == nil {
		return nil
	}
	return f.conditions
}

// Required returns conditions that every matching token satisfies.
func (f *Filter) Required() []*Condition {
	if f.Empty() {
		return nil
	}
	return f.root.required()
}

func (e *expression) required() []*Condition {
	switch {
	case e.negated:
		return nil
	case e.condition != nil:
		return []*Condition{e.condition}
	}
	return append(e.left.required(), e.right.required()...)
}

// Negates reports whether satisfying c keeps a token from matching, as in `a != b` or `not a == b`.
func (f *Filter) Negates(c *Condition) bool { return !f.Empty() && f.root.negates(c, false) }

func (e *expression) negates(c *Condition, negated bool) bool {
	if negated = negated != e.negated; e.condition != nil {
		return negated && e.condition == c
	}
	return e.left.negates(c, negated) || e.right.negates(c, negated)
}

// Uses reports whether a condition reads the field.
func (f *Filter) Uses(field Field) bool { return f != nil && f.fields&(1<<field) != 0 }

// Select evaluates the filter for up to 64 tokens, one for each bit of candidates, and returns the
// bits of the matching ones. test does the same for one condition. It receives only the tokens
// whose result is still open.
func (f *Filter) Select(candidates uint64, test func(*Condition, uint64) uint64) uint64 {
	if f.Empty() {
		return candidates
	}
	return f.root.evaluate(candidates, test)
}

func (e *expression) evaluate(candidates uint64, test func(*Condition, uint64) uint64) (matches uint64) {
	switch {
	case candidates == 0:
	case e.condition != nil:
		matches = test(e.condition, candidates)
	default:
		matches = e.right.evaluate(e.left.evaluate(candidates, test), test)
	}
	if e.negated {
		return candidates &^ matches
	}
	return matches
}

// Holds is Select for one token.
func (f *Filter) Holds(test func(*Condition) bool) bool {
	return f.Select(1, func(c *Condition, _ uint64) uint64 {
		if test(c) {
			return 1
		}
		return 0
	}) == 1
}

// Expiry returns the value of the field Expires. A token without a deadline expires last.
func Expiry(deadline token.Instant) int64 {
	if deadline == 0 {
		return math.MaxInt64
	}
	return int64(deadline)
}

// IdleSince returns the value of the field LastUsed. For a token without a recorded use, that is
// the later of its creation and trackedSince, when the cluster began to record uses. If
// trackedSince is 0, the cluster has not begun, and no token is known to be idle.
func IdleSince(lastUsed, created, trackedSince, now token.Instant) int64 {
	switch {
	case lastUsed != 0:
		return int64(lastUsed)
	case trackedSince == 0:
		return int64(now)
	}
	return int64(max(created, trackedSince))
}
