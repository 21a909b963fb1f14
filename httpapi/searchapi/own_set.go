package searchapi

import (
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/tokenrow"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// ownSet is a copy of a holder's tokens. Filters run on the copy and not under the replica's lock,
// and they see no token outside of it: the parent of the caller has no accessor here.
type ownSet struct {
	rq           *request.Context
	holder       fsm.OwnTrees
	tokens       []*ownToken // oldest first, so a token follows its parent
	byAccessor   map[token.Accessor]*ownToken
	complete     bool // false if the holder has more than one request reads
	trackedSince token.Instant
}

// ownToken is a token of an ownSet.
type ownToken struct {
	forest.Member
	record   token.Record
	parent   *ownToken // nil at the top
	children uint64
	// The tree of the token has the positions first to first+size-1 in a pre-order of the set.
	first, size int
}

func (t *ownToken) isBelow(ancestor *ownToken) bool {
	return ancestor != nil && ancestor.first < t.first && t.first < ancestor.first+ancestor.size
}

// loadOwnSet copies the caller's tokens, or the tree of below if it is not empty. The set is empty
// if below is unknown or foreign.
func loadOwnSet(rq *request.Context, below token.Accessor) *ownSet {
	s := &ownSet{rq: rq, holder: rq.Holder(), byAccessor: map[token.Accessor]*ownToken{}}
	var members []forest.Member
	rq.Scope().View(func(v fsm.ScopeView) {
		members, s.complete = v.Tokens().OwnTokens(s.holder, below, rq.State.Now)
		s.trackedSince = v.Tokens().TrackedSince()
	})
	forest.SortMembers(members)
	for _, m := range members {
		t := &ownToken{Member: m, record: m.Token.Record(), parent: s.byAccessor[m.Token.Parent()], size: 1}
		t.record.Hash = m.Hash
		s.tokens, s.byAccessor[t.record.Accessor] = append(s.tokens, t), t
	}
	s.measureTrees()
	return s
}

func (s *ownSet) measureTrees() {
	for _, t := range slices.Backward(s.tokens) {
		if t.parent != nil {
			t.parent.size += t.size
			t.parent.children++
		}
	}
	next := map[*ownToken]int{} // position of the next child; that of nil is for the next top
	for _, t := range s.tokens {
		t.first = next[t.parent]
		next[t.parent], next[t] = t.first+t.size, t.first+1
	}
}

// warnIfIncomplete tells a reader how to reach the remaining tokens.
func (s *ownSet) warnIfIncomplete() {
	if !s.complete {
		s.rq.Warn("You have more tokens than one request reads (at most %d), so this covers only the upper levels. "+
			"Name a token to read its tree.", fsm.MaxOwnTokens)
	}
}

// parseOwnFilter parses the field "filter". Unlike Selection.Filter, it does not reveal which entities
// and groups exist.
func parseOwnFilter(rq *request.Context, parse func(string) (*filter.Filter, error)) (*filter.Filter, error) {
	f, err := parse(rq.Fields.Text("filter"))
	if err != nil {
		return nil, apierror.BadRequest("%v", err)
	} else if f.Empty() {
		return f, nil
	}
	return rq.Selection().Confine(f, parse)
}

// matching returns the tokens that match a filter, oldest first.
func (s *ownSet) matching(f *filter.Filter) (matches []*ownToken, err error) {
	owners, readsLocks := &cachedOwners{scope: s.rq.Scope(), results: map[ownerQuestion]bool{}}, f.Uses(filter.Locked)
	for _, t := range s.tokens {
		if err := s.rq.Ctx.Err(); err != nil {
			return nil, apierror.AsUnavailable(err)
		}
		subject := filter.Token{
			Record: &t.record, InheritedDeadline: t.End, LastUsed: t.LastUsed, TrackedSince: s.trackedSince,
			Owners: owners, Calendar: s.rq.Clock().Calendar(), Namespaces: s.rq.State.Namespaces,
			HasAncestor: func(a token.Accessor) bool { return t.isBelow(s.byAccessor[a]) },
			Count:       func(field filter.Field) int64 { return countOf(s.rq, &t.record, field) },
			InBudget:    func(id token.BudgetID) bool { return inBudget(s.rq, &t.record, id) },
			Locked:      readsLocks && len(s.statusOf(t).Locks) > 0,
		}
		if t.parent != nil {
			subject.Ancestors = []token.Accessor{t.parent.record.Accessor}
		}
		if f.Match(&subject, s.rq.State.Now) {
			matches = append(matches, t)
		}
	}
	return matches, nil
}

// treesOf returns those of the matches that are below no other, and all tokens of their trees.
func (s *ownSet) treesOf(matches []*ownToken) (tops, all []*ownToken) {
	covered := map[*ownToken]bool{}
	for _, t := range matches {
		covered[t] = true
	}
	for _, t := range s.tokens {
		if covered[t] && !covered[t.parent] {
			tops = append(tops, t)
		}
		if covered[t] || covered[t.parent] {
			covered[t], all = true, append(all, t)
		}
	}
	return tops, all
}

func (s *ownSet) statusOf(t *ownToken) (status fsm.TokenStatus) {
	s.rq.Scope().View(func(v fsm.ScopeView) { status = v.Tokens().Status(t.Hash, s.rq.State.Now) })
	return status
}

// rows returns the tokens as a search of all tokens lists them, and with their budgets.
func (s *ownSet) rows(tokens []*ownToken) []tokenrow.Row {
	rows := make([]tokenrow.Row, len(tokens))
	for i, t := range tokens {
		status := s.statusOf(t)
		listed := fsm.ListedToken{
			Record: t.record, Children: t.children, LastUsed: t.LastUsed, Locks: fsm.LockNames(status.Locks),
		}
		if t.parent != nil {
			listed.Parent = t.parent.record.Accessor
		}
		if t.End != t.record.Deadline {
			listed.EarlierEnd = t.End
		}
		rows[i] = tokenrow.ListWithOwners(s.rq, []fsm.ListedToken{listed})[0]
		rows[i].Budget, rows[i].Counts = wire.NewBudget(status.Budgets), countsOf(s.rq, &t.record)
	}
	return rows
}

// cachedOwners implements filter.Owners outside of the replica's lock.
type cachedOwners struct {
	scope   request.ScopeReader
	results map[ownerQuestion]bool
}

type ownerQuestion struct {
	entity, value string
	group         bool
	pin           token.Pin
}

func (c *cachedOwners) IsOwner(entity, owner string) bool {
	return c.answer(ownerQuestion{entity: entity, value: owner})
}

func (c *cachedOwners) InGroup(entity string, pin token.Pin, group string) bool {
	return c.answer(ownerQuestion{entity: entity, value: group, group: true, pin: pin})
}

func (c *cachedOwners) answer(q ownerQuestion) bool {
	result, known := c.results[q]
	if !known {
		c.scope.View(func(v fsm.ScopeView) {
			if q.group {
				result = v.Owners().InGroup(q.entity, q.pin, q.value)
			} else {
				result = v.Owners().IsOwner(q.entity, q.value)
			}
		})
		c.results[q] = result
	}
	return result
}
