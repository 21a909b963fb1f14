package search

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
)

// maxTokenGroups is the number of groups that an Outline names.
const maxTokenGroups = 20

// Outline is a page of trees, largest first. See forest.Outline.
type Outline struct {
	Matches       int
	Trees, Tokens uint64
	Branches      []core.ListedToken // a parent precedes its children
	Sizes         []uint64           // of the subtrees of Branches
	// Singles counts the tokens that are grouped instead of listed, and Groups has the largest groups.
	Singles int
	Groups  []forest.NameCount
}

// Outline returns a page of trees. It groups single tokens by filter.Path, or by the ID of their
// filter.Owner.
func (s *Search) Outline(q forest.OutlineQuery, groupBy filter.Field) (Outline, error) {
	found, err := s.View.Outline(q, s.environmentOf(q.Filter))
	if err != nil {
		return Outline{}, core.Errorf(core.Invalid, "%v", err)
	}
	o := Outline{Matches: found.Matches, Trees: found.Trees, Tokens: found.Tokens, Singles: len(found.Singles)}
	for i, size := 0, 0; i < len(found.Branches) && size <= maxPageBytes; i++ {
		b := found.Branches[i]
		o.Branches, o.Sizes = append(o.Branches, s.describe(b.Ref)), append(o.Sizes, b.Size)
		size += o.Branches[i].Record.SizeWithOrigin()
	}
	if groupBy == filter.Owner {
		o.Groups = forest.LargestCounts(s.countByOwner(found.Singles), maxTokenGroups)
	} else {
		o.Groups = forest.LargestCounts(s.View.CountByPath(found.Singles), maxTokenGroups)
	}
	return o, nil
}

// countByOwner counts the tokens of merged entities for the entity that has absorbed them.
func (s *Search) countByOwner(tokens []forest.Ref) map[string]uint64 {
	counts := s.View.CountByEntity(tokens)
	for e := range s.owners().Entities {
		for merged := range e.Merged.All {
			if n := counts[merged.String()]; n > 0 {
				counts[e.ID.String()] += n
				delete(counts, merged.String())
			}
		}
	}
	return counts
}

// TextSearch prepares the search for a text, which may be nil. It reads the names of all entities.
func (s *Search) TextSearch(text *filter.Text) *forest.TextSearch {
	if text == nil {
		return nil
	}
	inName := map[identity.ID]filter.WordSet{}
	for e := range s.owners().Entities {
		if words := text.In(e.Name); words != 0 {
			inName[e.ID] = words
			for merged := range e.Merged.All {
				inName[merged] = words
			}
		}
	}
	return &forest.TextSearch{Text: text, InOwner: func(entity string) filter.WordSet {
		id, _ := identity.ParseID(entity) // no entity has the zero ID
		return inName[id]
	}}
}
