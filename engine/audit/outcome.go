package audit

import (
	"encoding/json"

	"github.com/tokengrove/grove/fsm/token"
)

// Outcome holds the facts about a response that its hashed data does not show. The node sets them, so
// a client cannot disguise a success as a failure or a dry run.
type Outcome struct {
	Access Access `json:"access,omitempty"`
	// CaseInsensitiveFrom is the segment of the path from which policies have ignored case, or 0.
	CaseInsensitiveFrom int  `json:"case_insensitive_from,omitempty"`
	DryRun              bool `json:"dry_run,omitempty"`
	// Index is the log entry of a write. A read has seen at least this entry.
	Index uint64 `json:"index,omitempty"`
	// Object is the entity, group, alias or removed node that a write names in its body.
	Object string `json:"object,omitempty"`
	// OldVersion reports that Version was not the current one when it was read.
	OldVersion bool `json:"old_version,omitempty"`
	// Replayed marks the stored response to an earlier request with the same idempotency key.
	Replayed bool `json:"replayed,omitempty"`
	// Stale marks an answer from the node's own state, which may have lacked a revocation.
	Stale  bool `json:"stale,omitempty"`
	Status int  `json:"status"`
	// Subjects holds the other live tokens that the request names. If the request has a field for a token, it
	// is empty instead of nil.
	Subjects []Subject `json:"subjects,omitzero"`
	Version  uint64    `json:"version,omitempty"` // of a secret in KV version 2
	// WrappedValue is the hashed KV secret in a wrapped response. A device with log_raw omits it.
	WrappedValue json.RawMessage `json:"wrapped_value,omitempty"`
}

// Subject is a token that a request names, such as the key that a service introspects.
type Subject struct {
	// ByAccessor reports that the request has the accessor of the token or a JWT for it, and not its value.
	ByAccessor    bool        `json:"by_accessor,omitempty"`
	EntityID      string      `json:"entity_id,omitempty"`
	Groups        []string    `json:"groups,omitempty"`
	GroupsOmitted int         `json:"groups_omitted,omitempty"`
	Origin        token.Trail `json:"origin,omitempty"`
}

// IsTokenField reports whether a field is one in which the releases without Outcome.Subjects take a token.
func IsTokenField(name string) bool {
	return name == "token" || name == "accessor" || name == "subject_token" || name == "actor_token"
}

// Access is the demand of a route on policies. It is empty if the route needs just the capability of
// its operation.
type Access string

// The other kinds of access.
const (
	BySudo  Access = "sudo"  // the route needs sudo too
	ByToken Access = "token" // the route needs no grant, but a rule can forbid it
	Open    Access = "open"  // policies do not apply to the route
)

func (h *hasher) outcome(o *Outcome) *Outcome {
	if o == nil || o.WrappedValue == nil {
		return o
	}
	out := *o
	if out.WrappedValue = nil; !h.raw {
		out.WrappedValue, _ = h.forStoredData(true).appendHashedJSON(nil, o.WrappedValue, maxData) // nil if it is too long
	}
	return &out
}
