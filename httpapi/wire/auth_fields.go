package wire

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Auth is the part of a response that describes an issued or renewed token.
type Auth struct {
	ClientToken      token.ID          `json:"client_token"`
	Accessor         token.Accessor    `json:"accessor"`
	Policies         []string          `json:"policies"`
	TokenPolicies    []string          `json:"token_policies,omitempty"`
	IdentityPolicies []string          `json:"identity_policies,omitempty"`
	Metadata         map[string]string `json:"metadata"`
	LeaseDuration    int64             `json:"lease_duration"`
	Renewable        bool              `json:"renewable"`
	EntityID         string            `json:"entity_id"`
	TokenType        string            `json:"token_type"`
	Orphan           bool              `json:"orphan"`
	MFARequirement   *MFARequirement   `json:"mfa_requirement"`
	NumUses          uint32            `json:"num_uses"`
	// These fields appear only in audit records.
	DisplayName string                  `json:"-"`
	Created     token.Instant           `json:"-"` // 0 if the response was rendered before apply
	Limits      token.PackedLimits      `json:"-"`
	Constraints token.PackedConstraints `json:"-"`
}

// NewAuth describes a token. id is "" if the request named the token by its accessor.
func NewAuth(id token.ID, rec *token.Record, ttl time.Duration) *Auth {
	policies := OrEmpty(rec.Policies)
	return &Auth{
		ClientToken: id, Accessor: rec.Accessor, Policies: policies, TokenPolicies: policies, Metadata: rec.Meta,
		LeaseDuration: Seconds(ttl), Renewable: rec.Renewable, EntityID: rec.Login.Entity,
		TokenType: rec.Type.String(), Orphan: rec.Orphan(), NumUses: rec.NumUses,
		DisplayName: rec.DisplayName, Created: rec.Created, Limits: rec.Limits, Constraints: rec.Constraints,
	}
}

// WithIdentityPolicies adds the policies that the token has through its entity, and returns a.
func (a *Auth) WithIdentityPolicies(names []string) *Auth {
	if len(names) > 0 {
		a.IdentityPolicies, a.Policies = names, Union(a.TokenPolicies, names)
	}
	return a
}

// Union returns the names that are in either list, sorted.
func Union(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}
