package namespace

import (
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Bounds of each list of an Allowance.
const (
	MaxAllowed     = 64
	MaxAllowedText = 160 // bytes of one entry
)

// Allowance lists what the root namespace permits to the engines of another one, and of all below that. The
// CBOR keys are on disk: never reuse one.
type Allowance struct {
	// Addresses are the guarded ranges that they may call, such as "127.0.0.0/8" or "[::1]:5432".
	Addresses []string `cbor:"1,keyasint,omitempty"`
	// Plugins are the registrations that they may run in any version, such as "secret/aws".
	Plugins []string `cbor:"2,keyasint,omitempty"`
}

// IsZero reports whether a allows nothing.
func (a Allowance) IsZero() bool { return len(a.Addresses)+len(a.Plugins) == 0 }

// Equal reports whether both have the same entries in the same order.
func (a Allowance) Equal(b Allowance) bool {
	return slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Plugins, b.Plugins)
}

// Valid reports whether a keeps the bounds.
func (a Allowance) Valid() bool {
	return max(len(a.Addresses), len(a.Plugins)) <= MaxAllowed && !slices.ContainsFunc(
		slices.Concat(a.Addresses, a.Plugins), func(s string) bool { return s == "" || len(s) > MaxAllowedText })
}

// Footprint returns the estimated memory of the entries.
func (a Allowance) Footprint() int {
	if a.IsZero() {
		return 0
	}
	return footprint.Lists(a.Addresses, a.Plugins)
}

// AllowanceOf returns the entries of a namespace and of its ancestors. For a deleted namespace it returns those
// that KeepAllowance has saved.
func (t Table) AllowanceOf(id ID) (all Allowance) {
	n := t.Get(id)
	if n == nil {
		return ordered.At(t.kept, string(id))
	}
	for ; n != nil && n.ID != Root; n = t.Get(n.Parent) {
		all.Addresses = append(all.Addresses, n.Allowance.Addresses...)
		all.Plugins = append(all.Plugins, n.Allowance.Plugins...)
	}
	return all
}

// KeepAllowance returns a Table that has a as the allowance of a deleted namespace. The revocation of its leases
// needs that, and may outlast its row and its ancestors. A zero Allowance removes the entry.
func (t Table) KeepAllowance(id ID, a Allowance) Table {
	if a.IsZero() {
		t.kept = ordered.Delete(t.kept, string(id))
	} else {
		t.kept = ordered.Put(t.kept, string(id), a, footprint.TreeEntry+a.Footprint())
	}
	return t
}

// KeptAllowances returns the entries of KeepAllowance in the form of rows, in the order of their IDs.
func (t Table) KeptAllowances() (rows []Namespace) {
	for id, a := range ordered.All(t.kept) {
		rows = append(rows, Namespace{ID: ID(id), Allowance: a, OnlyAllowance: true})
	}
	return rows
}
