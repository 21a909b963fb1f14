package core

import (
	"time"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Result is the outcome of one command. The leader sends it to the proposing node, and the session
// keeps it until that node has acknowledged it. A Result therefore shares no mutable memory with
// the state.
type Result struct {
	// Code is 0 if the command was applied. Otherwise it is a refusal, explained by Message.
	Code Code `cbor:"1,keyasint,omitempty"`
	// Stale reports that state which the proposer relied on has changed. Nothing was applied or
	// charged: the proposer evaluates the request again and proposes it anew.
	Stale bool `cbor:"3,keyasint,omitempty"`
	// Message is the text of a refusal.
	Message string `cbor:"2,keyasint,omitempty"`
	// Refusal holds the reason and the arguments of Message, from refusalVersion on.
	Refusal *refusal.Refusal `cbor:"13,keyasint,omitempty"`
	// Index is the log index of the entry. A read at this index or later sees the effect.
	Index uint64 `cbor:"4,keyasint"`
	// Caller is the record of a use-limited caller after the charge, or of a caller that has paid for a
	// read from its budget; nil for any other caller.
	Caller *token.Record `cbor:"5,keyasint,omitempty"`
	// Token is the created or renewed token, after the effect.
	Token *token.Record `cbor:"6,keyasint,omitempty"`
	// Granted is the TTL of a renewal. Asked and Max are set if it was capped.
	// WrittenSecret, RefuseSpending and DisableMount give Granted other meanings.
	Granted time.Duration `cbor:"7,keyasint,omitempty"`
	Asked   time.Duration `cbor:"8,keyasint,omitempty"`
	Max     time.Duration `cbor:"9,keyasint,omitempty"`
	// Count is the number of tokens that a revocation or expiry named directly, without
	// descendants.
	Count uint64 `cbor:"10,keyasint,omitempty"`
	// At is the machine's time when the command was applied.
	At token.Instant `cbor:"11,keyasint"`
	// Report holds an encoded payload. Read it with the method that belongs to the command:
	// RevocationReport, Budgets, ImportOutcomes or WrittenSecret.
	Report string `cbor:"12,keyasint,omitempty"`
}

// size returns the total length of the texts of the result.
func (r *Result) size() int {
	n := len(r.Message) + len(r.Report)
	if r.Refusal != nil {
		n += r.Refusal.Size()
	}
	if r.Caller != nil {
		n += r.Caller.Size()
	}
	if r.Token != nil {
		n += r.Token.Size()
	}
	return n
}

// retryable reports whether r is a temporary refusal, so that the same request may succeed later.
// Such a refusal costs its caller nothing, and no idempotency key remembers it.
func (r *Result) retryable() bool { return r.Code == Unavailable || r.Code == TooMany }

// Err returns the refusal in r as an *Error, or nil.
func (r *Result) Err() error {
	if r.Code == 0 {
		return nil
	}
	return &Error{Code: r.Code, Message: r.Message}
}
