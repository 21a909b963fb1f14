// Package filter implements the language that selects tokens. It has the syntax of
// hashicorp/go-bexpr, extended by <, <=, > and >=:
//
//	"ci" in policies and meta.owner == "team-a" and expires < "24h"
//
// Contract: a Filter is immutable and safe for concurrent use. Parsing and evaluation are
// deterministic and bounded, and the caller supplies the time. Log entries and snapshots contain
// filters as text, so a change of the accepted texts or their meaning needs a new cluster version.
package filter

import (
	"math"
	"slices"

	"github.com/tokengrove/grove/fsm/token"
)

// Filter is a parsed expression. A nil Filter is empty and matches every token.
type Filter struct {
	text       string
	root       *expression // nil if the text is blank
	conditions []*Condition
}

// expression is a condition, or the conjunction of two expressions. "a or b" is stored as "not (not
// a and not b)".
type expression struct {
	condition   *Condition
	left, right *expression
	negated     bool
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

// Uses reports whether a condition reads the field.
func (f *Filter) Uses(field Field) bool {
	return slices.ContainsFunc(f.Conditions(), func(c *Condition) bool { return c.Field == field })
}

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

// Token describes a token that need not be stored, such as a dead token or a batch token.
type Token struct {
	Record       *token.Record
	Ancestors    []token.Accessor // parent first
	LastUsed     token.Instant    // 0 if no use is recorded
	TrackedSince token.Instant    // see IdleSince
	Locked       bool
}

// Match reports whether t matches the filter at now.
func (f *Filter) Match(t *Token, now token.Instant) bool {
	return f.Holds(func(c *Condition) bool { return t.satisfies(c, now) })
}

func (t *Token) satisfies(c *Condition, now token.Instant) bool {
	switch rec := t.Record; c.Field {
	case Accessor:
		return c.MatchText(string(rec.Accessor))
	case DisplayName:
		return c.MatchText(rec.DisplayName)
	case Path:
		return c.MatchText(rec.Path)
	case Policies:
		return slices.ContainsFunc(rec.Policies, c.MatchText)
	case Role:
		return c.MatchText(rec.Role)
	case MetaValue:
		return c.MatchText(rec.Meta[c.Key])
	case MetaKeys:
		for key := range rec.Meta { // order: any match
			if c.MatchText(key) {
				return true
			}
		}
	case Type:
		return c.MatchText(rec.Type.String())
	case BoundCIDRs:
		return slices.ContainsFunc(rec.BoundCIDRs, c.MatchText)
	case Entity:
		return c.MatchText(rec.Login.Entity)
	case Renewable:
		return rec.Renewable
	case Orphan:
		return rec.Orphan()
	case Parent:
		return len(t.Ancestors) > 0 && string(t.Ancestors[0]) == c.Value
	case Ancestor:
		return slices.Contains(t.Ancestors, token.Accessor(c.Value))
	case Created:
		return c.Range(now).Contains(int64(rec.Created))
	case Expires:
		return c.Range(now).Contains(Expiry(rec.Deadline))
	case NumUses:
		return c.Range(now).Contains(int64(rec.UsesLeft))
	case LastUsed:
		if c.Operator == IsEmpty {
			return t.LastUsed == 0
		}
		return c.Range(now).Contains(IdleSince(t.LastUsed, rec.Created, t.TrackedSince, now))
	case Locked:
		return t.Locked
	}
	return false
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
