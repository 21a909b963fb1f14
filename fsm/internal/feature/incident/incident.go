package incident

import (
	"cmp"
	"regexp"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of the incidents. Every request of a batch token evaluates all of them.
const (
	maxIncidents    = 1024
	reservedForRoot = 16 // of maxIncidents, so that a stolen responder cannot fill the list
	maxAccounts     = 1 << 18
	earlierAccounts = 1024 // below core.WideBoundsVersion
	maxText         = 512
	// MaxNames is the number of entities, tokens and sets of logins in one source.
	MaxNames = 1024
	// MaxSpared is the number of branches that one incident may spare.
	MaxSpared = 256
	// MaxMoves is the number of further paths of one source.
	MaxMoves = 256
)

// Incident is the record of a source whose credentials were contained. A stored one is immutable. The CBOR
// keys are on disk: never reuse one.
type Incident struct {
	Name   string       `cbor:"1,keyasint"`
	Source token.Source `cbor:"2,keyasint"`
	// SourceName is the path, the name of the owner or the accessor, for people.
	SourceName string `cbor:"3,keyasint,omitempty"`
	Reason     string `cbor:"4,keyasint,omitempty"`

	ContainedAt token.Instant `cbor:"5,keyasint,omitempty"`
	EndedAt     token.Instant `cbor:"6,keyasint,omitempty"`
	ReleasedAt  token.Instant `cbor:"7,keyasint,omitempty"`
	// Unfinished is set while an ending may have stored credentials left to remove.
	Unfinished bool `cbor:"8,keyasint,omitempty"`
	// Ended counts the credentials that the ending found when it began.
	Ended CredentialCounts `cbor:"9,keyasint,omitzero"`
	// Revision grows with each change by an operator, and whenever credentials may have returned.
	Revision uint64 `cbor:"10,keyasint,omitempty"`
	// Accounts are those that the source has had since its containment; see keepAccounts.
	Accounts []identity.Account `cbor:"11,keyasint,omitempty"`
	// LiftedLocks counts the locks of holders that the ending has lifted from tokens that stay.
	LiftedLocks uint64 `cbor:"12,keyasint,omitempty"`
}

// State is the stage of an incident.
type State string

// The states.
const (
	Contained State = "contained"
	Released  State = "released" // without an ending: everything works again
	Ending    State = "ending"
	Ended     State = "ended"  // the source still issues nothing
	Closed    State = "closed" // released after its ending: the source issues credentials again
)

// State returns the stage of the incident.
func (in *Incident) State() State {
	switch {
	case in.Unfinished:
		return Ending
	case in.EndedAt != 0 && in.ReleasedAt != 0:
		return Closed
	case in.EndedAt != 0:
		return Ended
	case in.ReleasedAt != 0:
		return Released
	}
	return Contained
}

// isNeeded reports whether the incident may still stop a credential. Only its record ends batch tokens.
func (in *Incident) isNeeded(now token.Instant) bool {
	return in.ReleasedAt == 0 || in.Unfinished || in.EndedAt != 0 && now < in.ReleasedAt.Add(core.MaxBatchTTL)
}

var validName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)

// validate returns a refusal if the incident exceeds a bound, or has no source.
func (in *Incident) validate() error {
	s := &in.Source
	switch {
	case !validName.MatchString(in.Name):
		return refusal.New(refusal.InvalidIncidentName)
	case !core.IsTextLine(in.Reason, maxText):
		return refusal.New(refusal.InvalidIncidentReason, maxText)
	case cmp.Or(s.Method, s.Path) == "" && len(s.Owners)+len(s.Tokens) == 0,
		len(s.Owners)+len(s.Tokens)+len(s.Logins) > MaxNames, len(s.Spared) > MaxSpared,
		len(s.Moves) > MaxMoves, len(in.Accounts) > maxAccounts,
		max(len(s.Method), len(s.Mount), len(s.Path), len(in.SourceName)) > maxText:
		return refusal.New(refusal.InvalidIncidentSource, maxText, MaxSpared)
	}
	return nil
}

// containment omits the reason, because the thief reads the refusal.
func (in *Incident) containment() core.Containment {
	c := core.Containment{
		Lock: core.Lock{Name: core.ContainmentPrefix + in.Name, Created: in.ContainedAt}, Source: &in.Source,
	}
	if in.ReleasedAt == 0 && len(in.Accounts) > 0 {
		c.Accounts = new(in.Accounts)
	}
	return c
}

// CredentialCounts holds numbers of stored credentials. The CBOR keys are on disk: never reuse one.
type CredentialCounts struct {
	Tokens       uint64 `cbor:"1,keyasint,omitempty" json:"token"`
	Wrapping     uint64 `cbor:"2,keyasint,omitempty" json:"wrapping"`
	SecretIDs    uint64 `cbor:"3,keyasint,omitempty" json:"secret_id"`
	Certificates uint64 `cbor:"4,keyasint,omitempty" json:"certificate"`
	Leases       uint64 `cbor:"5,keyasint,omitempty" json:"lease"`
}

// Total returns the sum of all kinds.
func (c CredentialCounts) Total() uint64 {
	return c.Tokens + c.Wrapping + c.SecretIDs + c.Certificates + c.Leases
}

func (c *CredentialCounts) add(kind token.StepKind) {
	switch kind {
	case token.WrappingStep:
		c.Wrapping++
	case token.SecretIDStep:
		c.SecretIDs++
	case token.CertificateStep:
		c.Certificates++
	case token.LeaseStep:
		c.Leases++
	default:
		c.Tokens++
	}
}
