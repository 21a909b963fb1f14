package restore

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/token"
)

// A holder renews a token shortly before the deadline that it was told last. A restore that brought an earlier
// deadline back would therefore end the tokens of services that have no part in the mistake.

// keepRenewals extends the tokens of m that live in the state now, and were renewed there at or after since.
func keepRenewals(m, now *core.Machine, since token.Instant) {
	present := now.Tokens.Forest
	sameKeys := OriginMismatch(m, now) == "" // the data of a login is encrypted
	present.WalkAlive(now.Meta.At, func(there forest.Ref) bool {
		t := present.Token(there)
		if renewed, ttl := t.LastRenewal(); renewed >= since {
			// An operator can give the ID of a revoked token to another one, but not its accessor.
			ref := m.Tokens.Forest.FindAccessor(new(t.Copy()).Accessor())
			if ref != 0 && sameKeys && renewedBefore(m.Tokens.Forest.Token(ref), renewed) {
				m.Tokens.Forest.SetLoginData(ref, t.Login().Data)
			}
			if ref != 0 && extends(t.Deadline(), m.Tokens.Forest.Token(ref)) {
				m.Tokens.Forest.Renew(ref, t.Deadline(), renewed, ttl)
			}
		}
		return true
	})
}

func renewedBefore(t forest.Token, at token.Instant) bool {
	last, _ := t.LastRenewal()
	return last < at
}

func extends(deadline token.Instant, t forest.Token) bool {
	return t.Deadline() != 0 && deadline > t.Deadline()
}

// keepRenewal repeats a renewal of the history on a token of the copy, unless the step is undone. The login's
// data is kept in any case, because it may have the only valid credential for the next renewal.
func (rw *Rewind) keepRenewal(ref forest.Ref, rec token.Record) {
	rw.Past.Tokens.Forest.SetLoginData(ref, rec.Login.Data)
	if f := rw.Past.Tokens.Forest; !rw.Step.Undone && extends(rec.Deadline, f.Token(ref)) {
		f.Renew(ref, rec.Deadline, rec.Renewed, rec.LeaseTTL)
	}
	rw.keepUses(&rec)
}

// lacksRenewal reports whether a restore has dropped a renewal that a token had at the moment. ref is the token in
// the copy, and there is the one in the history.
func (rw *Rewind) lacksRenewal(ref, there forest.Ref) bool {
	own, _ := rw.Past.Tokens.Forest.Token(ref).LastRenewal()
	theirs, _ := rw.History.Tokens.Forest.Token(there).LastRenewal()
	return theirs < own && own <= rw.moment.At
}

// noteDroppedRenewals lets the tokens of the copy outlive the deadlines that only a restore has given them.
func (rw *Rewind) noteDroppedRenewals() {
	history := rw.History.Tokens.Forest
	for _, ref := range rw.pastTokens() {
		if there := history.FindAccessor(rw.AccessorOf(ref)); there != 0 && rw.lacksRenewal(ref, there) {
			t := history.Token(there)
			rw.earlyDeadlines = append(rw.earlyDeadlines, earlyDeadline{t.Deadline(), t.Hash()})
		}
	}
	slices.SortStableFunc(rw.earlyDeadlines, func(a, b earlyDeadline) int { return cmp.Compare(a.at, b.at) })
}
