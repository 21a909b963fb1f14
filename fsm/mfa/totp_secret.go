package mfa

import (
	"math/bits"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxLockout is the longest lockout.
const MaxLockout = 24 * time.Hour

// maxSealedKey leaves room for the overhead of encryption.
const maxSealedKey = maxKeySize + 128

// Step is the number of a period since 1970. Each has one passcode. 0 stands for a wrong passcode.
type Step uint64

// Secret is the key of one entity for one method.
type Secret struct {
	Method string `cbor:"1,keyasint"`
	Entity string `cbor:"2,keyasint"`
	// ID is random. It distinguishes the secret from its successors, and is the context of SealedKey,
	// which therefore survives a merge of entities.
	ID         string        `cbor:"3,keyasint"`
	SealedKey  []byte        `cbor:"4,keyasint"`
	Parameters Parameters    `cbor:"5,keyasint"`
	Created    token.Instant `cbor:"6,keyasint,omitempty"`
	Used       UsedSteps     `cbor:"7,keyasint,omitzero"`
	Lockout    Lockout       `cbor:"8,keyasint,omitzero"`
}

// SecretKey returns the key of a secret in a table. The secrets of a method share the prefix
// SecretKey(method, "").
func SecretKey(method, entity string) string { return method + "/" + entity }

// Key returns the key of the secret in a table.
func (s *Secret) Key() string { return SecretKey(s.Method, s.Entity) }

// Check returns a refusal if the secret is invalid.
func (s *Secret) Check() error {
	if !validID(s.ID) || len(s.SealedKey) == 0 || len(s.SealedKey) > maxSealedKey {
		return refusal.New(refusal.MFAInvalidSecret)
	}
	return s.Parameters.check()
}

// Footprint returns the estimated memory of the secret.
func (s Secret) Footprint() int {
	return footprint.TreeEntry + 176 + 2*footprint.Texts(s.Method, s.Entity) +
		footprint.Text(len(s.ID)+len(s.SealedKey))
}

// UsedSteps remembers the steps whose passcodes have been accepted, in constant space. With a skew,
// they need not arrive in order.
type UsedSteps struct {
	Newest Step `cbor:"1,keyasint"`
	// Bit n of Recent stands for the step Newest-n.
	Recent uint8 `cbor:"2,keyasint"`
}

// recentSteps is the number of bits of UsedSteps.Recent.
const recentSteps = 8

// Contains reports whether a step is used. A step that is too old to be remembered counts as used.
func (u UsedSteps) Contains(s Step) bool {
	return s <= u.Newest && (u.Newest-s >= recentSteps || u.Recent>>(u.Newest-s)&1 == 1)
}

// With returns the set that also contains s.
func (u UsedSteps) With(s Step) UsedSteps {
	if s > u.Newest {
		return UsedSteps{Newest: s, Recent: u.Recent<<(s-u.Newest) | 1}
	}
	return UsedSteps{Newest: u.Newest, Recent: u.Recent | 1<<(u.Newest-s)}
}

// Lockout counts the wrong passcodes since the last accepted one.
type Lockout struct {
	Failures int64         `cbor:"1,keyasint,omitempty"` // since the last lockout
	Lockouts uint8         `cbor:"2,keyasint,omitempty"`
	Until    token.Instant `cbor:"3,keyasint,omitempty"`
}

// Active reports whether the lockout refuses passcodes at now.
func (l Lockout) Active(now token.Instant) bool { return now < l.Until }

// AfterFailure counts a wrong passcode. The first lockout lasts one period, and each further one
// twice as long as the one before. With a constant duration, patient guessing would succeed within
// weeks.
func (l Lockout) AfterFailure(maxAttempts int64, period time.Duration, now token.Instant) Lockout {
	if l.Failures++; l.Failures < maxAttempts {
		return l
	}
	doublings := min(int(l.Lockouts), bits.Len64(uint64(MaxLockout/period)))
	return Lockout{Lockouts: uint8(doublings + 1), Until: now.Add(min(period<<doublings, MaxLockout))}
}
