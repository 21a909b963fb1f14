package filter

import (
	"slices"

	"github.com/tokengrove/grove/fsm/namespace"
)

// An entity has tokens in its own namespace, and can make more in those below. In `namespace == "red" and
// owner == "amy"`, the path therefore tells where the entity is, and not where its tokens are. Otherwise a holder
// could escape a lock through a child namespace. NamespaceID always tests the token, because Confine relies on it.

// assignHomes gives the names of owners and groups in e the conditions on paths that "and" joins to them.
func (e *expression) assignHomes() {
	if e == nil || e.condition != nil {
		return
	}
	terms := []*expression{e.left, e.right}
	if !e.isOr {
		terms = append(e.left.terms(), e.right.terms()...)
		homes := slices.DeleteFunc(slices.Clone(terms), func(term *expression) bool { return !term.readsOnlyPaths() })
		e.visit(func(c *Condition) {
			if c.NamesLocalOwner() {
				c.homes = new(append(c.homeTerms(), homes...))
			}
		})
		if slices.ContainsFunc(terms, (*expression).requiresNamedOwner) {
			for _, home := range homes {
				home.visit(func(c *Condition) { c.testsOwner, c.neutral = true, !home.negates(c, false) })
			}
		}
	}
	for _, term := range terms {
		term.assignHomes()
	}
}

// terms returns the operands of a chain of "and".
func (e *expression) terms() []*expression {
	if e.condition != nil || e.negated || e.isOr {
		return []*expression{e}
	}
	return append(e.left.terms(), e.right.terms()...)
}

func (e *expression) readsOnlyPaths() bool {
	return e.all(func(c *Condition) bool { return c.Field == Namespace || c.Field == Within })
}

// requiresNamedOwner reports whether e selects tokens only by the names of their owners and groups.
func (e *expression) requiresNamedOwner() bool {
	return e.all(func(c *Condition) bool { return c.NamesLocalOwner() && !e.negates(c, false) })
}

func (e *expression) all(test func(*Condition) bool) bool {
	holds := true
	e.visit(func(c *Condition) { holds = holds && test(c) })
	return holds
}

// isHome reports whether a namespace with that path may hold the entity or group that the condition names.
func (c *Condition) isHome(path string) bool {
	return !slices.ContainsFunc(c.homeTerms(), func(home *expression) bool {
		return home.evaluate(1, func(c *Condition, _ uint64) uint64 {
			if c.matchNamespacePath(path) {
				return 1
			}
			return 0
		}) == 0
	})
}

// anyOwnerKey reports whether test accepts one of the keys or IDs that the value stands for in a token with that
// source path.
func (c *Condition) anyOwnerKey(namespaces namespace.Table, sourcePath string, test func(string) bool) bool {
	switch {
	case !c.NamesLocalOwner():
		return test(c.Value)
	case len(c.homeTerms()) == 0:
		return test(namespace.Of(sourcePath).Key(c.Value))
	}
	for n := namespaces.Row(namespace.Of(sourcePath)); n != nil; n = namespaces.Row(n.Parent) {
		if c.isHome(n.Path) && test(n.ID.Key(c.Value)) {
			return true
		}
	}
	return c.isHome("") && test(c.Value)
}

func (c *Condition) homeTerms() []*expression {
	if c.homes == nil {
		return nil
	}
	return *c.homes
}
