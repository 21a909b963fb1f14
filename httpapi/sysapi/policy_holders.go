package sysapi

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// maxUsageSteps bounds the search for the users of a policy, which has no pages. It reads an immutable
// copy, so it delays no other request.
const maxUsageSteps = 1 << 22

// policyUsage collects the tokens, entities, groups, roles and users that have a policy.
type policyUsage struct {
	wire.PolicyHolders
	policy  string
	effects *policyEffects // learns of each holder; may be nil

	groups   []*identity.Group        // that list the policy
	granting func() identity.GroupSet // those groups and their subgroups
	owners   map[identity.ID]bool     // present and former IDs of the entities that have the policy in any way
	// The descriptions for a warning.
	groupTexts, entityTexts, roleTexts []string
}

// findPolicyHolders passes the holders to effects, which may be nil.
func findPolicyHolders(rq *request.Context, name string, effects *policyEffects) (*policyUsage, error) {
	u := &policyUsage{policy: name, effects: effects, owners: map[identity.ID]bool{}}
	walk, err := holderwalk.New(rq, rq.Namespace)
	if err != nil {
		u.Incomplete = true
		return u, err
	}
	u.granting = sync.OnceValue(func() identity.GroupSet { // the walk has passed all groups before the first entity
		return walk.Scopes[0].State.Identities().WithSubgroups(u.groups...)
	})
	u.Incomplete = !walk.All(maxUsageSteps, u.add)
	return u, nil
}

func readPolicyHolders(rq *request.Context) (*wire.Response, error) {
	u, err := findPolicyHolders(rq, policyName(rq), nil)
	if err != nil {
		return nil, err
	}
	for _, list := range []*wire.CountedNames{&u.Groups, &u.Entities, &u.Members, &u.Roles} {
		list.Names = wire.OrEmpty(slices.Sorted(slices.Values(list.Names)))
	}
	labelEntities(rq.Scope(), &u.Entities)
	labelEntities(rq.Scope(), &u.Members)
	return wire.System(&u.PolicyHolders), nil
}

// labelEntities sets the labels of a list of entities, unless all have chosen names.
func labelEntities(scope request.ScopeReader, list *wire.CountedNames) {
	if !slices.ContainsFunc(list.Names, wire.IsGeneratedEntityName) {
		return
	}
	for _, name := range list.Names {
		scope.View(func(v fsm.ScopeView) {
			e, _ := v.Identities().EntityByName(name)
			list.Labels = append(list.Labels, cmp.Or(request.EntityLabel(&e, v.MountTable().ByAccessor), name))
		})
	}
}

// adviseOfPolicyUsage warns if the deleted policy is still assigned.
func adviseOfPolicyUsage(rq *request.Context, name string) {
	u, _ := findPolicyHolders(rq, name, nil) // after an error, the result is incomplete
	if users := u.describeUsers(); len(users) > 0 {
		rq.Advise("Policy %s was in use by %s. Its rules no longer apply, including those that deny, "+
			"and a new policy of this name would apply to them",
			request.QuoteName(name), request.ListNames(users))
	}
	if u.Incomplete {
		rq.Advise("There are too many tokens, roles or users to check all of them for the policy %s",
			request.QuoteName(name))
	}
}

func (u *policyUsage) describeUsers() []string {
	var tokens []string
	if n := u.Tokens + u.IdentityTokens; n == 1 {
		tokens = []string{"1 token"}
	} else if n > 1 {
		tokens = []string{fmt.Sprintf("%d tokens", n)}
	}
	slices.Sort(u.entityTexts)
	return slices.Concat(tokens, u.groupTexts, u.entityTexts, u.roleTexts)
}

func (u *policyUsage) holds(policies []string) bool { return slices.Contains(policies, u.policy) }

func (u *policyUsage) add(h *holderwalk.Holder) {
	switch h.Kind {
	case wire.HolderGroup:
		u.addGroup(h.Group)
	case wire.HolderEntity:
		u.addEntity(h.Entity)
	case wire.HolderTokenRole:
		u.addTokenRole(h)
	case wire.HolderLoginRole:
		u.addLoginRole(h)
	case wire.HolderOffer:
		u.addOffer(h)
	case wire.HolderToken:
		u.addToken(h.Token)
	}
}

func (u *policyUsage) addGroup(g *identity.Group) {
	if u.holds(g.Policies) {
		u.groups = append(u.groups, g)
		u.groupTexts = append(u.groupTexts, "the group "+request.QuoteName(g.Name))
		u.Groups.Add(g.Name)
		u.effects.addGroup(g)
	}
}

func (u *policyUsage) addEntity(e *identity.Entity) {
	switch {
	case u.holds(e.Policies.List()):
		u.entityTexts = append(u.entityTexts, "the entity "+request.QuoteName(e.Name))
		u.Entities.Add(e.Name)
	case u.granting().Includes(e):
		u.Members.Add(e.Name)
	default:
		return
	}
	u.owners[e.ID] = true
	for id := range e.Merged.All {
		u.owners[id] = true
	}
	u.effects.addEntity(e)
}

func (u *policyUsage) addTokenRole(h *holderwalk.Holder) {
	if choices := holderwalk.ChoicesOf(h.Role, u.policy); choices != nil {
		u.Roles.Add(h.ID)
		u.roleTexts = append(u.roleTexts, "the token role "+request.QuoteName(h.Name))
		u.effects.addRole(h.ID, choices...)
	}
}

func (u *policyUsage) addLoginRole(h *holderwalk.Holder) {
	entry := h.Entry
	mayAddDefault := u.effects != nil && u.policy == policy.Default
	if !mayAddDefault && !entry.MayName(u.policy) {
		return
	}
	switch policies := entry.Policies(); {
	case u.holds(policies):
		u.Roles.Add(entry.Mount.Path + entry.Key)
		u.roleTexts = append(u.roleTexts,
			request.QuoteName(entry.Key)+" of "+request.QuoteName(strings.TrimSuffix(entry.Mount.Path, "/")))
		u.effects.addRole(h.ID, policies)
	case mayAddDefault && entry.AddsDefault():
		u.effects.addRole(h.ID, append(policies, policy.Default))
	}
}

func (u *policyUsage) addOffer(h *holderwalk.Holder) {
	if u.holds(h.Offer.Policies) {
		u.Roles.Add(h.ID)
		u.roleTexts = append(u.roleTexts, "the offer "+request.QuoteName(h.Name))
		u.effects.addRole(h.ID, h.Offer.Policies)
	}
}

// addToken counts a token that lists the policy, or belongs to one of the owners.
func (u *policyUsage) addToken(rec *token.Record) {
	var owner identity.ID
	if rec.Login.Entity != "" {
		owner, _ = identity.ParseID(rec.Login.Entity)
	}
	switch {
	case u.holds(rec.Policies):
		u.Tokens++
	case u.owners[owner] && !rec.HasPolicy(policy.Root):
		u.IdentityTokens++
	case rec.Limits == "": // the policy may limit any other token as that of an ancestor
		return
	}
	u.effects.addToken(rec)
}
