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

// lastUseTable holds the last use of each token, indexed by Ref. A field in node would move the
// pages to the next size class, which costs 16 bytes a token instead of 4. Pages without a used
// token are not allocated.
type lastUseTable struct{ arena[UnixSeconds] }

func lastUse(pages []*[pageSize]UnixSeconds, r Ref) UnixSeconds {
	if p := int(r / pageSize); p < len(pages) && pages[p] != nil {
		return pages[p][r%pageSize]
	}
	return 0
}

func (t *lastUseTable) set(r Ref, at UnixSeconds) {
	if lastUse(t.pages, r) == at {
		return
	}
	p := int(r / pageSize)
	for len(t.pages) <= p {
		t.pages, t.meta = append(t.pages, nil), append(t.meta, pageMeta{})
	}
	if t.pages[p] == nil {
		t.pages[p], t.meta[p].since = new([pageSize]UnixSeconds), t.round
	}
	*t.edit(uint32(r)) = at
}

// LastUsed returns the token's last recorded use, 0 if there is none.
func (t Token) LastUsed() token.Instant { return lastUse(t.forest.lastUses.pages, t.ref).Instant() }

// RecordUse sets the token's last use, unless a later one is recorded.
func (t Token) RecordUse(at token.Instant) {
	t.forest.lastUses.set(t.ref, SecondsOf(max(at, t.LastUsed())))
}

// LastUsed returns the token's last recorded use, 0 if there is none.
func (z *Frozen) LastUsed(r Ref) token.Instant { return lastUse(z.lastUses.pages, r).Instant() }

// WithoutUses returns a copy in which no token has a recorded use.
func (z *Frozen) WithoutUses() *Frozen {
	c := *z
	c.lastUses.pages = nil
	return &c
}
