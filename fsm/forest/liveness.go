package forest

import "github.com/tokengrove/grove/fsm/token"

// Liveness is Forest.Alive for many tokens, with a bound on the total work. It reads a shared
// ancestor once, and is valid until the forest changes.
type Liveness struct {
	forest *Forest
	now    token.Instant
	known  map[Ref]bool
	steps  int // the number of ancestors that may still be read
}

// NewLiveness returns a Liveness that reads at most steps ancestors in all.
func (f *Forest) NewLiveness(now token.Instant, steps int) *Liveness {
	return &Liveness{forest: f, now: now, known: map[Ref]bool{0: true}, steps: steps}
}

// Holds reports whether r is alive. When the steps are used up, it ignores the remaining ancestors,
// so a dead token may count as alive, but a live one never counts as dead.
func (l *Liveness) Holds(r Ref) bool {
	top := r
	alive, known := l.known[top]
	for !known {
		alive = l.forest.aliveItself(top, l.now)
		if !alive || l.steps <= 0 {
			break
		}
		l.steps--
		top = l.forest.Parent(top)
		alive, known = l.known[top]
	}
	for below := r; below != top; below = l.forest.Parent(below) {
		l.known[below] = alive
	}
	return r != 0 && alive
}

// aliveItself reports whether r is alive, ignoring its ancestors.
func (f *Forest) aliveItself(r Ref, now token.Instant) bool {
	n := f.nodes.get(r)
	if n.state != Active || n.expired(now) {
		return false
	}
	return !f.paths.isDead(n.path) && !f.revoked.has(r)
}
