package identityapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/httpapi/request"
)

// maxAdvised bounds the new members whose second factor one write checks.
const maxAdvised = 64

// joiningEntities returns the first entities that a change adds to a group, also through new subgroups.
func joiningEntities(rq *request.Context, c *identity.GroupChange) (joining []identity.ID) {
	if !rq.Scope().MFA().Enforced() {
		return nil
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		s := v.Identities()
		add := func(ids []identity.ID) {
			for i := 0; i < len(ids) && len(joining) < maxAdvised; i++ {
				if e, ok := s.Entity(ids[i]); ok && !s.InGroup(&e, c.ID) {
					joining = append(joining, e.ID)
				}
			}
		}
		if c.Members != nil {
			add(*c.Members)
		}
		if c.Subgroups == nil {
			return
		}
		for _, id := range *c.Subgroups {
			if g := s.Group(id); g != nil && len(joining) < maxAdvised && !slices.Contains(g.Parents, c.ID) {
				add(s.Members(g))
			}
		}
	})
	return joining
}

// adviseOfMissingSecrets warns of new members whose logins an enforcement of the group, or of one above
// it, refuses from now on.
func adviseOfMissingSecrets(rq *request.Context, group identity.ID, joining []identity.ID) {
	if len(joining) == 0 {
		return
	}
	state, login := rq.Scope().MFA(), &mfa.Login{Groups: groupWithAncestors(rq, group)}
	var lacking, enforcements []string
	for name, e := range state.Enforcements {
		if !e.Selects(login) {
			continue
		}
		for _, id := range joining {
			if !slices.ContainsFunc(e.Methods, func(method string) bool {
				_, enrolled := state.Secret(method, id.String())
				return enrolled || state.MaySelfEnroll(method, id.String())
			}) {
				lacking, enforcements = append(lacking, id.String()), append(enforcements, name)
			}
		}
	}
	if len(lacking) > 0 {
		rq.Advise("New members cannot log in, because they have no passcode for the MFA enforcement %s: %s. "+
			"Run grove mfa enroll for each",
			request.QuoteNames(mfa.SortedSet(enforcements)), request.ListNames(mfa.SortedSet(lacking)))
	}
}

func groupWithAncestors(rq *request.Context, id identity.ID) (texts []string) {
	rq.Scope().View(func(v fsm.ScopeView) {
		seen := map[identity.ID]bool{}
		for queue := []identity.ID{id}; len(queue) > 0; queue = queue[1:] {
			if g := v.Identities().Group(queue[0]); g != nil && !seen[g.ID] {
				seen[g.ID], texts, queue = true, append(texts, g.ID.String()), append(queue, g.Parents...)
			}
		}
	})
	return texts
}
