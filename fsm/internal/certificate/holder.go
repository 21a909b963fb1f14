package certificate

import (
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/paged"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// Holder is a token with tied certificates. The CBOR keys are on disk: never reuse one.
type Holder struct {
	Number uint64      `cbor:"1,keyasint"`
	Token  token.Hash  `cbor:"2,keyasint"`
	Entity identity.ID `cbor:"3,keyasint,omitzero"` // for which quotas count its certificates
	// Ended is the time at which the token was removed, 0 before.
	Ended token.Instant `cbor:"4,keyasint,omitempty"`
	// Ties counts its certificates that are in no revocation list.
	Ties int `cbor:"-"`
}

func (h *Holder) endedKey() string { return numberKey(uint64(h.Ended)) + numberKey(h.Number) }

// Holder returns the holder with that number. It exists while it has a tie.
func (v *View) Holder(number uint64) Holder { return ordered.At(v.holders, numberKey(number)) }

// Holders yields all holders in the order of their numbers.
func (v *View) Holders(yield func(Holder) bool) { below(v.holders, "", "")(yield) }

// HolderCount returns the number of Holders.
func (v *View) HolderCount() int { return ordered.Len(v.holders) }

// TokenCount returns the number of tokens that have ties and are not removed.
func (v *View) TokenCount() int { return ordered.Len(v.numbers) }

// TokensAfter yields the tokens that have ties, are not removed, and have a hash greater than h.
func (v *View) TokensAfter(h token.Hash, yield func(token.Hash) bool) {
	ordered.From(v.numbers, string(h[:])+"\x00", func(key string, _ uint64) bool { return yield(token.Hash([]byte(key))) })
}

// AddTied is Add for a certificate that ends with the token h. It sets Row.Holder.
func (t *Table) AddTied(r Row, h token.Hash, entity identity.ID) {
	if r.Holder = ordered.At(t.numbers, string(h[:])); r.Holder == 0 {
		t.lastHolder++
		r.Holder = t.lastHolder
		t.addHolder(Holder{Number: r.Holder, Token: h, Entity: entity})
	}
	t.Add(r)
}

func (t *Table) addHolder(h Holder) {
	t.putHolder(h)
	if h.Ended == 0 {
		t.numbers = ordered.Put(t.numbers, string(h.Token[:]), h.Number, 0)
	} else {
		t.ended = ordered.Put(t.ended, h.endedKey(), h.Number, 0)
	}
}

func (t *Table) putHolder(h Holder) { t.holders = ordered.Put(t.holders, numberKey(h.Number), h, 0) }

// EndHolder records the end of a token. Reclaim lists its certificates as revoked at that time.
func (t *Table) EndHolder(h token.Hash, at token.Instant) {
	number, ok := ordered.Get(t.numbers, string(h[:]))
	if !ok {
		return
	}
	t.numbers = ordered.Delete(t.numbers, string(h[:]))
	holder := t.Holder(number)
	holder.Ended = at
	t.addHolder(holder)
	if t.watcher != nil {
		t.watcher.HolderEnded(number)
	}
}

func (t *Table) tie(c *Record) {
	h := t.Holder(c.Holder())
	h.Ties++
	t.putHolder(h)
	t.ties.Put(paged.Row{Key: c.tieKey()})
	t.notify(c, &h, 1)
}

// untie removes the tie of a certificate, if it has one, and the holder with its last tie.
func (t *Table) untie(c *Record) {
	if c.Holder() == 0 || !t.ties.Has(c.tieKey()) {
		return
	}
	h := t.Holder(c.Holder())
	t.notify(c, &h, -1)
	t.ties.Delete(c.tieKey())
	if h.Ties--; h.Ties > 0 {
		t.putHolder(h)
		return
	}
	t.holders = ordered.Delete(t.holders, numberKey(h.Number))
	if h.Ended == 0 {
		t.numbers = ordered.Delete(t.numbers, string(h.Token[:]))
	} else {
		t.ended = ordered.Delete(t.ended, h.endedKey())
	}
}
