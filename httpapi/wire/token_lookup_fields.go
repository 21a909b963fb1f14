package wire

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// TokenData is the data of a token lookup. The fields are in alphabetical order, as in Vault.
type TokenData struct {
	Accessor token.Accessor `json:"accessor"`
	Approval *TokenApproval `json:"approval,omitempty"`
	Constraints
	BoundCIDRs       []string          `json:"bound_cidrs,omitempty"`
	Budget           *Budget           `json:"budget,omitempty"`
	CreationTime     int64             `json:"creation_time"`
	CreationTTL      int64             `json:"creation_ttl"`
	Creators         []string          `json:"creators,omitempty"`
	DisplayName      string            `json:"display_name"`
	EntityID         string            `json:"entity_id"`
	ExpireTime       *time.Time        `json:"expire_time"`
	ExplicitMaxTTL   int64             `json:"explicit_max_ttl"`
	FullName         string            `json:"full_name,omitempty"`
	ID               token.ID          `json:"id"`
	IdentityPolicies []string          `json:"identity_policies,omitempty"`
	IssueTime        *time.Time        `json:"issue_time,omitempty"`
	Issuers          []string          `json:"issuers,omitempty"`
	KeyHint          token.Hint        `json:"key_hint,omitempty"`
	LastRenewal      *time.Time        `json:"last_renewal,omitempty"`
	LastRenewalTime  int64             `json:"last_renewal_time,omitempty"`
	LastUsed         time.Time         `json:"last_used,omitzero"`
	Limits           *Limits           `json:"limits,omitempty"`
	Locks            []string          `json:"locks,omitempty"`
	Meta             map[string]string `json:"meta"`
	NamespacePath    string            `json:"namespace_path,omitempty"`
	NumUses          uint32            `json:"num_uses"`
	Orphan           bool              `json:"orphan"`
	Path             string            `json:"path"`
	Period           int64             `json:"period,omitempty"`
	Policies         []string          `json:"policies"`
	PreviousKeyEnd   time.Time         `json:"previous_key_expire_time,omitzero"`
	Renewable        *bool             `json:"renewable,omitempty"`
	Role             string            `json:"role,omitempty"`
	RotationTime     time.Time         `json:"rotation_time,omitzero"`
	TrackUsage       bool              `json:"track_usage,omitempty"`
	TTL              int64             `json:"ttl"`
	Type             string            `json:"type"`
}

// RootTokenPath is the creation path of the initial root token, which has no lease.
const RootTokenPath = "auth/token/root"

// NewTokenData describes a token. id is "" if the request named the token by its accessor.
func NewTokenData(calendar token.Calendar, rec *token.Record, id token.ID, now token.Instant) *TokenData {
	issued := calendar.Time(rec.Created)
	described := &struct { // one allocation
		data            TokenData
		issued, expires time.Time
	}{issued: issued, data: TokenData{
		Accessor: rec.Accessor, BoundCIDRs: rec.BoundCIDRs, CreationTime: issued.Unix(),
		CreationTTL: Seconds(rec.TTL),
		DisplayName: rec.DisplayName, EntityID: rec.Login.Entity, ExplicitMaxTTL: Seconds(rec.ExplicitMax), ID: id,
		KeyHint: rec.Hint, Meta: rec.Meta, NumUses: rec.UsesLeft,
		Orphan: rec.Orphan(), Path: namespace.NameOf(rec.Path), Period: Seconds(rec.Period), Policies: OrEmpty(rec.Policies),
		Role: rec.Role,
		TTL:  RemainingSeconds(rec.Deadline, now), Type: rec.Type.String(),
	}}
	d := &described.data
	d.Constraints = NewConstraints(rec.Constraints)
	d.TrackUsage, d.FullName = rec.TrackUsage, rec.FullName
	d.Creators, d.Issuers = entityIDs(rec.Login.Creators), entityIDs(rec.Login.Issuers)
	if rec.Path != RootTokenPath {
		d.IssueTime, d.Renewable = &described.issued, &rec.Renewable
	}
	if rec.Deadline != 0 {
		described.expires = calendar.Time(rec.Deadline)
		d.ExpireTime = &described.expires
	}
	d.LastRenewal = TimeOrNull(calendar, rec.Renewed)
	if d.LastRenewal != nil {
		d.LastRenewalTime = d.LastRenewal.Unix()
	}
	return d
}

// entityIDs splits a list of token.Login. It returns nil for an empty one.
func entityIDs(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, " ")
}

// RemainingSeconds is the time from now to a deadline in whole seconds, as lookups show it.
func RemainingSeconds(deadline, now token.Instant) int64 {
	if deadline == 0 {
		return 0
	}
	rounded := now.Add(time.Second / 2)
	return Seconds(deadline.Sub(rounded - rounded%token.Instant(time.Second)))
}
