package idempotency

import (
	"time"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/token"
)

// Lifetime is the time for which a record is kept.
const Lifetime = 24 * time.Hour

// Bounds of a Table. At a bound, new keys are refused; old ones are never evicted.
const (
	MaxKeys     = 10_000    // per caller
	EarlierKeys = 1000      // the same below cluster version 10
	CallerBytes = 4 << 20   // per caller; the last record may exceed it
	TotalBytes  = 256 << 20 // all callers; the last record may exceed it
)

// Estimated memory of a record without its texts (struct, index entries, allocator rounding), and
// of a caller without its records. BenchmarkRecord measures the real values.
const (
	recordOverhead = 320
	callerOverhead = 384
)

// Key is the keyed hash of a client's idempotency key.
type Key [32]byte

// Digest is the keyed hash of a request: operation, path and body.
type Digest [32]byte

// Record is one request and its answer. The CBOR keys are on disk: never renumber or reuse one.
type Record struct {
	Caller   token.Hash     `cbor:"1,keyasint"`
	Accessor token.Accessor `cbor:"2,keyasint"` // of the caller; never reused, unlike its hash
	Key      Key            `cbor:"3,keyasint"`
	Request  Digest         `cbor:"4,keyasint"`
	At       token.Instant  `cbor:"5,keyasint"`
	Memo     []byte         `cbor:"6,keyasint,omitempty"` // encrypted data to rebuild the response
	Result   []byte         `cbor:"7,keyasint"`           // encoded fsm.Result
	// AfterDeath is set if the caller died through its own request.
	AfterDeath *AfterDeath `cbor:"8,keyasint,omitempty"`
	// Namespace is that of the caller, and "" for the root namespace.
	Namespace namespace.ID `cbor:"9,keyasint,omitempty"`
}

// AfterDeath holds the conditions under which the records of a dead caller stay accessible.
type AfterDeath struct {
	// Final means that the request revoked its caller. The answer contains no secret and stays
	// accessible unconditionally.
	Final bool `cbor:"1,keyasint,omitempty"`
	// Otherwise the caller spent its last use. Its deadline, parent, path and CIDRs still apply.
	Deadline   token.Instant  `cbor:"2,keyasint,omitempty"` // 0: never
	Parent     token.Accessor `cbor:"3,keyasint,omitempty"` // "": an orphan
	Path       string         `cbor:"4,keyasint,omitempty"`
	BoundCIDRs []string       `cbor:"5,keyasint,omitempty"`
	// Token is the used-up caller, to which locks and the state of its entities still apply. It is nil
	// before cluster version 7.
	Token *token.Record `cbor:"6,keyasint,omitempty"`
	// OriginBytes is the size of the origin of Token. It is 0 before cluster version 11.
	OriginBytes int `cbor:"7,keyasint,omitempty"`
}

// Expired reports whether the lifetime of r has ended at now.
func (r *Record) Expired(now token.Instant) bool { return r.At.Add(Lifetime) <= now }

func (r *Record) size() int {
	n := recordOverhead + len(r.Accessor) + len(r.Memo) + len(r.Result)
	if m := r.AfterDeath; m != nil {
		n += len(m.Parent) + len(m.Path)
		for _, c := range m.BoundCIDRs {
			n += len(c)
		}
		if m.Token != nil {
			n += m.Token.Size() + m.OriginBytes
		}
	}
	return n
}
