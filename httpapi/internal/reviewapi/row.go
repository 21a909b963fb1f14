package reviewapi

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// row adds up the access of the logins of one holder.
type row struct {
	when         string
	capabilities policy.Capability
	sideRights   []string
	grants       []wire.AccessGrant
	conditions   []string
	owner        identity.Entity
	logins       int // that have access
}

func (w *row) found() bool { return w.logins > 0 }

// covers reports whether the row has all that a has.
func (w *row) covers(a *access) bool {
	isNew := func(right string) bool { return !slices.Contains(w.sideRights, right) }
	return w.found() && a.capabilities&^w.capabilities == 0 && !slices.ContainsFunc(a.sideRights, isNew)
}

// add adds the access of a login, which may be nil, and finds the sources of its policies.
func (w *row) add(h *holderwalk.Holder, l *login, a *access) {
	if a == nil {
		return
	}
	w.logins++
	w.capabilities |= a.capabilities
	w.sideRights = append(w.sideRights, a.sideRights...)
	w.conditions = append(w.conditions, a.conditions...)
	groups := l.groups
	if l.Login.Entity != "" {
		h.Home.Reader.View(func(v fsm.ScopeView) {
			if e, ok := v.Identities().OfToken(l.Login.Entity); ok {
				v.WithholdGroups(&e, l.Login.Proof)
				w.owner, groups = e, v.Identities().Groups(&e)
			}
		})
	}
	for _, rule := range a.rules {
		from := func(group, via string) {
			w.grants = append(w.grants, wire.AccessGrant{Policy: rule.Policy, Group: group, Via: via, Rule: rule.Rule})
		}
		if l.offer != nil && slices.Contains(l.offer.Policies, rule.Policy) {
			from("", wire.OffersPath+l.offer.Name)
		} else if l.groups == nil && l.HasPolicy(rule.Policy) {
			from("", l.via)
		}
		if slices.Contains(w.owner.Policies.List(), rule.Policy) {
			from("", "")
		}
		for _, g := range groups {
			if slices.Contains(g.Policies, rule.Policy) {
				from(g.Name, "")
			}
		}
	}
}

// appendRow appends w, if a login of the holder has access.
func (r *review) appendRow(rows []wire.AccessHolder, h *holderwalk.Holder, w *row) []wire.AccessHolder {
	if !w.found() {
		return rows
	}
	shown := wire.AccessHolder{
		Kind: h.Kind, ID: h.ID, Name: h.Name, Namespace: r.pathTo(h.Home), When: w.when,
		Capabilities: wire.OrEmpty(acl.CapabilityNames(w.capabilities)), Grants: []wire.AccessGrant{},
	}
	slices.Sort(w.sideRights)
	shown.Capabilities = append(shown.Capabilities, slices.Compact(w.sideRights)...)
	shown.LastUsed = r.timeOf(w.owner.LastLogin)
	if h.Group != nil {
		shown.Created = r.timeOf(h.Group.Created)
	}
	if e := h.Entity; e != nil {
		shown.Name, shown.Created = r.labelOf(h.Home, e), r.timeOf(e.Created)
	}
	if rec := h.Token; rec != nil {
		var status fsm.TokenStatus
		h.Home.Reader.View(func(v fsm.ScopeView) { status = v.Tokens().Status(rec.Hash, r.rq.State.Now) })
		shown.Created, shown.LastUsed = r.timeOf(rec.Created), r.timeOf(status.LastUsed)
		shown.ID, shown.Name = string(rec.Accessor), cmp.Or(rec.FullName, rec.DisplayName)
		shown.Label = wire.NewTokenData(r.rq.Clock().Calendar(), rec, "", r.rq.State.Now).Label(r.labelOf(h.Home, &w.owner))
		if r.rq.InRoot() { // elsewhere, an entity that the namespace lacks may be one from above
			shown.EntityID = rec.Login.Entity
		}
		w.conditions = append(w.conditions, tokenConditions(rec, &status)...)
	} else if w.owner.Disabled {
		w.conditions = append(w.conditions, "suspended: the entity is disabled")
	}
	if !w.owner.ID.IsZero() {
		shown.EntityID, shown.EntityName = w.owner.ID.String(), r.labelOf(h.Home, &w.owner)
	}
	slices.SortFunc(w.grants, func(a, b wire.AccessGrant) int {
		return cmp.Or(strings.Compare(a.Policy, b.Policy), strings.Compare(a.Group, b.Group),
			strings.Compare(a.Via, b.Via), strings.Compare(a.Rule, b.Rule))
	})
	slices.Sort(w.conditions)
	shown.Grants = append(shown.Grants, slices.Compact(w.grants)...)
	shown.Conditions = wire.OrEmpty(slices.Compact(w.conditions))
	return append(rows, shown)
}

// timeOf returns the zero time for an unknown one.
func (r *review) timeOf(at token.Instant) time.Time {
	if at == 0 {
		return time.Time{}
	}
	return r.rq.Clock().Time(at)
}

func (r *review) labelOf(home *holderwalk.Scope, e *identity.Entity) string {
	return request.EntityLabel(e, func(accessor string) (mount.Mount, bool) {
		mt, enabled := r.homes[home].mounts[accessor]
		return mt.Mount, enabled
	})
}

// tokenConditions describes the gates other than the policies that may refuse a token. It names no lock,
// because that may belong to a namespace above.
func tokenConditions(rec *token.Record, status *fsm.TokenStatus) (conditions []string) {
	suspension := request.Admission{Status: status, Waived: ^request.SetOf(request.EntityGate, request.LockGate)}
	if _, err := suspension.Pass(); err != nil {
		conditions = append(conditions, "suspended: the token is locked, or its entity is disabled or deleted")
	}
	if len(rec.BoundCIDRs) > 0 {
		conditions = append(conditions, "only from "+strings.Join(rec.BoundCIDRs, ", "))
	}
	if !rec.Constraints.Binding().IsZero() {
		conditions = append(conditions, "only with its client certificate")
	}
	if access := rec.Access(); access.Kind == token.Consent {
		conditions = append(conditions, "only through the resource "+access.Target+", while that offers the consent")
	}
	return conditions
}
