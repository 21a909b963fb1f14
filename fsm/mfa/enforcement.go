package mfa

import (
	"slices"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of enforcements.
const (
	// MaxEnforcements is that of the root namespace. Each login evaluates them all.
	MaxEnforcements = 4096
	// MaxTargets is the length limit of each list of an enforcement.
	MaxTargets = 1 << 16
)

// Bounds holds the values of MaxEnforcements and MaxTargets at a cluster version.
type Bounds struct{ Enforcements, Targets int }

// PresentBounds returns the bounds from cluster version 10 on.
func PresentBounds() Bounds { return Bounds{Enforcements: MaxEnforcements, Targets: MaxTargets} }

// EarlierBounds returns the bounds below cluster version 10.
func EarlierBounds() Bounds { return Bounds{Enforcements: 256, Targets: 1024} }

// Enforcement requires a passcode of any one of its methods from the logins that one of its other
// lists selects. All lists are sorted and have no duplicates.
type Enforcement struct {
	ID             string   `cbor:"1,keyasint"`
	Name           string   `cbor:"2,keyasint"`
	Methods        []string `cbor:"3,keyasint"`
	MountAccessors []string `cbor:"4,keyasint,omitempty"`
	MountTypes     []string `cbor:"5,keyasint,omitempty"`
	Groups         []string `cbor:"6,keyasint,omitempty"`
	Entities       []string `cbor:"7,keyasint,omitempty"`
	Version        uint64   `cbor:"8,keyasint,omitempty"` // counts the writes
}

// Login holds the properties of a login by which enforcements select it.
type Login struct {
	MountAccessor, MountType string
	Entities                 []string // its entity, and those that were merged into it
	Groups                   []string // direct and inherited
}

// Selects reports whether the enforcement applies to a login.
func (e *Enforcement) Selects(l *Login) bool {
	return contains(e.MountAccessors, l.MountAccessor) || contains(e.MountTypes, l.MountType) ||
		containsAny(e.Entities, l.Entities) || containsAny(e.Groups, l.Groups)
}

// MaySelect reports whether the enforcement can apply to any login at a mount.
func (e *Enforcement) MaySelect(mountAccessor, mountType string) bool {
	return len(e.Groups)+len(e.Entities) > 0 || contains(e.MountAccessors, mountAccessor) ||
		contains(e.MountTypes, mountType)
}

// SatisfiedBy reports whether a passcode of one of the methods satisfies the enforcement.
func (e *Enforcement) SatisfiedBy(methods token.Texts) bool {
	for id := range methods.All {
		if contains(e.Methods, id) {
			return true
		}
	}
	return false
}

// Check returns a refusal if the enforcement is invalid.
func (e *Enforcement) Check() error { return e.check(PresentBounds()) }

func (e *Enforcement) check(b Bounds) error {
	switch {
	case !validID(e.ID) || !validName(namespace.NameOf(e.Name)):
		return refusal.New(refusal.MFAName, "name", maxName)
	case len(e.Methods) == 0:
		return refusal.New(refusal.MFAEnforcementWithoutMethod)
	case len(e.MountAccessors)+len(e.MountTypes)+len(e.Groups)+len(e.Entities) == 0:
		return refusal.New(refusal.MFAEnforcementWithoutTarget)
	}
	for _, list := range e.lists() {
		if len(list) > b.Targets || !slices.Equal(list, SortedSet(list)) ||
			slices.ContainsFunc(list, func(s string) bool { return !validName(s) }) {
			return refusal.New(refusal.MFAEnforcementList, b.Targets, maxName)
		}
	}
	return nil
}

// Footprint returns the estimated memory of the enforcement.
func (e Enforcement) Footprint() int {
	return footprint.TreeEntry + 160 + footprint.Texts(e.ID, e.Name) + footprint.Lists(e.lists()...)
}

func (e *Enforcement) lists() [][]string {
	return [][]string{e.Methods, e.MountAccessors, e.MountTypes, e.Groups, e.Entities}
}

// SortedSet returns a list in the form that an Enforcement requires.
func SortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func contains(sorted []string, s string) bool {
	_, found := slices.BinarySearch(sorted, s)
	return found
}

func containsAny(sorted, list []string) bool {
	return len(sorted) > 0 && slices.ContainsFunc(list, func(s string) bool { return contains(sorted, s) })
}
