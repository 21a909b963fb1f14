package forest

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/token"
)

func (p *properties) hasConstraints() bool { return p.text[1]&typeFlagConstraints != 0 }

func (p *properties) constraints() token.PackedConstraints {
	if !p.hasConstraints() {
		return ""
	}
	d := p.afterFullName()
	return token.PackedConstraints(d.text())
}

// Constraints returns the binding, the audience and the actors of the token. It does not allocate.
func (t Token) Constraints() token.PackedConstraints {
	return t.forest.properties.at(t.forest.nodes.get(t.ref).properties).constraints()
}

// checkConstraints verifies that all constraints are valid, and that each child keeps those of its parent.
func (f *Forest) checkConstraints() error {
	found := false
	for i := range allItems(&f.properties.arena) {
		c := f.properties.at(i).constraints()
		if err := c.Validate(); err != nil {
			return fmt.Errorf("%q: %w", c, err)
		}
		found = found || c != ""
	}
	if !found {
		return nil
	}
	for r := range f.Walk {
		parent := f.nodes.get(r).parent
		if parent != 0 && f.Token(r).Constraints().CheckWithin(f.Token(parent).Constraints()) != nil {
			return fmt.Errorf("token %s lacks the constraints of its parent", f.nodes.detail(r).hash)
		}
	}
	return nil
}
