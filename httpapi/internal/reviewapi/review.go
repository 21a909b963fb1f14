package reviewapi

import (
	"cmp"
	"slices"
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/internal/mountview"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// review judges the holders of one page.
type review struct {
	rq     *request.Context
	q      *question
	scopes []*holderwalk.Scope // the last one is that of the question
	homes  map[*holderwalk.Scope]*home
	err    error // the first one of pace

	policies   map[policyKey]reviewedPolicy
	selfGrants map[selfGrantKey]*access
}

// home holds what a review reads only once of a namespace.
type home struct {
	proof       token.PackedProof
	mounts      map[string]storedMount // by accessor
	admin       func() *acl.Administration
	policyNames func() []string
}

type storedMount struct {
	mount.Mount
	stored storage.Store
}

type policyKey struct {
	home    *holderwalk.Scope
	name    string
	anyCase int
}

type reviewedPolicy struct {
	alone    *acl.ACL
	readable bool // by the caller
}

type selfGrantKey struct {
	rights    string // see request.Node.RightsKey
	hasValues bool   // for templates
	entity    string // set if its values can name a namespace of the question
}

// access is what one login has, with the rules that grant it.
type access struct {
	capabilities policy.Capability
	sideRights   []string           // see probe.sideRight
	rules        []wire.AccessGrant // without groups
	conditions   []string
}

func newReview(rq *request.Context, q *question, scopes []*holderwalk.Scope) *review {
	r := &review{
		rq: rq, q: q, scopes: scopes, homes: map[*holderwalk.Scope]*home{},
		policies: map[policyKey]reviewedPolicy{}, selfGrants: map[selfGrantKey]*access{},
	}
	for _, s := range scopes {
		h := &home{proof: s.Reader.AssumedProof(), mounts: map[string]storedMount{}}
		for mt, stored := range s.State.Mounts {
			h.mounts[mt.Accessor] = storedMount{mt, stored}
		}
		h.admin = sync.OnceValue(func() *acl.Administration { return administrationOf(s) })
		h.policyNames = sync.OnceValue(func() (names []string) {
			s.Reader.View(func(v fsm.ScopeView) { names = v.Rules().PolicyNames() })
			return names
		})
		r.homes[s] = h
	}
	return r
}

func administrationOf(s *holderwalk.Scope) *acl.Administration {
	var aliasRoles []string
	s.State.Roles(func(name string, r role.Role) bool {
		if len(r.AllowedEntityAliases) > 0 {
			aliasRoles = append(aliasRoles, name)
		}
		return true
	})
	return acl.NewAdministration(s.Reader.LintAPI(), s.Path == "", aliasRoles)
}

// pace lets other requests have their turns, and reports whether the review may go on.
func (r *review) pace() bool {
	if r.err == nil {
		r.err = r.rq.Pacer().Pace()
	}
	return r.err == nil
}

// appendRows appends the rows of a holder: at most one for each value of When. It omits a row that would
// add nothing to an earlier one.
func (r *review) appendRows(rows []wire.AccessHolder, h *holderwalk.Holder) []wire.AccessHolder {
	direct := row{when: cmp.Or(whenByKind[h.Kind], wire.AccessAfterLogin)}
	approved, bySelfGrant := row{when: wire.AccessAfterApproval}, row{when: wire.AccessByOwnGrant}
	logins := r.loginsOf(h)
	for _, l := range logins {
		reaches, grantsItself := &direct, &bySelfGrant
		switch {
		case h.Offer != nil:
			grantsItself = &direct
		case r.q.policy == "" && l.HasPolicy(policy.Root) && l.Limits == "":
			reaches = &bySelfGrant
		}
		reaches.add(h, &l, r.accessOf(h, &l))
		grantsItself.add(h, &l, r.selfGrant(h, &l))
	}
	if h.Role != nil && len(h.Role.AllowedEntityAliases) > 0 && r.q.policy == "" {
		bySelfGrant.add(h, &login{Record: r.assumedToken(h.Home, nil, "")}, &access{conditions: []string{acl.AliasReason}})
	}
	rows = r.appendRow(rows, h, &direct)
	if asksForOneThing := r.q.capability != "" || r.q.policy != ""; asksForOneThing && direct.found() {
		return rows
	}
	for _, l := range logins {
		for _, collected := range r.collectedTokens(h, &l) {
			if a := r.accessOf(h, &collected); a != nil && !direct.covers(a) {
				approved.add(h, &collected, a)
			}
			if !bySelfGrant.found() {
				approved.add(h, &collected, r.selfGrant(h, &collected))
			}
		}
	}
	return r.appendRow(r.appendRow(rows, h, &approved), h, &bySelfGrant)
}

var whenByKind = map[string]string{wire.HolderToken: wire.AccessNow, wire.HolderOffer: wire.AccessAfterApproval}

// accessOf returns nil if a login has nothing of what the question asks for.
func (r *review) accessOf(h *holderwalk.Holder, l *login) *access {
	if r.q.policy == "" {
		return r.accessToPath(h, l)
	}
	if !slices.Contains(r.rq.Node.PolicyNames(l.Record), r.q.policy) {
		return nil
	}
	return &access{rules: []wire.AccessGrant{{Policy: r.q.policy}}}
}

func (r *review) accessToPath(h *holderwalk.Holder, l *login) (found *access) {
	rights := r.scopes[len(r.scopes)-1].Reader.TokenACL(l.Record, r.q.anyCase)
	if l.anybody || l.groups != nil {
		rights = rights.ForStranger()
	}
	add := func(p *probe, bound *acl.ACL, granted policy.Capability) {
		found = cmp.Or(found, new(access))
		if p.sideRight != "" {
			found.sideRights = append(found.sideRights, p.sideRight)
		} else {
			found.capabilities |= cmp.Or(p.countsAs, granted)
		}
		r.addRules(found, h.Home, l, bound, probe{path: p.path, asked: granted}, r.q.anyCase)
	}
	for i := range r.q.probes {
		p := &r.q.probes[i]
		granted := p.grantedBy(rights)
		if granted != 0 {
			add(p, rights, granted)
		}
		if !l.anybody {
			continue
		}
		for _, fitting := range rights.ForFittingIdentities(p.path) {
			if more := p.grantedBy(fitting) &^ granted; more != 0 {
				add(p, fitting, more)
				found.conditions = append(found.conditions, templateCondition)
			}
		}
	}
	return found
}

const (
	templateCondition = "a template grants this only to an entity whose values fit the path"
	hiddenCondition   = "a rule restricts the parameters or the wrapping of a request"
)

// addRules adds the rules of a login's policies that grant what p asks for, and their conditions.
func (r *review) addRules(to *access, home *holderwalk.Scope, l *login, rights *acl.ACL, p probe, anyCase int) {
	for _, name := range r.rq.Node.PolicyNames(l.Record) {
		reviewed := r.reviewedPolicy(policyKey{home, name, anyCase})
		rule, decides := rights.RuleOf(reviewed.alone, p.path, p.isList())
		if !decides {
			continue
		}
		for _, condition := range rule.Conditions {
			if reviewed.readable {
				to.conditions = append(to.conditions, "the policy "+name+" "+condition)
			} else {
				to.conditions = append(to.conditions, hiddenCondition)
			}
		}
		if !reviewed.readable {
			rule.Pattern = ""
		}
		if rule.Capabilities&p.asked != 0 {
			to.rules = append(to.rules, wire.AccessGrant{Policy: name, Rule: rule.Pattern})
		}
	}
	if rights.CeilingHasConditions(p.path, p.isList()) {
		to.conditions = append(to.conditions, hiddenCondition)
	}
}

func (r *review) reviewedPolicy(key policyKey) reviewedPolicy {
	p, known := r.policies[key]
	if !known {
		p.alone = r.scopes[len(r.scopes)-1].Reader.TokenACL(r.assumedToken(key.home, []string{key.name}, ""), key.anyCase)
		p.readable = r.mayReadPolicy(key.home, key.name)
		r.policies[key] = p
	}
	return p
}

func (r *review) mayReadPolicy(home *holderwalk.Scope, name string) bool {
	path, anyCase := mountview.PolicyPath(r.rq, r.pathTo(home)+"sys/policies/acl/"+name)
	return r.rq.Scope().TokenACL(&r.rq.Caller, anyCase).Allowed(acl.Request{Op: acl.Read, Path: path}).Allowed
}

// pathTo returns the path of a scope below the namespace of the request.
func (r *review) pathTo(s *holderwalk.Scope) string { return s.Path[len(r.rq.Namespace.Path):] }

// selfGrant returns the right with which a login can obtain all others, in its own namespace or in one on
// the way to the path. It returns nil if there is none, and for a question about a policy.
func (r *review) selfGrant(h *holderwalk.Holder, l *login) *access {
	if r.q.policy != "" {
		return nil
	}
	scopes := r.scopes[slices.Index(r.scopes, h.Home):]
	key := selfGrantKey{rights: r.rq.Node.RightsKey(l.Record), hasValues: l.Login.Entity != "" || l.anybody || l.groups != nil}
	if len(scopes) > 1 {
		key.entity = l.Login.Entity
	}
	found, known := r.selfGrants[key]
	if known {
		return found
	}
	for _, s := range scopes {
		rights := s.Reader.TokenACL(l.Record, 0)
		if needsOwnValues := s != h.Home && key.entity != ""; key.hasValues && !needsOwnValues {
			rights = rights.ForStranger()
		}
		if g := rights.FindRootGrant(r.homes[s].admin()); g != nil {
			found = &access{conditions: []string{g.Reason}}
			r.addRules(found, h.Home, l, rights, probe{path: g.Path, asked: g.Capabilities}, 0)
			break
		}
	}
	r.selfGrants[key] = found
	return found
}
