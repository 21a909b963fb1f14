package request

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/httpapi/acl"
)

// maxListedNames keeps a header within the buffers of proxies.
const maxListedNames = 5

// Advise adds a warning to the header wire.WarningHeader. It is for requests that Vault answers
// with 204: a warning in the body would turn that into a 200, which some clients take for an error.
// Names must be formatted with QuoteName.
func (rq *Context) Advise(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(rq.Outcome.Advice, text) {
		rq.Outcome.Advice = append(rq.Outcome.Advice, text)
	}
}

// QuoteName returns the start of a name, quoted in ASCII.
func QuoteName(name string) string { return fmt.Sprintf("%+.64q", name) }

// QuoteNames is ListNames for names that need QuoteName.
func QuoteNames(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = QuoteName(name)
	}
	return ListNames(quoted)
}

// ListNames joins the first items, and counts the others.
func ListNames(items []string) string {
	var shown []string
	for size := 0; len(shown) < min(len(items), maxListedNames) && size < 512; {
		item := items[len(shown)]
		shown, size = append(shown, item), size+len(item)
	}
	if more := len(items) - len(shown); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}

// AdviseOfMissingPolicies warns of the policies that do not exist, after a write that assigns them.
func (rq *Context) AdviseOfMissingPolicies(names []string) {
	names = names[:min(len(names), MaxPolicyNames)]
	// A lagging replica must not cause a false warning.
	if len(rq.MissingPolicies(names)) == 0 || rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) != nil {
		return
	}
	missing := rq.MissingPolicies(names)
	switch {
	case len(missing) == 1:
		rq.Advise("Policy %s does not exist, so it grants and denies nothing until it is written", QuoteNames(missing))
	case len(missing) > 1:
		rq.Advise("Policies %s do not exist, so they grant and deny nothing until they are written", QuoteNames(missing))
	}
}

// AdviseOfGroupPolicies warns of the policies that serve only the members of a group, after a write that assigns
// them to something else, such as the role of a login method.
func (rq *Context) AdviseOfGroupPolicies(names []string) {
	var found []string
	rq.Scope().View(func(v fsm.ScopeView) {
		for _, name := range names[:min(len(names), MaxPolicyNames)] {
			if p, ok := v.Rules().LivePolicy(name, rq.State.Now); ok && acl.NeedsGroup(&p) {
				found = append(found, name)
			}
		}
	})
	for _, name := range found {
		rq.Advise("Policy %s takes its paths from a group, and grants them only to the members of that group. "+
			"Add the entity to the group, or give a machine a policy with fixed paths", QuoteName(name))
	}
}

// MissingPolicies returns those of the names that are no policy on the local replica.
func (rq *Context) MissingPolicies(names []string) (missing []string) {
	rq.Scope().View(func(v fsm.ScopeView) {
		for _, name := range names {
			if name != policy.Root && !v.Rules().HasLivePolicy(name, rq.State.Now) {
				missing = append(missing, name)
			}
		}
	})
	return missing
}
