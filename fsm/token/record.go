package token

import (
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
)

// Record holds all fields of a token. Most never change after the creation. Uses and renewals
// change UsesLeft, Deadline, Renewed and LeaseTTL, and revoke-orphan changes Parent, Settled and
// Inherited. A few other commands, such as the rotation of a key, change Hint, Limits, Meta, Budget
// or a part of Login.
//
// A Record is a value: a reader's copy shares no mutable memory with the state. The CBOR keys are
// on disk and on the wire: never renumber or reuse one.
type Record struct {
	Hash        Hash              `cbor:"1,keyasint"`
	Accessor    Accessor          `cbor:"2,keyasint"`
	Parent      Hash              `cbor:"3,keyasint,omitzero"` // zero: no parent
	Type        Type              `cbor:"4,keyasint"`
	DisplayName string            `cbor:"5,keyasint,omitempty"`
	Meta        map[string]string `cbor:"6,keyasint,omitempty"`
	Policies    []string          `cbor:"7,keyasint,omitempty"` // sorted, no duplicates
	Path        string            `cbor:"8,keyasint,omitempty"` // key of the source, e.g. auth/token/create
	Role        string            `cbor:"9,keyasint,omitempty"` // token role, "" if none
	BoundCIDRs  []string          `cbor:"10,keyasint,omitempty"`
	Created     Instant           `cbor:"11,keyasint"`
	TTL         time.Duration     `cbor:"12,keyasint,omitempty"` // initial; 0: non-expiring root
	ExplicitMax time.Duration     `cbor:"13,keyasint,omitempty"`
	Period      time.Duration     `cbor:"14,keyasint,omitempty"`
	NumUses     uint32            `cbor:"15,keyasint,omitempty"` // as created; 0: unlimited
	Renewable   bool              `cbor:"16,keyasint,omitempty"`
	UsesLeft    uint32            `cbor:"17,keyasint,omitempty"`
	Deadline    Instant           `cbor:"18,keyasint,omitempty"` // 0: never
	Renewed     Instant           `cbor:"19,keyasint,omitempty"` // last renewal, 0: never
	LeaseTTL    time.Duration     `cbor:"20,keyasint,omitempty"` // last granted; default increment
	Login       Login             `cbor:"21,keyasint,omitzero"`  // zero without an entity
	// Settled marks a child whose Inherited is complete, even if it is nil.
	Settled   bool       `cbor:"22,keyasint,omitempty"`
	Inherited *Inherited `cbor:"23,keyasint,omitempty"`
	// Limits restrict the token beyond its policies. Older tokens get their ceilings when the
	// switch "delegation" is turned on.
	Limits PackedLimits `cbor:"28,keyasint,omitempty"`

	Budget BudgetID `cbor:"30,keyasint,omitempty"` // the nearest one
	// Hint is set for a key with a prefix. A rotation replaces it, and leaves Hash as it is.
	Hint Hint `cbor:"32,keyasint,omitempty"`
	// TrackUsage makes the nodes count the token's requests by day.
	TrackUsage bool `cbor:"34,keyasint,omitempty"`
	// FullName is set if DisplayName, which has only ASCII characters, has lost letters of the chosen
	// name. It is only shown to people.
	FullName string `cbor:"50,keyasint,omitempty"`
	// Constraints hold the binding, the audience, the actors and the scope.
	Constraints PackedConstraints `cbor:"57,keyasint,omitempty"`
}

// Orphan reports whether the token has no parent.
func (r *Record) Orphan() bool { return r.Parent.IsZero() }

// UseLimited reports whether the token was created with a number of uses. That is unrelated to Limits.
func (r *Record) UseLimited() bool { return r.NumUses > 0 }

// Limited is the former name of UseLimited.
//
// Deprecated: Use UseLimited.
func (r *Record) Limited() bool { return r.UseLimited() }

// Expired reports whether the token's own deadline has passed at now.
func (r *Record) Expired(now Instant) bool { return r.Deadline != 0 && r.Deadline <= now }

// Size returns the total length of the token's texts, without Login.Origin. The forest stores an
// origin apart, and the bounds of a token do not count it.
func (r *Record) Size() int {
	n := len(r.Accessor) + len(r.DisplayName) + len(r.Path) + len(r.Role) + len(r.Login.Mount) + len(r.Login.Entity) +
		len(r.Login.Data) + len(r.Login.Creators)
	n += len(r.Hint) + len(r.Login.Proof) + len(r.Login.Issuers) + len(r.Login.Account)
	for _, p := range r.Policies {
		n += len(p)
	}
	for k, v := range r.Meta { // order: a sum
		n += len(k) + len(v)
	}
	n += len(r.Limits) + len(r.FullName) + len(r.Constraints)
	for _, c := range r.BoundCIDRs {
		n += len(c)
	}
	return n + r.Inherited.Size()
}

// SizeWithOrigin is Size for a copy of the token that keeps its Login.Origin.
func (r *Record) SizeWithOrigin() int { return r.Size() + len(r.Login.Origin) }

// HasPolicy reports whether name is one of the token's policies.
func (r *Record) HasPolicy(name string) bool {
	for _, p := range r.Policies {
		if p == name {
			return true
		}
	}
	return false
}

// Namespace returns the namespace of the token. Its policies and its role are names of that namespace.
func (r *Record) Namespace() namespace.ID { return namespace.Of(r.Path) }
