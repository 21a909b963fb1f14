package forest

import "github.com/tokengrove/grove/fsm/filter"

// TextSearch selects the tokens that have all words of a text: in their names, role, values of
// metadata, key hint or owner's name, or at the start of their accessor.
type TextSearch struct {
	Text *filter.Text
	// InOwner returns the words in the name of the entity with that ID.
	InOwner func(entity string) filter.WordSet
}

// compile returns a test that reads each set of properties once.
func (s *TextSearch) compile(v *LiveView) blockTest {
	pages := len(v.properties.pages)
	read, found, all := newRefSet(pages), make([]filter.WordSet, pages*pageSize), s.Text.All()
	return func(b block, open uint64) uint64 {
		return b.where(open, func(r Ref, n *node) bool {
			if !read.has(Ref(n.properties)) {
				read.add(Ref(n.properties))
				found[n.properties] = s.wordsIn(v.properties.at(n.properties))
			}
			words := found[n.properties]
			if words != all && n.accessLen != longAccessor {
				words |= s.Text.Starting(v.detail(r).accessor[:n.accessLen])
			}
			return words == all
		})
	}
}

func (s *TextSearch) wordsIn(p *properties) filter.WordSet {
	d := p.afterPolicies()
	name, role := d.text(), d.text()
	words := s.Text.In(name) | s.Text.In(role) | s.Text.Starting([]byte(p.longAccessor()))
	for pairs := d.uvarint(); pairs > 0; pairs-- {
		d.text() // key
		words |= s.Text.In(d.text())
	}
	if p.text[0]&flagHint != 0 {
		d = p.afterInherited()
		words |= s.Text.InKeyHint(d.text())
	}
	if p.text[0]&flagFullName != 0 {
		d = p.afterHint()
		words |= s.Text.In(d.text())
	}
	if entity := p.decodeLogin().Entity; entity != "" {
		words |= s.InOwner(entity)
	}
	return words
}
