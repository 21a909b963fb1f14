package forest

import (
	"iter"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// LiveView reads the tokens of a Frozen that are alive at one time. It caches its results, so that
// the amortised cost per token does not depend on the depth. It is not safe for concurrent use.
type LiveView struct {
	*Frozen
	now      token.Instant
	alive    resultCache
	children counters             // live children of each token; nil before the first scan
	lineages []*[pageSize]lineage // see lineageBelow
	confined refSet               // nil unless Confine was called
}

// LiveView returns a view of the tokens that are alive at now.
func (z *Frozen) LiveView(now token.Instant) *LiveView {
	return &LiveView{Frozen: z, now: now, alive: newResultCache(len(z.nodes.pages))}
}

// LiveView returns a view of f without freezing it. The view is valid until f changes.
func (f *Forest) LiveView(now token.Instant) *LiveView { return new(f.unfrozen()).LiveView(now) }

// unfrozen returns a Frozen that is valid until f changes.
func (f *Forest) unfrozen() Frozen {
	z := Frozen{first: f.queue.first, prefixRevocations: f.paths.revocations, revoked: f.revoked, origins: f.origins.view()}
	z.nodes.pages = f.nodes.pages
	z.nodes.details.pages = f.nodes.details.pages
	z.properties.pages = f.properties.pages
	z.paths.pages = f.paths.pages
	z.lastUses.pages = f.lastUses.pages
	z.ttlOffsets.pages = f.ttlOffsets.pages
	return z
}

// Alive is Forest.Alive for a token of the frozen copy.
func (c *LiveView) Alive(r Ref) bool {
	top := r // becomes the first ancestor that is cached, dead itself, or the root
	for !c.alive.known.has(top) && c.aliveItself(top) && c.Parent(top) != 0 {
		top = c.Parent(top)
	}
	alive := c.aliveItself(top)
	if c.alive.known.has(top) {
		alive = c.alive.holds.has(top)
	}
	for ; ; r = c.Parent(r) {
		c.alive.set(r, alive)
		if r == top {
			return alive
		}
	}
}

// aliveItself reports whether the token is alive, ignoring its ancestors.
func (c *LiveView) aliveItself(r Ref) bool {
	n := c.nodes.at(uint32(r))
	if n.state != Active || n.expired(c.now) {
		return false
	}
	return !c.revoked.has(r) && !c.isDead(c.paths.at(n.path))
}

// isDead reports whether a path was revoked: it is marked, or a pending revocation covers it.
func (z *Frozen) isDead(p *path) bool {
	return p.dead ||
		(len(z.prefixRevocations) > 0 && anyCovers(z.prefixRevocations, p.name, z.nodes.at(uint32(p.first)).seq))
}

// Parent returns the parent of r, 0 for an orphan.
func (c *LiveView) Parent(r Ref) Ref {
	p := c.nodes.at(uint32(r)).parent
	if p != 0 && c.nodes.at(uint32(p)).state == Orphaning {
		return 0
	}
	return p
}

// Tokens yields the tokens that are alive, in the order of memory, which differs between replicas.
func (c *LiveView) Tokens(yield func(Ref) bool) {
	for p, page := range c.nodes.pages {
		if page == nil {
			continue
		}
		for i := range page {
			if r := Ref(p*pageSize + i); page[i].state != 0 && c.Alive(r) && !yield(r) {
				return
			}
		}
	}
}

// Paths yields the source paths that start with prefix, in any order, each with its live tokens,
// newest first.
func (c *LiveView) Paths(prefix string) iter.Seq2[string, iter.Seq[Ref]] {
	return func(yield func(string, iter.Seq[Ref]) bool) {
		for _, page := range c.paths.pages {
			if page == nil {
				continue
			}
			for i := range page {
				p := &page[i]
				if p.tokens == 0 || c.isDead(p) || !strings.HasPrefix(p.name, prefix) {
					continue
				}
				if !yield(p.name, c.liveTokensFrom(p.first)) {
					return
				}
			}
		}
	}
}

// liveTokensFrom yields the live tokens of one source path, starting at r.
func (c *LiveView) liveTokensFrom(r Ref) iter.Seq[Ref] {
	return func(yield func(Ref) bool) {
		for ; r != 0; r = c.detail(r).source.older {
			if c.Alive(r) && !yield(r) {
				return
			}
		}
	}
}

func (z *Frozen) detail(r Ref) *detail { return z.nodes.details.at(uint32(r)) }

// Hash returns the token's hash.
func (z *Frozen) Hash(r Ref) token.Hash { return z.detail(r).hash }

// Deadline returns the token's own deadline, 0 if it has none.
func (z *Frozen) Deadline(r Ref) token.Instant {
	return z.nodes.at(uint32(r)).deadline
}

// WriteAccessor appends the token's accessor to b.
func (z *Frozen) WriteAccessor(b *strings.Builder, r Ref) {
	n := z.nodes.at(uint32(r))
	if n.accessLen == longAccessor {
		b.WriteString(z.properties.at(n.properties).longAccessor())
		return
	}
	b.Write(z.detail(r).accessor[:n.accessLen])
}

// Accessor returns the token's accessor.
func (z *Frozen) Accessor(r Ref) token.Accessor {
	var b strings.Builder
	z.WriteAccessor(&b, r)
	return token.Accessor(b.String())
}

// Record is Forest.Record for a token of the frozen copy.
func (z *Frozen) Record(r Ref) token.Record {
	rows := rowBuilder{Frozen: z}
	return rows.row(uint32(r)).Record
}

// Counts holds numbers of live tokens for monitoring.
type Counts struct {
	ByPolicy, ByRole map[string]int
	ByPath           map[string]int // without the user name at the end of a login path
	Idle, Expiring   int
}

// Count counts the live tokens. A token is idle if it was not used for idleFor, and expiring if it
// ends no later than within from now. Count decodes each set of properties and each path once.
func (c *LiveView) Count(trackedSince token.Instant, idleFor, within time.Duration) Counts {
	sum := Counts{ByPolicy: map[string]int{}, ByRole: map[string]int{}, ByPath: map[string]int{}}
	byProperties := make([]int32, len(c.properties.pages)*pageSize)
	byPath := make([]int32, len(c.paths.pages)*pageSize)
	for r := range c.Tokens {
		n := c.nodes.at(uint32(r))
		byProperties[n.properties]++
		byPath[n.path]++
		idleSince := filter.IdleSince(c.LastUsed(r), c.detail(r).terms.created, trackedSince, c.now)
		if idleSince < int64(c.now.Add(-idleFor)) {
			sum.Idle++
		}
		if end := c.end(n); end != 0 && end <= c.now.Add(within) {
			sum.Expiring++
		}
	}
	for i, n := range byProperties {
		if n > 0 {
			sum.addProperties(c.properties.at(uint32(i)), int(n))
		}
	}
	for i, n := range byPath {
		if n > 0 {
			sum.ByPath[withoutUser(c.paths.at(uint32(i)).name)] += int(n)
		}
	}
	return sum
}

func (s *Counts) addProperties(p *properties, tokens int) {
	p.anyPolicy(func(name string) bool {
		s.ByPolicy[name] += tokens
		return false
	})
	d := p.afterPolicies()
	d.text() // display name
	if role := d.text(); role != "" {
		s.ByRole[role] += tokens
	}
}

func withoutUser(path string) string {
	if i := strings.LastIndex(path, "/login/"); i >= 0 {
		return path[:i+len("/login")]
	}
	return path
}

// Path returns the source path of a token.
func (c *LiveView) Path(r Ref) string { return c.paths.at(c.nodes.at(uint32(r)).path).name }
