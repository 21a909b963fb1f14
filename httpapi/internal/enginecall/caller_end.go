package enginecall

import (
	"cmp"
	"context"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
)

// maxRenewedAncestors bounds the work for one certificate. Further ancestors count with their present
// deadlines.
const maxRenewedAncestors = 256

// CallerEnd returns the time beyond which no renewals keep the caller's token and its ancestors alive,
// by the present settings of their roles and mounts. It returns 0 if there is no such time.
func (t certificateTable) CallerEnd() (end token.Instant) {
	var chain []forest.TokenCopy
	t.rq.Scope().View(func(v fsm.ScopeView) {
		if chain = fsm.AcrossNamespaces(v).Tokens().Chain(t.rq.Caller.Accessor, maxRenewedAncestors+1); len(chain) > maxRenewedAncestors {
			end = fsm.AcrossNamespaces(v).Tokens().EarliestDeadline(chain[maxRenewedAncestors].Record().Hash)
		}
	})
	for i := range chain {
		if own := latestEnd(t.rq, new(chain[i].Record())); own != 0 && (end == 0 || own < end) {
			end = own
		}
	}
	return end
}

// leaseLimit returns the token.Record.LeaseLimit of the owner of a lease.
func leaseLimit(rq *request.Context, owner token.Hash) (limit token.Instant) {
	rq.Scope().View(func(v fsm.ScopeView) {
		if rec, alive := fsm.AcrossNamespaces(v).Lookup(owner, rq.State.Now); alive {
			limit = rec.LeaseLimit()
		}
	})
	return limit
}

// latestEnd returns the latest deadline that fsm.TTLRules can give a token, or 0 for none.
func latestEnd(rq *request.Context, rec *token.Record) token.Instant {
	if rec.Deadline == 0 || !rec.Renewable {
		return rec.Deadline
	}
	termsOf := tokenStoreTerms
	if rec.FromLogin() {
		termsOf = loginTerms
	}
	terms, renewable := termsOf(rq, rec)
	if !renewable {
		return rec.Deadline
	}
	life := request.MinNonZero(rec.ExplicitMax, terms.ExplicitMax)
	if terms.Period == 0 {
		life = request.MinNonZero(life, terms.MaxTTL)
	}
	if life == 0 {
		return 0
	}
	return max(rec.Deadline, rec.Created.Add(min(life, fsm.MaxLife))) // a lowered maximum takes no time away
}

func tokenStoreTerms(rq *request.Context, rec *token.Record) (terms engine.RenewalTTLs, renewable bool) {
	_, terms.MaxTTL = rq.Scope().MountTTLs(request.TokenMount)
	rq.Scope().View(func(v fsm.ScopeView) {
		ro, found := v.Rules().Role(rec.Role)
		renewable = found || rec.Role == ""
		terms.Period = cmp.Or(rec.Period, ro.TokenPeriod, ro.Period)
		terms.ExplicitMax = cmp.Or(ro.TokenExplicitMaxTTL, ro.ExplicitMaxTTL)
		terms.MaxTTL = cmp.Or(ro.KeyMaxTTL, terms.MaxTTL)
		// Without the old server, only its periodic tokens of the token store get more time.
		if a := v.Adoptions(); a.Has(rec.Accessor) && !a.Active(rq.State.Now) {
			renewable = renewable && terms.Period > 0 && !a.IsAttached(rec.Accessor) &&
				strings.HasPrefix(rec.Path, request.TokenMount)
		}
	})
	return terms, renewable
}

// storedTTLs is a login method that can predict engine.Method.Renew from its storage alone.
type storedTTLs interface {
	StoredTTLs(context.Context, *engine.Request, *token.Record) (engine.RenewalTTLs, error)
}

// IsOutdatedLogin reports whether the storage of a token's login method already forbids its renewal, as after
// the deletion of its user. It asks no other system.
func IsOutdatedLogin(rq *request.Context, rec *token.Record) bool {
	if !rec.FromLogin() {
		return false
	}
	s := issuingMount(rq, namespace.NameOf(rec.Path), rec.Login.Mount)
	if s == nil {
		return false // the method belongs to another namespace, or its tokens have ended with it
	}
	_, renewable := loginTerms(rq, rec)
	return !renewable
}

func loginTerms(rq *request.Context, rec *token.Record) (terms engine.RenewalTTLs, renewable bool) {
	s := issuingMount(rq, namespace.NameOf(rec.Path), rec.Login.Mount)
	if s == nil {
		return terms, false
	}
	var err error
	call := ReadMount(rq, &s.Entry)
	if method, ok := s.Engine.Method.(storedTTLs); ok {
		terms, err = method.StoredTTLs(rq.Ctx, call, rec)
	} else {
		terms.Period = rec.Period
	}
	terms.MaxTTL = request.MinNonZero(terms.MaxTTL, call.Mount.MaxTTL)
	return terms, err == nil
}
