package adoption

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
)

// clockTolerance covers the rounding of the remaining TTL in a lookup.
const clockTolerance = 2 * time.Second

// Token is a token as the old server describes it.
type Token struct {
	Accessor         token.Accessor    `json:"accessor"`
	Type             string            `json:"type"`
	DisplayName      string            `json:"display_name"`
	Meta             map[string]string `json:"meta"`
	Policies         []string          `json:"policies"`
	IdentityPolicies []string          `json:"identity_policies"`
	Path             string            `json:"path"`
	Role             string            `json:"role"`
	Entity           string            `json:"entity_id"`
	Namespace        string            `json:"namespace_path"`
	BoundCIDRs       []string          `json:"bound_cidrs"`
	Locks            []string          `json:"locks"`
	NumUses          int64             `json:"num_uses"`
	Renewable        bool              `json:"renewable"`
	Orphan           bool              `json:"orphan"`
	CreationTime     int64             `json:"creation_time"`
	IssueTime        time.Time         `json:"issue_time"`
	ExpireTime       time.Time         `json:"expire_time"`
	CreationTTL      int64             `json:"creation_ttl"`
	ExplicitMaxTTL   int64             `json:"explicit_max_ttl"`
	Period           int64             `json:"period"`
	TTL              int64             `json:"ttl"`

	// Only another Grove has these restrictions.
	Budget   *struct{} `json:"budget"`
	Limits   Limits    `json:"limits"`
	Binding  *struct{} `json:"binding"`
	Audience []string  `json:"audience"`
	Actors   []string  `json:"actors"`
	Scope    []string  `json:"scope"`

	// Deadline is ExpireTime in cluster time, 0 if the token never expires.
	Deadline token.Instant `json:"-"`

	calendar                       token.Calendar // of the lookup
	lead                           time.Duration  // see fsm.AdoptToken.Lead
	entityInactive, otherNamespace bool           // set by LookupForAdoption
}

// Limits are the restrictions that a token of another Grove has from its ancestors.
type Limits struct {
	Addresses bool                          `json:"addresses"`
	MaxDepth  *int                          `json:"max_depth"`
	Rules     []json.RawMessage             `json:"rules"`
	Ancestors []struct{ Policies []string } `json:"ancestors"`
}

// parseToken decodes the answer to a lookup that was sent at the given real time.
func parseToken(calendar token.Calendar, answer []byte, asked time.Time) (*Token, error) {
	var body struct{ Data *Token }
	if json.Unmarshal(answer, &body) != nil || body.Data == nil || body.Data.Type == "" {
		return nil, errors.New("the answer of the old server describes no token: is this the address of its API?")
	}
	t := body.Data
	t.calendar = calendar
	if t.ExpireTime.IsZero() {
		return t, nil
	}
	end := t.ExpireTime
	if t.TTL > 0 { // the old server rounds its present time to a second
		t.lead = end.Add(time.Second/2 - seconds(t.TTL)).Sub(asked)
	}
	if byTTL := asked.Add(seconds(t.TTL)); end.Sub(byTTL).Abs() > clockTolerance {
		end = byTTL.Add(-time.Second) // the clocks differ, which must not lengthen the token's life
	}
	t.Deadline = t.calendar.Instant(end)
	return t, nil
}

func seconds(n int64) time.Duration {
	return time.Duration(min(max(n, 0), int64(fsm.MaxLife/time.Second))) * time.Second
}

// Command returns the command that adopts the token under a hash, or the reason against it.
func (t *Token) Command(h token.Hash) (*fsm.AdoptToken, error) {
	switch {
	case t.Type != token.Service.String():
		return nil, errors.New("batch tokens are not adopted")
	case slices.Contains(t.Policies, policy.Root) || t.Deadline == 0:
		return nil, errors.New("root tokens are not adopted")
	case t.NumUses != 0:
		return nil, errors.New("tokens with a limited number of uses are not adopted")
	case t.otherNamespace:
		return nil, errors.New("tokens of another namespace are not adopted")
	case len(t.Locks) > 0:
		return nil, errors.New("the token is locked at the old server")
	case t.Budget != nil || t.Limits.Addresses || t.Limits.MaxDepth != nil || len(t.Limits.Rules) > 0:
		return nil, errors.New("tokens with a budget or with limits are not adopted")
	case t.Binding != nil || len(t.Audience)+len(t.Actors)+len(t.Scope) > 0:
		return nil, errors.New("tokens with a binding, an audience, a scope or actors are not adopted")
	case t.entityInactive:
		return nil, errors.New("the entity of the token is disabled or deleted at the old server")
	}
	return t.describe(h), nil
}

// describe returns the command for any token, also for one that must not be adopted.
func (t *Token) describe(h token.Hash) *fsm.AdoptToken {
	created := time.Unix(t.CreationTime, 0)
	if t.IssueTime.Unix() == t.CreationTime {
		created = t.IssueTime
	}
	entity, _, _ := strings.Cut(t.Entity, ".") // OpenBao appends the namespace, which the copy has dropped
	ttl := max(seconds(t.CreationTTL), time.Second)
	c := &fsm.AdoptToken{IdentityPolicies: t.IdentityPolicies, Lead: t.lead, Token: token.Record{
		Hash: h, Accessor: t.Accessor, Type: token.Service, DisplayName: t.DisplayName, Meta: t.Meta,
		Policies: slices.Compact(slices.Sorted(slices.Values(t.Policies))), Path: t.Path, Role: t.Role,
		BoundCIDRs: t.BoundCIDRs,
		Created:    t.calendar.Instant(created), TTL: ttl, LeaseTTL: ttl, ExplicitMax: seconds(t.ExplicitMaxTTL),
		Period:    seconds(t.Period),
		Renewable: t.Renewable, Deadline: t.Deadline, Login: token.Login{Entity: entity},
	}}
	c.IssueTime, c.HasParent = t.calendar.Instant(t.IssueTime), !t.Orphan
	if t.IssueTime.IsZero() { // the latest time that creation_time allows
		c.IssueTime = t.calendar.Instant(created.Add(time.Second))
	}
	return c
}
