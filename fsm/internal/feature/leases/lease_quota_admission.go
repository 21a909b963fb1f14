package leases

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/quotacount"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// EventQuotaExceeded reports that a lease count quota has refused a token or a lease.
const EventQuotaExceeded core.EventType = "quota.exceeded"

// QuotaExcess describes a limit that has no room for a new token or lease.
type QuotaExcess struct {
	Quota  string
	Limit  int
	Path   string      // of the request
	Entity identity.ID // zero unless the limit is that for each entity

	cause limitKind
}

// limitKind tells the limits of one quota apart.
type limitKind uint8

const (
	limitOfAll      limitKind = 0
	limitOfEntity   limitKind = 1
	limitOfHolders  limitKind = 2
	limitOfWrapping limitKind = 3
	limitOfConsent  limitKind = 4
)

func (e *QuotaExcess) refusal() *refusal.Refusal {
	switch e.cause {
	case limitOfEntity:
		return refusal.New(refusal.EntityLeaseQuotaExceeded, e.Path, e.Quota, e.Limit, e.Entity)
	case limitOfHolders:
		return refusal.New(refusal.LeaseQuotaReserved, e.Path, e.Quota, e.Limit)
	case limitOfWrapping:
		return refusal.New(refusal.WrappingShareExceeded, e.Path, e.Quota, e.Limit)
	case limitOfConsent:
		return refusal.New(refusal.ConsentShareExceeded, e.Path, e.Quota)
	}
	return refusal.New(refusal.LeaseQuotaExceeded, e.Path, e.Quota, e.Limit)
}

// Err returns the error with which Apply refuses the token or lease.
func (e *QuotaExcess) Err() error {
	return &core.Error{Code: core.TooMany, Message: e.refusal().Error()}
}

// Enforced reports whether any limit is in force.
func (qs *LeaseQuotas) Enforced() bool { return qs.counts.Enforced() != nil }

// Excess returns the first limit that would refuse one of the subjects if they were added in this
// order, or nil.
func (qs *LeaseQuotas) Excess(subjects ...leasecount.Subject) *QuotaExcess {
	if !qs.Enforced() {
		return nil
	}
	for i, s := range subjects {
		for kind, c := range qs.counts.Enforced().Match(s) {
			if c == nil {
				continue
			}
			needed := 1
			for _, earlier := range subjects[:i] {
				if qs.counts.Enforced().Match(earlier)[kind] == c && (!c.Key.PerEntity || earlier.Entity == s.Entity) {
					needed++
				}
			}
			if e := qs.excessOf(c, s, needed); e != nil {
				return e
			}
		}
	}
	return nil
}

// excessOf returns nil if a counter has the needed room. The limit of a quota that was deleted or
// moved is zero during the recount, and refuses nothing.
func (qs *LeaseQuotas) excessOf(c *leasecount.Counter, s leasecount.Subject, needed int) *QuotaExcess {
	q := qs.bySelector[c.Key.Scope]
	switch {
	case !c.Key.PerEntity && q.Max > 0 && c.Total() > q.Max-needed:
		return &QuotaExcess{Quota: q.Name, Limit: q.Max, Path: s.Path, cause: limitOfAll}
	case !c.Key.PerEntity && q.Max > 0 && s.ByHolder && c.Total() > q.MaxForHolders()-needed:
		return &QuotaExcess{Quota: q.Name, Limit: q.MaxForHolders(), Path: s.Path, cause: limitOfHolders}
	case q.Max > 0 && c.WrappedBy(s.WrappedBy) >= q.MaxWrappedByTree():
		return &QuotaExcess{Quota: q.Name, Limit: q.MaxWrappedByTree(), Path: s.Path, cause: limitOfWrapping}
	case c.Key.PerEntity && q.MaxPerEntity > 0 && qs.countOfEntity(c, s.Entity) > q.MaxPerEntity-needed:
		return &QuotaExcess{Quota: q.Name, Limit: q.MaxPerEntity, Path: s.Path, Entity: s.Entity, cause: limitOfEntity}
	case !s.ByConsent:
		return nil
	}
	limit, count := q.MaxForHolders(), c.Total()
	if c.Key.PerEntity {
		limit, count = q.MaxPerEntity, qs.countOfEntity(c, s.Entity)
	}
	if limit > 0 && count > limit-needed-s.Spares(limit) {
		return &QuotaExcess{Quota: q.Name, Limit: limit, Path: s.Path, cause: limitOfConsent}
	}
	return nil
}

// countOfEntity includes the entities that were merged with id. Their tokens keep their IDs.
func (qs *LeaseQuotas) countOfEntity(c *leasecount.Counter, id identity.ID) int {
	e, ok := qs.identities.Store.OfToken(id.String())
	if !ok {
		return c.OfEntity(id) // of a first login
	}
	n := c.OfEntity(e.ID)
	for former := range e.Merged.All {
		n += c.OfEntity(former)
	}
	return n
}

// admitToken returns a refusal and false if a quota has no room for rec. holder is the token that
// makes it without sudo, or 0.
func admitToken(m *core.Machine, rec *token.Record, holder forest.Ref) (core.Result, bool) {
	qs := QuotasOf(m)
	switch {
	case !qs.Enforced() || rec.HasPolicy(policy.Root) && rec.Limits == "":
		return core.Result{}, true
	case rec.Login.Account != "" && core.IsWrapping(rec):
		return qs.admit(leasecount.OfWrapping(rec.Path, rec.Login))
	}
	return qs.admitFor(holder, leasecount.OfToken(rec.Path, rec.Role, rec.Login))
}

// admitFor is admit for a subject that the token holder makes. That may be 0.
func (qs *LeaseQuotas) admitFor(holder forest.Ref, s leasecount.Subject) (core.Result, bool) {
	return qs.admit(qs.madeBy(holder, s))
}

// hasRoomFor reports whether admitFor would succeed, and counts no violation.
func (qs *LeaseQuotas) hasRoomFor(holder forest.Ref, s leasecount.Subject) bool {
	s = qs.madeBy(holder, s)
	return !qs.counts.AwaitsRecount(s) && qs.Excess(s) == nil
}

func (qs *LeaseQuotas) madeBy(holder forest.Ref, s leasecount.Subject) leasecount.Subject {
	s.ByHolder = qs.meta.Supports(core.CreatorVersion) && holder != 0 &&
		!quotacount.IsPlainRoot(qs.tokens.Forest.Token(holder))
	if s.ByHolder {
		t := qs.tokens.Forest.Token(holder)
		if s.ByConsent = t.AccessKind() != ""; s.ByConsent {
			s.Siblings = countChildren(t)
		}
	}
	return s
}

// maxSiblings bounds the work of one exchange. A consent with that many children leaves as many places.
const maxSiblings = 4096

// countChildren returns the number of children of t that are not revoked, and at most maxSiblings.
func countChildren(t forest.Token) (n int) {
	for child := range t.Children {
		if n == maxSiblings {
			break
		}
		if !child.RevokedWithin(0) {
			n++
		}
	}
	return n
}

// admit returns a refusal and false if a quota has no room for s.
func (qs *LeaseQuotas) admit(s leasecount.Subject) (core.Result, bool) {
	if qs.meta.Supports(core.CreatorVersion) && qs.counts.AwaitsRecount(s) {
		return core.Refuse(core.Unavailable, refusal.LeaseQuotaRecounting), false
	}
	e := qs.Excess(s)
	if e == nil {
		return core.Result{}, true
	}
	qs.noteRefusals(e.Quota, uint64(e.Limit), 1)
	return core.Result{Code: core.TooMany, Refusal: e.refusal()}, false
}
