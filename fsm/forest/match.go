package forest

import (
	"hash/fnv"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// Environment holds the inputs of a filter that are not stored with the tokens.
type Environment struct {
	Now          token.Instant
	TrackedSince token.Instant    // see filter.IdleSince
	Locks        []*filter.Filter // of the locks that are in force
}

// withoutLocks returns the environment in which the filter of a lock is evaluated.
func (e Environment) withoutLocks() Environment {
	e.Locks = nil
	return e
}

// Matches reports whether the token, dead or alive, matches the filter. It does not allocate.
func (t Token) Matches(f *filter.Filter, env Environment) bool {
	return f.Holds(func(c *filter.Condition) bool { return t.satisfies(c, env) })
}

func (t Token) satisfies(c *filter.Condition, env Environment) bool {
	f := t.forest
	switch n, d := f.nodes.get(t.ref), f.nodes.detail(t.ref); c.Field {
	case filter.Accessor:
		return n.matchesAccessor(c, d, f.properties.at(n.properties))
	case filter.Path:
		return c.MatchText(f.paths.at(n.path).name)
	case filter.Orphan:
		return f.Parent(t.ref) == 0
	case filter.Parent, filter.Ancestor:
		want, r := f.FindAccessor(token.Accessor(c.Value)), f.Parent(t.ref)
		for c.Field == filter.Ancestor && want != 0 && r != 0 && r != want {
			r = f.Parent(r)
		}
		return want != 0 && r == want
	case filter.Created:
		return c.Range(env.Now).Contains(int64(d.terms.created))
	case filter.Expires:
		return c.Range(env.Now).Contains(filter.Expiry(n.deadline))
	case filter.NumUses:
		return c.Range(env.Now).Contains(int64(d.usesLeft))
	case filter.LastUsed:
		if c.Operator == filter.IsEmpty {
			return t.LastUsed() == 0
		}
		return c.Range(env.Now).Contains(filter.IdleSince(t.LastUsed(), d.terms.created, env.TrackedSince, env.Now))
	case filter.Locked:
		return slices.ContainsFunc(env.Locks, func(lock *filter.Filter) bool { return t.Matches(lock, env.withoutLocks()) })
	default:
		return f.properties.at(n.properties).satisfies(c, c.MatchText)
	}
}

// matchesAccessor tests the accessor of a node with the properties p. It avoids MatchText for short
// accessors, whose conversion to a string would allocate.
func (n *node) matchesAccessor(c *filter.Condition, d *detail, p *properties) bool {
	switch {
	case n.accessLen == longAccessor:
		return c.MatchText(p.longAccessor())
	case c.Operator == filter.Contains:
		return strings.Contains(string(d.accessor[:n.accessLen]), c.Value)
	}
	return string(d.accessor[:n.accessLen]) == c.Value
}

// satisfies decodes the properties up to the field of c, and tests its texts with match.
func (p *properties) satisfies(c *filter.Condition, match func(string) bool) bool {
	switch c.Field {
	case filter.Renewable:
		return p.text[0] == 1
	case filter.Type:
		return match(token.Type(p.text[1]).String())
	case filter.Policies:
		return p.anyPolicy(match)
	case filter.MetaValue:
		return match(p.metaValue(c.Key))
	}
	d := p.afterPolicies()
	switch name, role := d.text(), d.text(); c.Field {
	case filter.DisplayName:
		return match(name)
	case filter.Role:
		return match(role)
	}
	for range d.uvarint() {
		if key, _ := d.text(), d.text(); c.Field == filter.MetaKeys && match(key) {
			return true
		}
	}
	for range d.uvarint() {
		if cidr := d.text(); c.Field == filter.BoundCIDRs && match(cidr) {
			return true
		}
	}
	if c.Field != filter.Entity {
		return false
	}
	for range 4 { // TTL, explicit max, period, uses
		d.uvarint()
	}
	if d.done() {
		return match("")
	}
	d.text() // mount
	return match(d.text())
}

// afterPolicies returns a decoder whose next text is the display name.
func (p *properties) afterPolicies() decoder {
	d := decoder{p.text, flagBytes}
	d.text()
	for range d.uvarint() {
		d.text()
	}
	return d
}

// bloomFilter summarizes the labels of a token: its policies, metadata and display name. A scan
// uses it to reject most properties without reading their encoding.
type bloomFilter uint32

// mayContain is false only if one of the labels in want is certainly missing.
func (b bloomFilter) mayContain(want bloomFilter) bool { return b&want == want }

// labelBits returns the three bits of one label. The policy "default" has none: almost every token
// has it, so its bits would only make false positives more likely.
func labelBits(text string) bloomFilter {
	if text == "default" {
		return 0
	}
	hash := fnv.New64a()
	hash.Write([]byte(text))
	// FNV alone gives correlated bits to labels that differ only in their last byte.
	const goldenRatio = 0x9e3779b97f4a7c15
	h := hash.Sum64() * goldenRatio
	h = (h ^ h>>32) * goldenRatio
	return 1<<(h>>59) | 1<<(h>>54%32) | 1<<(h>>49%32)
}

func labelsOf(rec *token.Record) bloomFilter {
	labels := labelBits(rec.DisplayName)
	for _, name := range rec.Policies {
		labels |= labelBits(name)
	}
	for _, value := range rec.Meta { // order: a union
		labels |= labelBits(value)
	}
	return labels
}

// requiredLabel returns the bits of the label that a token needs to satisfy c, or 0 if c needs
// none. The empty text is no label, because it also equals missing metadata.
func requiredLabel(c *filter.Condition) bloomFilter {
	isLabel := c.Field == filter.Policies || c.Field == filter.MetaValue || c.Field == filter.DisplayName
	if !isLabel || c.Operator != filter.Equal || c.Value == "" {
		return 0
	}
	return labelBits(c.Value)
}
