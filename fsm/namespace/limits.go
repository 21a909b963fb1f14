package namespace

import (
	"cmp"
	"strings"
)

// Limits bound a namespace together with all below it. The CBOR keys are on disk: never reuse one.
type Limits struct {
	Memory int64 `cbor:"1,keyasint,omitempty"` // bytes
	Mounts int64 `cbor:"2,keyasint,omitempty"`
	Tokens int64 `cbor:"3,keyasint,omitempty"`
	Rate   int64 `cbor:"4,keyasint,omitempty"` // requests per second at each node
}

// Bounds of the values of Limits.
const (
	MinMemory = 1 << 20
	MaxLimit  = 1 << 50
)

// The limits of a team that has none configured. Each table that refuses entries when it is full has room
// for four times as much or more. A change needs a new cluster version.
const (
	defaultMemory      = 64 << 20
	defaultBudgetShare = 8 // as a divisor
	defaultMounts      = 1024
	defaultTokens      = 100_000

	// DefaultRate is a team's number of requests per second at each node.
	DefaultRate = 1000
)

// Valid reports whether each value is 0, which means that it is not configured, or within its bounds.
func (l Limits) Valid() bool {
	return (l.Memory == 0 || l.Memory >= MinMemory) && min(l.Mounts, l.Tokens, l.Rate) >= 0 &&
		max(l.Memory, l.Mounts, l.Tokens, l.Rate) <= MaxLimit
}

// OwnLimits returns the limits that apply at n itself. budget is that of the cluster's memory, or 0. Only a
// team has defaults. Further down, 0 leaves a resource to the limits of the ancestors.
func (n *Namespace) OwnLimits(budget int64) Limits {
	if n.Parent != Root {
		return n.Limits
	}
	memory := int64(defaultMemory)
	if budget > 0 {
		memory = min(memory, budget/defaultBudgetShare)
	}
	return Limits{
		Memory: cmp.Or(n.Limits.Memory, memory), Mounts: cmp.Or(n.Limits.Mounts, defaultMounts),
		Tokens: cmp.Or(n.Limits.Tokens, defaultTokens), Rate: cmp.Or(n.Limits.Rate, DefaultRate),
	}
}

// LimitsOver returns the tightest limits of n and its ancestors.
func (t Table) LimitsOver(n *Namespace, budget int64) (l Limits) {
	tighter := func(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }
	for ; n != nil && n.ID != Root; n = t.Get(n.Parent) {
		own := n.OwnLimits(budget)
		l = Limits{
			tighter(l.Memory, own.Memory), tighter(l.Mounts, own.Mounts), tighter(l.Tokens, own.Tokens),
			tighter(l.Rate, own.Rate),
		}
	}
	return l
}

// TeamOf returns the team of a namespace: the child of the root namespace that contains it. The result is
// "" for the root namespace, and for one that does not exist.
func (t Table) TeamOf(id ID) ID {
	n := t.Get(id)
	switch {
	case n == nil || id == Root:
		return ""
	case n.Parent == Root:
		return n.ID
	}
	name, _, _ := strings.Cut(n.Path, "/")
	return t.Child(Root, name).ID
}

// Reserves holds the usage from which a namespace at a limit counts its reserves, and 0 below that limit.
// The CBOR keys are on disk: never reuse one.
type Reserves struct {
	Memory int64 `cbor:"1,keyasint,omitempty"`
	Tokens int64 `cbor:"2,keyasint,omitempty"`
}
