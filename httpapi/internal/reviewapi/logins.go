package reviewapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// login is a token that a holder has or can get.
type login struct {
	*token.Record
	via string // the account that gives an entity the policies of the record
	// offer is set for the token that a person collects after an approval.
	offer *fsm.Offer
	// anybody marks the token of an unknown entity, whose values may fit any template.
	anybody bool
	// groups is set for the token that stands for a group, and holds that group and those that contain it.
	groups []*identity.Group
}

// loginsOf returns tokens that together have all the access of a holder.
func (r *review) loginsOf(h *holderwalk.Holder) []login {
	switch h.Kind {
	case wire.HolderGroup:
		return []login{r.groupLogin(h)}
	case wire.HolderEntity:
		return r.entityLogins(h)
	case wire.HolderTokenRole:
		return r.tokenRoleLogins(h)
	case wire.HolderLoginRole:
		return []login{r.entryLogin(h)}
	case wire.HolderOffer:
		return []login{{Record: r.assumedToken(h.Home, h.Offer.Policies, ""), anybody: true}}
	}
	if h.Token.HasPolicy(policy.Wrapping) { // it passes the gates only where it is unwrapped
		return nil
	}
	return []login{{Record: h.Token}}
}

// assumedToken returns a token of a namespace. With an entity, it has passed every MFA method.
func (r *review) assumedToken(home *holderwalk.Scope, policies []string, entityID string) *token.Record {
	rec := &token.Record{Path: home.ID.Key(""), Policies: request.SanitizePolicies(policies, false)}
	if entityID != "" {
		rec.Login = token.Login{Entity: entityID, Proof: r.homes[home].proof}
	}
	return rec
}

func (r *review) groupLogin(h *holderwalk.Holder) login {
	groups, seen := []*identity.Group{h.Group}, map[identity.ID]bool{}
	var policies []string
	for i := 0; i < len(groups); i++ {
		policies = append(policies, groups[i].Policies...)
		for _, id := range groups[i].Parents {
			if parent := h.Home.State.Identities().Group(id); parent != nil && !seen[id] {
				seen[id] = true
				groups = append(groups, parent)
			}
		}
	}
	return login{Record: r.assumedToken(h.Home, policies, ""), groups: groups}
}

// entityLogins returns a login for each account of an entity, and one for all its other aliases.
func (r *review) entityLogins(h *holderwalk.Holder) (logins []login) {
	for alias := range h.Entity.Aliases.All {
		mt, ok := r.homes[h.Home].mounts[alias.Mount]
		if !ok {
			continue
		}
		if account, path := holderwalk.AccountOf(&mt.Mount, mt.stored, alias.Name); account != nil {
			logins = append(logins, login{Record: r.assumedToken(h.Home, policiesOf(account), h.ID), via: path})
		}
	}
	if len(logins) < max(1, h.Entity.Aliases.Len()) {
		logins = append(logins, login{Record: r.assumedToken(h.Home, []string{policy.Default}, h.ID)})
	}
	return logins
}

func policiesOf(e *holderwalk.Entry) []string {
	if e.AddsDefault() {
		return append(e.Policies(), policy.Default)
	}
	return e.Policies()
}

// entryLogin returns the token of a role or a user, with its entity if all logins have the same one.
func (r *review) entryLogin(h *holderwalk.Holder) login {
	entityID := ""
	if alias := h.Entry.Alias(); alias != "" {
		h.Home.Reader.View(func(v fsm.ScopeView) {
			if e, ok := v.Identities().EntityByAlias(h.Entry.Mount.Accessor, alias); ok {
				entityID = e.ID.String()
			}
		})
	}
	return login{Record: r.assumedToken(h.Home, policiesOf(h.Entry), entityID), anybody: entityID == ""}
}

// tokenRoleLogins returns a token for each policy that a role allows, because a creator may leave out the
// policies that deny, and one with all listed policies.
func (r *review) tokenRoleLogins(h *holderwalk.Holder) (logins []login) {
	names := append([]string{policy.Default, r.q.policy}, h.Role.AllowedPolicies...)
	if len(h.Role.AllowedPoliciesGlob) > 0 {
		names = append(names, r.homes[h.Home].policyNames()...)
	}
	var listed []string
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		if name == "" || !r.pace() || holderwalk.ChoicesOf(h.Role, name) == nil {
			continue
		}
		logins = append(logins, login{Record: r.assumedToken(h.Home, []string{name}, ""), anybody: true})
		if slices.Contains(h.Role.AllowedPolicies, name) {
			listed = append(listed, name)
		}
	}
	if len(listed) > 1 {
		logins = append(logins, login{Record: r.assumedToken(h.Home, listed, ""), anybody: true})
	}
	return logins
}

// collectedTokens returns the tokens that a login of a person can get by asking for the offers of its namespace.
func (r *review) collectedTokens(h *holderwalk.Holder, l *login) (collected []login) {
	if len(h.Home.Offers) == 0 || !r.isPerson(h, l) {
		return nil
	}
	rights := h.Home.Reader.TokenACL(l.Record, 0)
	mayAsk := func(path string) bool {
		updates := func(a *acl.ACL) bool { return a.CapabilitiesOn(path, false)&policy.Update != 0 }
		if !l.anybody && l.groups == nil {
			return updates(rights)
		}
		return updates(rights.ForStranger()) || slices.ContainsFunc(rights.ForFittingIdentities(path), updates)
	}
	for i := range h.Home.Offers {
		o := &h.Home.Offers[i]
		if !r.pace() || !mayAsk(wire.RequestAccessPath+o.Name) {
			continue
		}
		rec := *l.Record
		rec.Path = h.Home.ID.Key(token.RequestPath + o.Name)
		rec.Policies = wire.Union(l.Policies, o.Policies)
		rec.Limits = token.Limits{Generations: 1, LoginPolicies: l.Policies}.Pack()
		collected = append(collected, login{Record: &rec, via: l.via, offer: o, anybody: l.anybody, groups: l.groups})
	}
	return collected
}

// methodsOfPeople are the types of the login methods whose tokens may ask for an offer.
var methodsOfPeople = []string{"userpass", "ldap", "github", "jwt", "oidc"}

// isPerson reports whether l is a person's own login, or stands for one.
func (r *review) isPerson(h *holderwalk.Holder, l *login) (is bool) {
	switch {
	case h.Group != nil:
		return true
	case h.Entry != nil:
		return slices.Contains(methodsOfPeople, h.Entry.Mount.Type)
	case h.Entity != nil:
		for alias := range h.Entity.Aliases.All {
			is = is || slices.Contains(methodsOfPeople, r.homes[h.Home].mounts[alias.Mount].Type)
		}
	case h.Token != nil && l.Login.Mount != "":
		h.Home.Reader.View(func(v fsm.ScopeView) { is = v.Tickets().CheckOwnLogin(l.Hash, r.rq.State.Now) == nil })
	}
	return is
}
