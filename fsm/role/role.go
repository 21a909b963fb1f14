// Package role holds token roles: templates that `auth/token/create/<role>` applies.
package role

import (
	"time"

	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/token"
)

// Role is a named template for tokens. The CBOR keys are on disk: never reuse one.
type Role struct {
	Name                   string   `cbor:"1,keyasint"`
	AllowedPolicies        []string `cbor:"2,keyasint,omitempty"`
	DisallowedPolicies     []string `cbor:"3,keyasint,omitempty"`
	AllowedPoliciesGlob    []string `cbor:"4,keyasint,omitempty"`
	DisallowedPoliciesGlob []string `cbor:"5,keyasint,omitempty"`
	Orphan                 bool     `cbor:"6,keyasint,omitempty"`
	Renewable              bool     `cbor:"7,keyasint,omitempty"`
	PathSuffix             string   `cbor:"8,keyasint,omitempty"`
	AllowedEntityAliases   []string `cbor:"9,keyasint,omitempty"`
	// TokenType is default-service, default-batch, service or batch.
	TokenType            string        `cbor:"10,keyasint,omitempty"`
	TokenBoundCIDRs      []string      `cbor:"11,keyasint,omitempty"`
	TokenNumUses         uint32        `cbor:"12,keyasint,omitempty"`
	TokenPeriod          time.Duration `cbor:"13,keyasint,omitempty"`
	TokenExplicitMaxTTL  time.Duration `cbor:"14,keyasint,omitempty"`
	TokenNoDefaultPolicy bool          `cbor:"15,keyasint,omitempty"`
	// The deprecated parameters are stored separately, because a read shows both.
	Period         time.Duration `cbor:"16,keyasint,omitempty"`
	ExplicitMaxTTL time.Duration `cbor:"17,keyasint,omitempty"`
	BoundCIDRs     []string      `cbor:"18,keyasint,omitempty"`

	KeyPrefix token.KeyPrefix `cbor:"19,keyasint,omitempty"`
	// KeyTTL and KeyMaxTTL replace the default and the maximum TTL of the token store.
	KeyTTL                time.Duration `cbor:"20,keyasint,omitempty"`
	KeyMaxTTL             time.Duration `cbor:"21,keyasint,omitempty"`
	KeyDisableLeakReports bool          `cbor:"23,keyasint,omitempty"`
	// KeyActsForCreator gives the keys the entity and the policies of their creator, like other tokens.
	KeyActsForCreator bool `cbor:"50,keyasint,omitempty"`
	// KeyPlan puts each key into the budget of the customer that its metadata names. An unknown customer
	// is created on this plan, unless KeyKnownCustomersOnly is set.
	KeyPlan               string `cbor:"51,keyasint,omitempty"`
	KeyKnownCustomersOnly bool   `cbor:"52,keyasint,omitempty"`

	// Budget is opened for each token of the role.
	Budget     budget.Limits `cbor:"30,keyasint,omitzero"`
	TrackUsage UsageTracking `cbor:"34,keyasint,omitempty"`

	// TokenBindCertificate binds each token of the role to a client certificate.
	TokenBindCertificate bool `cbor:"57,keyasint,omitempty"`
}

// HasKeyFields reports whether one of the fields for API keys is set.
func (r *Role) HasKeyFields() bool {
	return r.KeyPrefix != "" || r.KeyTTL != 0 || r.KeyMaxTTL != 0 || r.KeyDisableLeakReports || r.KeyActsForCreator ||
		r.KeyPlan != ""
}

// IssuesCustomerKeys reports whether the role issues API keys for others than their creator.
func (r *Role) IssuesCustomerKeys() bool { return r.HasKeyFields() && !r.KeyActsForCreator }

// UsageTracking says whether the tokens of a role count their requests. The numbers are on disk.
type UsageTracking uint8

// With UsageAuto, the tokens count their requests if the role has a key prefix.
const (
	UsageAuto UsageTracking = 0
	UsageOn   UsageTracking = 1
	UsageOff  UsageTracking = 2
)

// roleBytes is the estimated memory of a role without its texts, including the record of the last change.
const roleBytes = 576

// Footprint returns the estimated memory of a role.
func Footprint(r Role) int {
	return roleBytes + footprint.Texts(r.Name, r.Name, r.PathSuffix, r.TokenType, string(r.KeyPrefix), r.KeyPlan) +
		footprint.Lists(
			r.AllowedPolicies, r.DisallowedPolicies, r.AllowedPoliciesGlob, r.DisallowedPoliciesGlob,
			r.AllowedEntityAliases, r.TokenBoundCIDRs, r.BoundCIDRs)
}

// OnlyDisallows reports whether the role has disallowed policies and no allowed ones. It then gives
// every other policy, whatever the creator of the token has.
func (r *Role) OnlyDisallows() bool {
	allows := len(r.AllowedPolicies)+len(r.AllowedPoliciesGlob) > 0
	return !allows && len(r.DisallowedPolicies)+len(r.DisallowedPoliciesGlob) > 0
}
