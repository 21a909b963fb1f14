package request

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
)

// Outcome collects the effects of a request, and the facts that its audit record and the limits need.
type Outcome struct {
	// Decided reports that the request's command was applied. Its result is final, and the caller
	// has been charged.
	Decided       bool
	Index         uint64     // log index of the last command
	RevokedTokens uint64     // tokens revoked directly, without their descendants
	UsedCPUSlot   bool       // an engine has done expensive work, such as hashing a password
	MFA           *audit.MFA // nil unless the request belongs to a login with a second factor
	Secret        AuditedSecret
	// AccessRequest is nil unless the request has made, decided, withdrawn or collected a request for an offer.
	AccessRequest *audit.AccessRequest
	// EngineMemo holds the values that an engine keeps across all runs of the request's handler.
	EngineMemo engine.Memo
	Existence  Existence

	// RateLimited reports that a rate limit quota has refused the request, which is not charged.
	RateLimited     bool
	RateCounted     bool // a rate limit quota has admitted the request
	Free            bool // the operation costs neither a use nor a unit of a budget
	OverTokenBudget bool // a token budget has refused the request
	NamespaceFull   bool // a namespace had no room for the request
	// Waited is set if the request has waited on purpose, such as for a change that its client has
	// asked to wait for. The duration of such a request does not count as latency.
	Waited bool
	// AfterResponse, if set, runs once the response has left the process. delivered is false if an
	// error was sent instead, or if the client was gone.
	AfterResponse func(delivered bool)

	// RatesCounted holds the requests that Meter.CountRates has counted, by the ID of the quota.
	RatesCounted map[uint64]uint64

	requestID string // generated on first use
}

// AuditedSecret describes the KV secret that a request has read or written, for its audit record.
type AuditedSecret struct {
	Version uint64 // 0 in KV version 1
	Old     bool   // a later version existed
	Value   []byte // the JSON that was read
}
