package request

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Notices collects the warnings of a response. Context.Warn adds to its body, and Advise to a header.
type Notices struct {
	Warnings         []string
	Advice           []string // see Advise
	IgnoredFields    []string // unknown to the operation
	OverriddenFields []string // replaced by path variables
}

// AllWarnings returns the warnings of rs and of the request, then those about unused fields.
func (n *Notices) AllWarnings(rs *wire.Response) []string {
	all := append(rs.Warnings, n.Warnings...)
	if len(n.IgnoredFields) > 0 {
		all = append(all, field.IgnoredWarning(n.IgnoredFields))
	}
	if len(n.OverriddenFields) > 0 {
		all = append(all, field.ReplacedWarning(n.OverriddenFields))
	}
	return all
}

// maxListedNames is the most names that ListNames shows. It keeps a warning header within the
// buffers of proxies.
const maxListedNames = 5

// Advise adds a warning to the header wire.WarningHeader. It is for requests that Vault answers
// with 204: a warning in the body would turn that into a 200, which some clients take for an error.
// Names must be formatted with QuoteName.
func (n *Notices) Advise(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(n.Advice, text) {
		n.Advice = append(n.Advice, text)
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
func (r Responder) AdviseOfMissingPolicies(names []string) {
	rq := r.rq
	names = names[:min(len(names), MaxPolicyNames)]
	// A lagging replica must not cause a false warning.
	if len(rq.Scope().MissingPolicies(names, rq.State.Now)) == 0 || rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) != nil {
		return
	}
	missing := rq.Scope().MissingPolicies(names, rq.State.Now)
	switch {
	case len(missing) == 1:
		rq.Advise("Policy %s does not exist, so it grants and denies nothing until it is written", QuoteNames(missing))
	case len(missing) > 1:
		rq.Advise("Policies %s do not exist, so they grant and deny nothing until they are written", QuoteNames(missing))
	}
}

// AdviseOfGroupPolicies warns of the policies that serve only the members of a group, after a write that assigns
// them to something else, such as the role of a login method.
func (r Responder) AdviseOfGroupPolicies(names []string) {
	rq := r.rq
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
