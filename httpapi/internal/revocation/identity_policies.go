package revocation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/httpapi/request"
)

// maxNamedHolders is the most groups and entities that the suggested filter in a notice names.
const maxNamedHolders = 16

// WarnOfIdentityPolicies warns if f selects by a policy that some tokens have through their entity
// or its groups. The filter field "policies" matches only a token's own policies, so the warning
// suggests a filter for those tokens.
func WarnOfIdentityPolicies(rq *request.Context, f *filter.Filter) {
	tell(rq.Warn, identityPolicyNotice(rq, f))
}

func identityPolicyNotice(rq *request.Context, f *filter.Filter) string {
	if f == nil || !f.Uses(filter.Policies) {
		return ""
	}
	selects := func(name string) bool {
		return slices.ContainsFunc(f.Conditions(), func(c *filter.Condition) bool {
			return c.Field == filter.Policies && !f.Negates(c) && c.MatchText(name)
		})
	}
	state, err := rq.Scope().Freeze()
	if err != nil {
		return ""
	}
	var holders []string
	for g := range state.Identities().Groups {
		if slices.ContainsFunc(g.Policies, selects) {
			holders = append(holders, fmt.Sprintf("group == %+q", g.Name))
		}
	}
	for e := range state.Identities().Entities {
		if e.Policies != "" && slices.ContainsFunc(e.Policies.List(), selects) {
			holders = append(holders, fmt.Sprintf("owner == %+q", e.Name))
		}
	}
	if slices.Sort(holders); holders == nil {
		return ""
	}
	notice := "The field policies selects only a token's own policies, and not those of its entity and groups. " +
		"The tokens that have them in that way keep working, and this filter selects them: " +
		strings.Join(holders[:min(len(holders), maxNamedHolders)], " or ")
	if more := len(holders) - maxNamedHolders; more > 0 {
		notice += fmt.Sprintf(" (and %d more groups and owners)", more)
	}
	return notice
}
