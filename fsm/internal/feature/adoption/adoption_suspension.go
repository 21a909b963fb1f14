package adoption

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// An adopted token with a parent at the old server may descend from a token that is revoked here. It
// is a suspect until a check has followed that revocation. Suspects keep working while this takes its
// normal course. They are suspended, with their descendants, once it has failed or the adoption has ended.
// After that end, only the revocation of an adopted token raises suspects, and only until an operator has
// detached the tokens from their parents.
//
// A set of suspects is the earliest time of issue among them, by the old server's clock. 0 is the empty set.

// AllChildren is the set of all adopted tokens that have a parent at the old server.
const AllChildren token.Instant = 1

// lineage holds the fields of an Adoption that relate it to other tokens.
type lineage struct {
	childIssued token.Instant
	creates     bool
}

// Recheck is the result of a complete check for the suspects. The CBOR keys are on disk.
type Recheck struct {
	// Revocations and Failures are those of the hold at the start of the check.
	Revocations uint64 `cbor:"1,keyasint,omitempty"`
	Failures    uint64 `cbor:"2,keyasint,omitempty"`
	// Suspects are those of the revocations that the check has failed to pass on.
	Suspects token.Instant `cbor:"3,keyasint,omitempty"`
}

func joinSuspects(a, b token.Instant) token.Instant {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// suspect follows the increment of Revocations.
func (h *AdoptionHold) suspect(suspects token.Instant) {
	if suspects != 0 {
		h.Suspects, h.LastSuspicion = joinSuspects(h.Suspects, suspects), h.Revocations
	}
}

func (h *AdoptionHold) suspend(suspects token.Instant) {
	if suspects != 0 {
		h.Suspended = joinSuspects(h.Suspended, suspects)
		h.Failures++
	}
}

// Recheck returns the result of a check that has started at the state a. sent is the state after the
// check has tried to pass the revocations on, and swept reports that its sweep has left no match.
func (a Adoptions) Recheck(sent Adoptions, swept bool) Recheck {
	r := Recheck{Revocations: a.Hold.Revocations, Failures: a.Hold.Failures}
	if a.Hold.Incomplete {
		r.Suspects = a.Hold.Suspects
	} else if held := sent.Hold.Held; !swept && held != 0 && (a.Hold.UnsweptParents || held > AllChildren) {
		r.Suspects = max(sent.Hold.Suspects, held)
	}
	for key := range ordered.All(a.owed) {
		r.Suspects = joinSuspects(r.Suspects, ordered.At(sent.owed, key).Suspects)
	}
	return r
}

// apply clears no suspect of a revocation or a failure that came after the start of the check.
func (r Recheck) apply(h *AdoptionHold) {
	if h.Suspects == 0 { // an operator may have released the hold meanwhile
		return
	}
	if h.LastSuspicion <= r.Revocations {
		h.Suspects, h.Suspended = r.Suspects, 0
	} else if h.Failures == r.Failures {
		h.Suspended = 0
	}
	h.suspend(r.Suspects)
}

// SuspectsOf returns the tokens that may descend from an adopted one.
func SuspectsOf(m *core.Machine, rec *token.Record) token.Instant {
	e, _ := m.Identities().OfToken(rec.Login.Entity)
	if ordered.At(Of(m).lineages, string(rec.Accessor)).creates ||
		mayCreateTokens(m, slices.Concat(rec.Policies, m.Identities().Policies(&e))) {
		return max(rec.Created, AllChildren)
	}
	return 0
}

const createPath = core.TokenMount + "create"

// mayCreateTokens reports whether the policies may allow a path that creates tokens.
func mayCreateTokens(m *core.Machine, policies []string) bool {
	return mayAllow(m, policies, createPath, policy.Create|policy.Update)
}

// mayChooseEntity reports whether the policies may allow a token role, or a child with any policies.
func mayChooseEntity(m *core.Machine, policies []string) bool {
	return mayAllow(m, policies, createPath+"/", policy.Create|policy.Update) ||
		mayAllow(m, policies, createPath, policy.Sudo)
}

// mayAllow reports whether one of the policies is unknown, or may give one of the capabilities on a path
// that starts with prefix.
func mayAllow(m *core.Machine, policies []string, prefix string, capabilities policy.Capability) bool {
	allows := func(r policy.Rule) bool {
		literal := r.Path
		if i := strings.IndexAny(literal, "+{"); i >= 0 {
			literal = literal[:i]
		}
		return r.Capabilities&capabilities != 0 && (strings.HasPrefix(literal, prefix) ||
			(r.Glob || literal != r.Path) && strings.HasPrefix(prefix, literal))
	}
	return slices.ContainsFunc(policies, func(name string) bool {
		p, known := m.Rules.Policy(name)
		return !known || slices.ContainsFunc(p.Rules, allows)
	})
}

// IsSuspect reports whether an adopted token is suspended, or will be by the end of the adoption.
func IsSuspect(m *core.Machine, rec *token.Record) bool {
	return isSuspect(m, rec, Of(m).Hold.Suspects)
}

// isSuspect reports whether rec is among the suspects, or a holder's revocation has failed to end a token
// from which it may descend.
func isSuspect(m *core.Machine, rec *token.Record, suspects token.Instant) bool {
	issued := ordered.At(Of(m).lineages, string(rec.Accessor)).childIssued
	return issued != 0 && (suspects != 0 && issued >= suspects || awaitsHolder(m, rec, Of(m).Hold.SweepFailed))
}

// HasFailedHolders reports whether a holder's revocation may have left matches at the old server.
func (h *AdoptionHold) HasFailedHolders() bool {
	return h.Holders != "" || min(h.LastHolder, h.SweepFailed) > h.Swept
}

// suspended returns the suspects that are refused at now.
func (a *Adoptions) suspended(now token.Instant) token.Instant {
	h := &a.Hold
	if h.Suspects == 0 || now < a.Config.Until {
		return h.Suspended
	}
	return h.Suspects
}

// isHeld reports whether the token ref, which may be 0, is a suspended suspect or descends from one.
func isHeld(m *core.Machine, ref forest.Ref, now token.Instant) bool {
	a, ts := Of(m), &m.Tokens
	suspended := a.suspended(m.Now(now))
	if ref == 0 || suspended == 0 && !a.Hold.HasFailedHolders() {
		return false
	}
	top := ts.FindRoot(ts.Forest.Token(ref).Hash())
	if top == 0 { // the tree is too deep to tell
		return true
	}
	c := ts.Forest.Token(top).Copy()
	if ordered.At(a.lineages, string(c.Accessor())).childIssued == 0 { // spares most tokens the record
		return false
	}
	rec := ts.Forest.Record(top)
	return isSuspect(m, &rec, suspended)
}

// holdSuspect implements Hooks.HoldToken.
func holdSuspect(m *core.Machine, ref forest.Ref, now token.Instant) string {
	if !isHeld(m, ref, now) {
		return ""
	}
	return "this adopted token may descend from a revoked one, and the old server has not confirmed it " +
		"since: try again later, or ask an operator to look at `grove migrate status`"
}
