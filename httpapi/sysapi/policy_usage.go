package sysapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/httpapi/request"
)

// Bounds of the search for the users of a policy. It reads immutable copies, so it delays no other
// request.
const (
	maxUsageTokens  = 1 << 20  // and entities
	maxUsageEntries = 1 << 16  // mounts, token roles and entries of login methods
	maxUsageBytes   = 16 << 20 // of those roles and entries
)

// policyUsage collects the tokens, entities, groups, roles and users that have a policy.
type policyUsage struct {
	policy         string
	users          []string // descriptions for a warning
	entries, bytes int      // read so far
	incomplete     bool
}

// adviseOfPolicyUsage warns if the deleted policy is still assigned.
func adviseOfPolicyUsage(rq *request.Context, name string) {
	u := policyUsage{policy: name}
	state, err := rq.Node.Store.Freeze()
	if u.incomplete = err != nil; err == nil {
		u.addTokens(rq, state)
		u.addIdentities(state.Identities())
		u.addTokenRoles(state)
		u.addLoginMethods(rq, state)
	}
	if len(u.users) > 0 {
		rq.Advise("Policy %s was in use by %s. Its rules no longer apply, including those that deny, "+
			"and a new policy of this name would apply to them",
			request.QuoteName(name), request.ListNames(u.users))
	}
	if u.incomplete {
		rq.Advise("There are too many tokens, roles or users to check all of them for the policy %s",
			request.QuoteName(name))
	}
}

// spend counts an entry, and reports whether it is within the bounds.
func (u *policyUsage) spend(size int) bool {
	u.entries, u.bytes = u.entries+1, u.bytes+size
	within := u.entries <= maxUsageEntries && u.bytes <= maxUsageBytes
	u.incomplete = u.incomplete || !within
	return within
}

func (u *policyUsage) addTokens(rq *request.Context, state *fsm.Frozen) {
	withPolicy, err := filter.Parse(strconv.Quote(u.policy) + " in policies")
	if err != nil || state.Header().Forest.Tokens > maxUsageTokens {
		u.incomplete = true
		return
	}
	switch n, err := state.CountMatches(withPolicy, rq.State.Now); {
	case err != nil:
		u.incomplete = true
	case n == 1:
		u.users = append(u.users, "1 token")
	case n > 1:
		u.users = append(u.users, fmt.Sprintf("%d tokens", n))
	}
}

func (u *policyUsage) addIdentities(state *identity.Frozen) {
	for g := range state.Groups {
		if slices.Contains(g.Policies, u.policy) {
			u.users = append(u.users, "the group "+request.QuoteName(g.Name))
		}
	}
	if state.Len() > maxUsageTokens {
		u.incomplete = true
		return
	}
	var names []string
	for e := range state.Entities {
		if slices.Contains(e.Policies.List(), u.policy) {
			names = append(names, "the entity "+request.QuoteName(e.Name))
		}
	}
	slices.Sort(names)
	u.users = append(u.users, names...)
}

func (u *policyUsage) addTokenRoles(state *fsm.Frozen) {
	const sizeOfName = 16
	for name, role := range state.Roles {
		if !u.spend(sizeOfName * len(role.AllowedPolicies)) {
			return
		}
		if slices.Contains(role.AllowedPolicies, u.policy) {
			u.users = append(u.users, "the token role "+request.QuoteName(name))
		}
	}
}

func (u *policyUsage) addLoginMethods(rq *request.Context, state *fsm.Frozen) {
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
			stored.Walk(prefix, func(key string, e storage.Entry) bool {
				if !u.spend(len(e.Value)) {
					return false
				}
				// Decoding costs much more than the search for the name.
				if bytes.Contains(bytes.ToLower(e.Value), encoded) &&
					slices.Contains(engine.AssignedPolicies(e.Value), u.policy) {
					u.users = append(u.users,
						request.QuoteName(key)+" of "+request.QuoteName(strings.TrimSuffix(mt.Path, "/")))
				}
				return true
			})
		}
	}
}
