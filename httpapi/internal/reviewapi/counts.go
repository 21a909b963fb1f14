package reviewapi

import (
	"slices"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/holderwalk"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// The bounds of a count, which has no pages and runs whenever somebody opens the list of policies. A stored
// user takes about 30 steps. Tokens come last, so their bound leaves the other kinds complete.
const (
	maxCountSteps    = 1 << 21
	maxCountedTokens = 100_000
)

// countHolders counts the holders of all policies of a namespace in one walk. It judges the same logins as the
// review of one policy, but omits those that a person could only collect after an approval.
func countHolders(rq *request.Context) (*wire.Response, error) {
	if slices.ContainsFunc([]string{"path", "policy", "capability", "kind", "limit", "after"}, rq.Fields.Has) {
		return nil, apierror.BadRequest("counts covers all policies, and takes no other parameter")
	}
	walk, err := holderwalk.New(rq, rq.Namespace)
	if err != nil {
		return nil, err
	}
	r, home := newReview(rq, &question{}, walk.Scopes), walk.Scopes[0]
	counts := map[string]*wire.PolicyCount{}
	countOf := func(name string) *wire.PolicyCount {
		if counts[name] == nil {
			counts[name] = &wire.PolicyCount{Holders: map[string]int{}}
		}
		return counts[name]
	}
	tokens := 0
	complete := walk.All(maxCountSteps, func(h *holderwalk.Holder) {
		if h.Token != nil {
			tokens++
		}
		if !r.pace() || tokens > maxCountedTokens {
			walk.Stop()
			return
		}
		for _, name := range r.policiesOfHolder(h) {
			countOf(name).Holders[h.Kind]++
		}
	})
	for _, p := range home.Reader.Policies() {
		if r.pace() && r.mayReadPolicy(home, p.Name) {
			count := countOf(p.Name)
			count.Readable, count.Expiration = true, r.timeOf(p.Expiration)
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	return wire.System(&wire.PolicyCounts{Policies: counts, Incomplete: !complete}), nil
}

// policiesOfHolder returns each policy that a login of the holder has, once.
func (r *review) policiesOfHolder(h *holderwalk.Holder) (names []string) {
	if h.Token != nil && h.Token.Namespace() != h.Home.ID {
		return nil
	}
	for _, l := range r.loginsOf(h) {
		names = append(names, r.rq.Node.PolicyNames(l.Record)...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
