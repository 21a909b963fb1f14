package forest

import (
	"math"
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// UnixSeconds is a time in four bytes; 0 means never.
type UnixSeconds uint32

// SecondsOf rounds t down to a second.
func SecondsOf(t token.Instant) UnixSeconds {
	return UnixSeconds(min(max(t/token.Instant(time.Second), 0), math.MaxUint32))
}

// Instant is the inverse of SecondsOf.
func (s UnixSeconds) Instant() token.Instant { return token.Instant(s) * token.Instant(time.Second) }

// LastUsed returns the token's last recorded use, 0 if there is none.
func (t Token) LastUsed() token.Instant { return sparseAt(t.forest.lastUses.pages, t.ref).Instant() }

// RecordUse sets the token's last use, unless a later one is recorded.
func (t Token) RecordUse(at token.Instant) {
	setSparse(&t.forest.lastUses, t.ref, SecondsOf(max(at, t.LastUsed())))
}

// LastUsed returns the token's last recorded use, 0 if there is none.
func (z *Frozen) LastUsed(r Ref) token.Instant { return sparseAt(z.lastUses.pages, r).Instant() }

// WithoutUses returns a copy in which no token has a recorded use.
func (z *Frozen) WithoutUses() *Frozen {
	c := *z
	c.lastUses.pages = nil
	return &c
}
