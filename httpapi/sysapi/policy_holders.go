package sysapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/role"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Bounds of the search for the users of a policy. It reads immutable copies, so it delays no other
// request.
const (
	maxUsageTokens  = 1 << 20  // and entities
	maxUsageEntries = 1 << 20  // mounts, token roles and entries of login methods
	maxUsageBytes   = 64 << 20 // of those roles and entries
)

// policyUsage collects the tokens, entities, groups, roles and users that have a policy.
type policyUsage struct {
	wire.PolicyHolders
	policy         string
	users          []string       // descriptions for a warning
	entries, bytes int            // read so far
	effects        *policyEffects // learns of each holder; may be nil
}

// findPolicyHolders passes the holders to effects, which may be nil.
func findPolicyHolders(rq *request.Context, name string, effects *policyEffects) (*policyUsage, error) {
	u := &policyUsage{policy: name, effects: effects}
	state, err := rq.Scope().Freeze()
	if u.Incomplete = err != nil; err == nil {
		u.addTokens(state, rq.State.Now, u.addIdentities(state.Identities()))
		u.addTokenRoles(state)
		u.addLoginMethods(rq, state)
	}
	return u, err
}

func readPolicyHolders(rq *request.Context) (*wire.Response, error) {
	u, err := findPolicyHolders(rq, policyName(rq), nil)
	if err != nil {
		return nil, err
	}
	for _, list := range []*wire.CountedNames{&u.Groups, &u.Entities, &u.Members, &u.Roles} {
		list.Names = wire.OrEmpty(slices.Sorted(slices.Values(list.Names)))
	}
	return wire.System(&u.PolicyHolders), nil
}

// adviseOfPolicyUsage warns if the deleted policy is still assigned.
func adviseOfPolicyUsage(rq *request.Context, name string) {
	u, _ := findPolicyHolders(rq, name, nil) // after an error, the result is incomplete
	if len(u.users) > 0 {
		rq.Advise("Policy %s was in use by %s. Its rules no longer apply, including those that deny, "+
			"and a new policy of this name would apply to them",
			request.QuoteName(name), request.ListNames(u.users))
	}
	if u.Incomplete {
		rq.Advise("There are too many tokens, roles or users to check all of them for the policy %s",
			request.QuoteName(name))
	}
}

// spend counts an entry, and reports whether it is within the bounds.
func (u *policyUsage) spend(size int) bool {
	u.entries, u.bytes = u.entries+1, u.bytes+size
	within := u.entries <= maxUsageEntries && u.bytes <= maxUsageBytes
	u.Incomplete = u.Incomplete || !within
	return within
}

func (u *policyUsage) holds(policies []string) bool { return slices.Contains(policies, u.policy) }

// addTokens counts the tokens that list the policy, or belong to one of the owners.
func (u *policyUsage) addTokens(state fsm.FrozenScope, now token.Instant, owners map[identity.ID]bool) {
	if state.StoredTokens() > maxUsageTokens {
		u.Incomplete = true
		return
	}
	for rec := range state.TokensWithLogin(now, func(token.Login) bool { return true }) {
		var owner identity.ID
		if rec.Login.Entity != "" {
			owner, _ = identity.ParseID(rec.Login.Entity)
		}
		switch {
		case u.holds(rec.Policies):
			u.Tokens++
		case owners[owner] && !rec.HasPolicy(policy.Root):
			u.IdentityTokens++
		case rec.Limits == "": // the policy may limit any other token as that of an ancestor
			continue
		}
		u.effects.addToken(&rec)
	}
	if n := u.Tokens + u.IdentityTokens; n == 1 {
		u.users = slices.Insert(u.users, 0, "1 token")
	} else if n > 1 {
		u.users = slices.Insert(u.users, 0, fmt.Sprintf("%d tokens", n))
	}
}

// addIdentities returns the present and former IDs of the entities that have the policy in any way.
func (u *policyUsage) addIdentities(state *identity.Frozen) map[identity.ID]bool {
	var groups []*identity.Group
	for g := range state.Groups {
		if u.holds(g.Policies) {
			groups, u.users = append(groups, g), append(u.users, "the group "+request.QuoteName(g.Name))
			u.Groups.Add(g.Name)
			u.effects.addGroup(g)
		}
	}
	owners, granting := map[identity.ID]bool{}, state.WithSubgroups(groups...)
	if state.Len() > maxUsageTokens {
		u.Incomplete = true
		return owners
	}
	var names []string
	for e := range state.Entities {
		switch {
		case u.holds(e.Policies.List()):
			names = append(names, "the entity "+request.QuoteName(e.Name))
			u.Entities.Add(e.Name)
		case granting.Includes(&e):
			u.Members.Add(e.Name)
		default:
			continue
		}
		owners[e.ID] = true
		u.effects.addEntity(&e)
		for id := range e.Merged.All {
			owners[id] = true
		}
	}
	slices.Sort(names)
	u.users = append(u.users, names...)
	return owners
}

func (u *policyUsage) addTokenRoles(state fsm.FrozenScope) {
	const sizeOfName = 16
	for name, role := range state.Roles {
		if !u.spend(sizeOfName * len(role.AllowedPolicies)) {
			return
		}
		if u.effects != nil {
			u.effects.addRole("auth/token/roles/"+name, u.choicesOf(&role)...)
		}
		if u.holds(role.AllowedPolicies) {
			u.Roles.Add("auth/token/roles/" + name)
			u.users = append(u.users, "the token role "+request.QuoteName(name))
		}
	}
}

// choicesOf returns the shortest and the usual list with the policy that a token of a role can have.
func (u *policyUsage) choicesOf(r *role.Role) [][]string {
	matches := func(globs []string) bool {
		return slices.ContainsFunc(globs, func(glob string) bool { return engine.Glob(glob, u.policy) })
	}
	switch alone := []string{u.policy}; {
	case u.holds(r.DisallowedPolicies) || matches(r.DisallowedPoliciesGlob):
	case u.holds(r.AllowedPolicies):
		return [][]string{alone, r.AllowedPolicies}
	case matches(r.AllowedPoliciesGlob):
		return [][]string{alone}
	case u.policy == policy.Default && !r.TokenNoDefaultPolicy:
		return [][]string{alone, slices.Concat(alone, r.AllowedPolicies)}
	}
	return nil
}

// storedObject returns the kind of object that a login method stores under a prefix.
func storedObject(m engine.Method, prefix string) storage.Object {
	for _, o := range engine.LayoutOf(m).Objects {
		if o.Prefix == prefix {
			return o
		}
	}
	return storage.Object{Prefix: prefix}
}

// addsDefault reports whether a login with a stored role or user adds the policy default.
func addsDefault(entry []byte) bool {
	var params engine.TokenParams
	return json.Unmarshal(entry, &params) == nil && !params.NoDefault
}

func (u *policyUsage) addLoginMethods(rq *request.Context, state fsm.FrozenScope) {
	quoted, _ := json.Marshal(u.policy) // a text cannot fail
	encoded := quoted[1 : len(quoted)-1]
	for mt, stored := range state.Mounts {
		if !u.spend(0) {
			return
		}
		kind := rq.Node.Engines.Of(&mt)
		if kind == nil {
			continue
		}
		for _, prefix := range engine.PolicyEntries(kind.Method) {
			object := storedObject(kind.Method, prefix)
			route := mt.Path + object.APIPath()
			// An object that restricts maps a name to policies, and has no parameters of tokens.
			mayAddDefault := u.effects != nil && u.policy == policy.Default && !object.Restricts
			stored.Walk(prefix, func(key string, e storage.Entry) bool {
				if !u.spend(len(e.Value)) {
					return false
				}
				// Decoding costs much more than the search for the name.
				if !mayAddDefault && !bytes.Contains(bytes.ToLower(e.Value), encoded) {
					return true
				}
				switch policies, path := engine.AssignedPolicies(e.Value), route+key[len(prefix):]; {
				case u.holds(policies):
					u.Roles.Add(mt.Path + key)
					u.effects.addRole(path, policies)
					u.users = append(u.users,
						request.QuoteName(key)+" of "+request.QuoteName(strings.TrimSuffix(mt.Path, "/")))
				case mayAddDefault && addsDefault(e.Value):
					u.effects.addRole(path, append(policies, policy.Default))
				}
				return true
			})
		}
	}
}
