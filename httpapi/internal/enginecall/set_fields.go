package enginecall

import (
	"path"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// SetFields returns the fsm.Transact.Sets of a request: the fields that it sends, and those that it resets by
// omitting them. The variables of the path only name the object.
func SetFields(p *engine.Path, op engine.Operation, sent engine.Values) (names []string) {
	if last := path.Base(p.Pattern); op == engine.Delete && !strings.Contains(last, "{") {
		return []string{strings.ReplaceAll(last, "-", "_")} // such a path resets one setting of an object
	} else if op != engine.Write {
		return nil
	}
	for name, value := range sent { // order: sorted below
		if value != "" && !strings.Contains(p.Pattern, "{"+name+"}") && !strings.Contains(p.Pattern, "{"+name+"...}") {
			names = append(names, name)
		}
	}
	if s := p.Schema; s != nil {
		for _, g := range s.GroupsOf(sent.Text(s.Selector)) {
			for _, f := range g.Fields {
				// An empty secret usually keeps the stored one.
				if s.Replaces || f.Resets || sent.Has(f.Name) && (!f.Secret || f.Removable) {
					names = append(names, f.Name)
				}
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
