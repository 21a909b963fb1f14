package core

import "github.com/tokengrove/grove/fsm/token"

// RequestNote describes a destructive request for the journal. The proposer has removed tokens from its texts.
type RequestNote struct {
	Subject RequestSubject `cbor:"1,keyasint"`
	// Action says what the request does, such as "delete policy web".
	Action     string         `cbor:"2,keyasint"`
	Caller     token.Accessor `cbor:"3,keyasint,omitempty"` // "" for a batch token, and without a token
	CallerName string         `cbor:"4,keyasint,omitempty"`
	// Holder has the same value for all tokens of one user, or for all tokens of one tree that has
	// no user.
	Holder uint64 `cbor:"5,keyasint,omitempty"`
	Sudo   bool   `cbor:"6,keyasint,omitempty"`
}

// RequestSubject is the kind of thing that a destructive request ends. The numbers are on disk: never reuse one.
type RequestSubject uint8

// The subjects.
const (
	EndsCaller      RequestSubject = 1 // the token that sends the request
	EndsTokens      RequestSubject = 2
	EndsLeases      RequestSubject = 3 // the leases, service tokens and batch tokens of a path or an entity
	EndsRule        RequestSubject = 4 // a policy, a token role, a quota or a customer
	EndsSecrets     RequestSubject = 5
	EndsObject      RequestSubject = 6 // an entity, a group, or an object of an engine, such as a role or a key
	EndsMount       RequestSubject = 7
	EndsOther       RequestSubject = 8 // something that no undo brings back
	EndsRuleVersion RequestSubject = 9 // a write replaces a policy or a token role
)
