package lease

import (
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// State is the life-cycle stage of a row. The numbers are on disk: never reuse one.
type State uint8

// The states, in the order in which a row goes through them.
const (
	// Intended means that an engine may be creating the resource.
	Intended State = 1
	// Active means that the lease was issued to a client.
	Active State = 2
	// Revoking means that the resource must be removed.
	Revoking State = 3
)

// Bounds of a row. The memory budget bounds their number.
const (
	MaxData  = 32 << 20 // sealed bytes of one row; half of a log entry
	MaxName  = 4 << 10  // bytes of an ID or a resource name
	MaxError = 1 << 10  // bytes of a stored error; longer ones are truncated
)

// EarlierData is MaxData below cluster version 10.
const EarlierData = 96 << 10

// Bounds of a Table below cluster version 10; see Table.CheckEarlierBounds.
const (
	earlierIntents = 4096    // uncommitted intents
	earlierOwned   = 1 << 16 // rows of one token
	earlierBytes   = 1 << 30 // all rows, including the overhead
)

// MaxTeamIntents bounds the uncommitted intents of one team; see Table.CheckTeamIntents.
const MaxTeamIntents = 1024

// overhead is the approximate memory of a row and its index entries, without its texts.
const overhead = 1024

// Lease is one row. A stored row is immutable: every change replaces it. The CBOR keys are on disk:
// never reuse one.
type Lease struct {
	ID string `cbor:"1,keyasint"` // the request's path and a random name
	// Owner is the requesting token. Number distinguishes tokens that had the same hash.
	Owner  token.Hash `cbor:"2,keyasint"`
	Number uint64     `cbor:"3,keyasint"`
	Mount  string     `cbor:"4,keyasint"` // UUID
	Seq    uint64     `cbor:"5,keyasint"` // order of issue, from 1
	State  State      `cbor:"6,keyasint"`
	Lifetime
	Resource string `cbor:"13,keyasint,omitempty"`
	Data     []byte `cbor:"14,keyasint,omitempty"` // sealed
	// Until is the time at which an uncommitted intent is revoked; 0 in other states.
	Until token.Instant `cbor:"15,keyasint,omitempty"`
	// OwnerRemoved marks an intent whose token or prefix was revoked. It cannot be committed.
	OwnerRemoved bool       `cbor:"16,keyasint,omitempty"`
	Revocation   Revocation `cbor:"17,keyasint,omitzero"`
	// Certificate is the serial number of the certificate that the lease stands for, or nil. The state
	// machine revokes such a lease itself.
	Certificate []byte `cbor:"18,keyasint,omitempty"`
	// Revision counts the changes of Data, since cluster version 10.
	Revision uint64 `cbor:"19,keyasint,omitempty"`
	// Inherited marks a lease that another cluster may still renew, since cluster version 11; see IsHeld.
	Inherited bool `cbor:"20,keyasint,omitempty"`
	// Holder is set only while the row is Inherited.
	Holder Holder `cbor:"21,keyasint,omitzero"`
}

// Holder describes the token of an inherited lease. The resource may outlast that token, and an offboarding or
// an incident must still find it. The CBOR keys are on disk: never reuse one.
type Holder struct {
	Trail    token.Origin `cbor:"1,keyasint,omitempty"`
	Entities string       `cbor:"2,keyasint,omitempty"` // see token.Login.Entities; separated by spaces
}

// Lifetime holds the times of a lease. Its CBOR keys continue those of Lease.
type Lifetime struct {
	Issued    token.Instant `cbor:"7,keyasint"`
	Expires   token.Instant `cbor:"8,keyasint"`
	Renewed   token.Instant `cbor:"9,keyasint,omitempty"`
	TTL       time.Duration `cbor:"10,keyasint"` // initial TTL
	MaxTTL    time.Duration `cbor:"11,keyasint"` // counted from Issued
	Renewable bool          `cbor:"12,keyasint,omitempty"`
}

// Revocation is the progress of removing a resource. It is zero unless the state is Revoking.
type Revocation struct {
	Turn     uint64        `cbor:"1,keyasint"` // order of revocation, from 1; never changes
	Since    token.Instant `cbor:"2,keyasint"`
	Next     token.Instant `cbor:"3,keyasint"` // when the next attempt is due
	Attempts uint32        `cbor:"4,keyasint,omitempty"`
	Error    string        `cbor:"5,keyasint,omitempty"` // of the last attempt
	Parked   bool          `cbor:"6,keyasint,omitempty"` // has left the queue of its mount
	Forced   bool          `cbor:"7,keyasint,omitempty"` // the next failure deletes the row
}

// Path returns the path of the request that made the lease.
func (l *Lease) Path() string { return l.ID[:max(0, strings.LastIndexByte(l.ID, '/'))] }

// bytes returns the approximate memory of the row.
func (l *Lease) bytes() int {
	return len(l.ID) + len(l.Mount) + len(l.Resource) + len(l.Data) + len(l.Revocation.Error) +
		len(l.Holder.Trail) + len(l.Holder.Entities) + overhead
}

// ownedKey returns the row's key in the index by owner.
func (l *Lease) ownedKey() string { return uintKey(l.Number) + uintKey(l.Seq) }

// dueKey returns the row's key in the index by deadline.
func (l *Lease) dueKey() string {
	if l.State == Intended {
		return timeKey(l.Until, l.Seq)
	}
	return timeKey(l.Expires, l.Seq)
}

// queueKey returns the row's key in the queue of its mount.
func (l *Lease) queueKey() string {
	return l.Mount + "\x00" + timeKey(l.Revocation.Next, l.Revocation.Turn)
}

// resourceKey returns the key prefix of all revocations of the row's resource, "" if the row names
// no resource.
func (l *Lease) resourceKey() string {
	if l.Resource == "" {
		return ""
	}
	return l.Mount + "\x00" + l.Resource + "\x00"
}

// resourceQueueKey returns the row's key in the queue of its resource.
func (l *Lease) resourceQueueKey() string { return l.resourceKey() + uintKey(l.Revocation.Turn) }

// owned reports whether the row belongs to a token.
func (l *Lease) owned() bool { return l.State == Active || (l.State == Intended && !l.OwnerRemoved) }

// IntentLife is the time for which an intent may stay uncommitted. It exceeds the time that an
// engine may take to create a resource.
const IntentLife = 2 * time.Minute
