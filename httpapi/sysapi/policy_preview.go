package sysapi

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The bounds of a preview.
const (
	maxPreviewEffects = 100
	maxPreviewRights  = 1 << 16 // different lists of policies and limits
)

// previewPolicy tells what a write would change. It is refused whenever the write would be.
func previewPolicy(rq *request.Context, c *fsm.PutPolicy) (*wire.Response, error) {
	name, now, rights := c.Policy.Name, rq.State.Now, rq.Scope().TokenACL(&rq.Caller, 0)
	reads := func(path string) acl.Decision { return rights.Allowed(acl.Request{Op: acl.Read, Path: path}) }
	if !reads(rq.Path).Allowed {
		return nil, apierror.New(http.StatusForbidden,
			"a dry run shows the stored rules, so it needs read on "+request.QuoteName(rq.Path))
	}
	if name == policy.Root {
		return nil, apierror.BadRequest("cannot update %q policy", name)
	}
	if err := checkPolicyOptions(rq, c); err != nil {
		return nil, err
	}
	data, next := &wire.PolicyPreview{DryRun: true, Name: name}, c.PolicyAt(now)
	old, err := findPolicy(rq)
	if old.Name = name; err == nil {
		data.Version = old.Version()
	}
	data.Rules = acl.ChangedRules(rq.Clock().Calendar(), &old, &next)
	data.Settings = changedSettings(rq.Clock().Calendar(), &old, &next)
	effects := newPolicyEffects(rq.Scope(), acl.NewChange(old.InForce(now), next.InForce(now), rq.Scope().KVMounts()))
	holders, err := findPolicyHolders(rq, name, effects)
	if err != nil {
		return nil, err
	}
	data.Incomplete = holders.Incomplete || effects.incomplete || effects.change.Exhausted()
	lists := func(path string) bool {
		d := reads(path)
		if len(effects.found) > 0 && !(d.Allowed && d.Sudo) {
			rq.Warn("Some holders are counted but not named: that needs read and sudo on %s", request.QuoteName(path))
		}
		return d.Allowed && d.Sudo
	}
	data.Effects = effects.list(lists("sys/grove/policy-holders/"+name), lists("sys/grove/tokens"))
	if advice := acl.RootAdvice(&next); advice != "" {
		rq.Warn("%s", advice)
	}
	return wire.System(data), nil
}

func changedSettings(calendar token.Calendar, before, after *policy.Policy) []wire.SettingChange {
	expiration := func(p *policy.Policy) string {
		if p.Expiration == 0 {
			return "never"
		}
		return calendar.Time(p.Expiration).Format(time.RFC3339Nano)
	}
	slashes := func(p *policy.Policy) string {
		return strconv.FormatBool(p.Templates != nil && p.Templates.AllowSlashes)
	}
	return slices.DeleteFunc([]wire.SettingChange{
		{Name: "expiration", Before: expiration(before), After: expiration(after)},
		{Name: "cas_required", Before: strconv.FormatBool(before.CASRequired), After: strconv.FormatBool(after.CASRequired)},
		{Name: allowSlashesField, Before: slashes(before), After: slashes(after)},
	}, func(c wire.SettingChange) bool { return c.Before == c.After })
}

// policyEffects sorts the holders of a policy by what a change does to them. Its methods do nothing on nil.
type policyEffects struct {
	scope      request.ScopeReader
	change     *acl.Change
	byRights   map[string]*sharedEffect // by Node.RightsKey; nil for rights that stay as they are
	byEffect   map[string]*sharedEffect
	found      []*sharedEffect
	incomplete bool
}

// sharedEffect is an effect with its holders so far.
type sharedEffect struct {
	wire.PolicyEffect
	entities map[identity.ID]bool
}

func newPolicyEffects(s request.ScopeReader, c *acl.Change) *policyEffects {
	return &policyEffects{scope: s, change: c, byRights: map[string]*sharedEffect{}, byEffect: map[string]*sharedEffect{}}
}

// effectOn returns the effect on a token, or nil if there is none.
func (p *policyEffects) effectOn(rec *token.Record) *sharedEffect {
	if p == nil || p.change.Exhausted() {
		return nil
	}
	key := p.scope.RightsKey(rec)
	shared, known := p.byRights[key]
	switch {
	case known:
	case len(p.byRights) == maxPreviewRights:
		p.incomplete = true
	default:
		shared = p.share(p.change.Effect(p.scope.TokenPolicies(rec).Holder()))
		p.byRights[key] = shared
	}
	return shared
}

func (p *policyEffects) share(e wire.RightsChange) *sharedEffect {
	key := fmt.Sprintf("%q", e)
	switch {
	case e.Len() == 0, p.byEffect[key] != nil:
	case len(p.found) == maxPreviewEffects:
		p.incomplete = true
	default:
		p.byEffect[key] = &sharedEffect{wire.PolicyEffect{RightsChange: e}, map[identity.ID]bool{}}
		p.found = append(p.found, p.byEffect[key])
	}
	return p.byEffect[key]
}

// effectOnPolicies returns the effect on a token with exactly these policies.
func (p *policyEffects) effectOnPolicies(names []string) *sharedEffect {
	return p.effectOn(&token.Record{Policies: slices.Sorted(slices.Values(names))})
}

// addToken also names the token's owner, who may have the policy only from a login.
func (p *policyEffects) addToken(rec *token.Record) {
	shared := p.effectOn(rec)
	if shared == nil {
		return
	}
	shared.Tokens.Add(string(rec.Accessor))
	p.scope.View(func(v fsm.ScopeView) {
		if e, ok := v.Identities().OfToken(rec.Login.Entity); ok {
			shared.addEntity(&e)
		}
	})
}

func (p *policyEffects) addEntity(e *identity.Entity) {
	if p == nil {
		return
	}
	var names []string
	p.scope.View(func(v fsm.ScopeView) {
		if present, ok := v.Identities().OfToken(e.ID.String()); ok {
			names = v.Identities().Policies(&present)
		}
	})
	if shared := p.effectOnPolicies(names); shared != nil {
		shared.addEntity(e)
	}
}

func (s *sharedEffect) addEntity(e *identity.Entity) {
	if !s.entities[e.ID] {
		s.entities[e.ID] = true
		s.Entities.Add(e.Name)
	}
}

func (p *policyEffects) addGroup(g *identity.Group) {
	if shared := p.effectOnPolicies(g.Policies); shared != nil {
		shared.Groups.Add(g.Name)
	}
}

// addRole takes the lists of policies that the role's tokens can have.
func (p *policyEffects) addRole(path string, choices ...[]string) {
	var named []*sharedEffect
	for _, policies := range choices {
		if shared := p.effectOnPolicies(policies); shared != nil && !slices.Contains(named, shared) {
			shared.Roles.Add(path)
			named = append(named, shared)
		}
	}
}

// list returns the effects with sorted names, or without those that the caller may not learn.
func (p *policyEffects) list(withNames, withAccessors bool) []wire.PolicyEffect {
	finish := func(shown bool, lists ...*wire.CountedNames) {
		for _, list := range lists {
			if slices.Sort(list.Names); !shown || list.Names == nil {
				list.Names = []string{}
			}
		}
	}
	all := []wire.PolicyEffect{}
	for _, e := range p.found {
		finish(withNames, &e.Entities, &e.Groups, &e.Roles)
		labelEntities(p.scope, &e.Entities)
		finish(withAccessors, &e.Tokens)
		all = append(all, e.PolicyEffect)
	}
	return all
}
