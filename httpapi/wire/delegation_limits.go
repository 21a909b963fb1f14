package wire

import (
	"slices"

	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// Limits describes what restricts a token beyond its policies.
type Limits struct {
	// Addresses reports that the token passes its bound_cidrs to every token that it makes.
	Addresses bool `json:"addresses,omitempty"`
	// Ancestors holds the rights of the creators that a request must also have, oldest first.
	Ancestors []Ancestor `json:"ancestors,omitempty"`
	// MaxDepth is the number of generations that may follow the token.
	MaxDepth *int `json:"max_depth,omitempty"`
	// Rules holds the inline rules, oldest first. Each entry must allow a request.
	Rules []InlineRules `json:"rules,omitempty"`
}

// HasRules reports whether inline rules narrow the token. l may be nil.
func (l *Limits) HasRules() bool { return l != nil && len(l.Rules) > 0 }

// PolicyLabels returns the names of a token's policies for people. If inline rules narrow the token,
// the policy root says so, because its name alone promises every right. l may be nil.
func (l *Limits) PolicyLabels(names []string) []string {
	labels := slices.Clone(names)
	if i := slices.Index(labels, policy.Root); i >= 0 && l.HasRules() {
		labels[i] = NarrowedRoot
	}
	return labels
}

// NarrowedRoot is the label of the policy root in a token with inline rules. It has no space, so that
// it stays one column of a table.
const NarrowedRoot = "root(narrowed)"

// DescribeHeader, with the value "limits", asks a creation for NewTokenLimits as its data. With
// "survivors", it asks the revocation of a token to say what it leaves alive.
const DescribeHeader = "X-Grove-Describe"

// RunHeader carries a random text that only one `grove run` knows. If the creation of a token has the
// header, only a renewal with the same text extends that token.
const RunHeader = "X-Grove-Run"

// NewTokenLimits holds the fields of a lookup that restrict a token beyond its policies and its TTL.
type NewTokenLimits struct {
	Constraints
	BoundCIDRs []string `json:"bound_cidrs,omitempty"`
	Budget     *Budget  `json:"budget,omitempty"`
	Limits     *Limits  `json:"limits,omitempty"`
	NumUses    uint32   `json:"num_uses,omitempty"`
}

// Ancestor describes a token.Ceiling. EntityID is "" if it is that of the token.
type Ancestor struct {
	EntityID string   `json:"entity_id,omitempty"`
	Policies []string `json:"policies"`
}

// InlineRules describes a token.RuleSet.
type InlineRules struct {
	Allow []string `json:"allow,omitempty"`
	Deny  []string `json:"deny,omitempty"`
}

// NewLimits describes the limits of a token, and returns nil if none takes effect. Its ceilings
// appear only if the cluster enforces them.
func NewLimits(packed token.PackedLimits, enforced bool) *Limits {
	if packed == "" || !enforced && !packed.Narrowed() {
		return nil
	}
	l := packed.Unpack()
	shown := &Limits{Addresses: l.Addresses}
	if l.Generations > 0 {
		shown.MaxDepth = new(l.Generations - 1)
	}
	for _, set := range l.Rules {
		shown.Rules = append(shown.Rules, InlineRules(set))
	}
	for i := 0; enforced && i < len(l.Ceilings); i++ {
		a := Ancestor{Policies: OrEmpty(l.Ceilings[i].Policies)}
		if l.Ceilings[i].OfCreator {
			a.EntityID = l.Creator
		}
		shown.Ancestors = append(shown.Ancestors, a)
	}
	return shown
}

// limits writes l without reflection. It must follow the tags of Limits.
func (w *jsonWriter) limits(l *Limits) {
	w.begin('{')
	if l.Addresses {
		w.name("addresses")
		w.bool(true)
	}
	writeObjects(w, "ancestors", l.Ancestors, func(a *Ancestor) {
		if a.EntityID != "" {
			w.name("entity_id")
			w.text(a.EntityID)
		}
		w.name("policies")
		w.texts(a.Policies)
	})
	if l.MaxDepth != nil {
		w.name("max_depth")
		w.int(int64(*l.MaxDepth))
	}
	writeObjects(w, "rules", l.Rules, func(r *InlineRules) {
		if len(r.Allow) > 0 {
			w.name("allow")
			w.texts(r.Allow)
		}
		if len(r.Deny) > 0 {
			w.name("deny")
			w.texts(r.Deny)
		}
	})
	w.end('}')
}

// writeObjects writes a member with a list of objects, unless the list is empty.
func writeObjects[T any](w *jsonWriter, name string, list []T, members func(*T)) {
	if len(list) == 0 {
		return
	}
	w.name(name)
	w.begin('[')
	for i := range list {
		if i > 0 {
			w.b = append(w.b, ',')
		}
		w.begin('{')
		members(&list[i])
		w.end('}')
	}
	w.end(']')
}
