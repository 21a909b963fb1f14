package lease

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// LatestEnd returns the time beyond which no cluster can have renewed the lease.
func (l *Lease) LatestEnd() token.Instant {
	if !l.Renewable {
		return l.Expires
	}
	return max(l.Expires, l.Issued.Add(l.MaxTTL))
}

// IsHeld reports whether the row is the revocation of an inherited lease that waits for its LatestEnd.
func (l *Lease) IsHeld() bool { return l.Revocation.Parked && l.Revocation.Attempts == 0 }

// holdIfInherited parks a revocation while another cluster may still use its resource. A parked revocation
// delays no other one of the same resource.
func (l *Lease) holdIfInherited(at token.Instant) {
	if r := &l.Revocation; l.Inherited && !r.Forced && !r.Parked && at < l.LatestEnd() {
		r.Parked, r.Next, r.Attempts, r.Error = true, l.LatestEnd(), 0, ""
	}
}

// IsBelow reports whether the token was issued at path or below it.
func (h *Holder) IsBelow(path string) bool {
	mayMatch := strings.Contains(string(h.Trail), path) // spares most rows the unpacking
	return mayMatch && strings.HasPrefix(h.Trail.Unpack().Last().Path+"/", path+"/")
}

// BelongsTo reports whether the token had one of the entities. Their IDs have a fixed length.
func (h *Holder) BelongsTo(entities []string) bool {
	return slices.ContainsFunc(entities, func(id string) bool { return strings.Contains(h.Entities, id) })
}

// inheritedKey returns the row's key in the index of the inherited rows.
func (l *Lease) inheritedKey() string { return string(l.Owner[:]) + uintKey(l.Seq) }

// Inherit marks the rows that were issued until at as Inherited, but for those of certificates, which have no resource.
// A revocation from before at is not held, because the other cluster has ended that lease itself.
func (t *Table) Inherit(at token.Instant, holderOf func(*Lease) Holder) {
	t.Walk("", "", func(l *Lease) bool {
		if l.Certificate != nil || l.Issued > at {
			return true
		}
		if !l.Inherited {
			l = t.setInherited(l, true, holderOf(l))
		}
		if l.State == Revoking && !l.Revocation.Parked && l.Revocation.Since >= at {
			after := *l
			after.holdIfInherited(at)
			t.requeue(l, &after)
		}
		return true
	})
}

// Release makes an inherited row an ordinary one. Its revocation, if it has one, is due immediately.
func (t *Table) Release(l *Lease, at token.Instant) *Lease {
	if !l.Inherited {
		return l
	}
	if l = t.setInherited(l, false, Holder{}); l.State == Revoking {
		t.RetryNow(l, at, false)
		l, _ = t.Row(l.ID)
	}
	return l
}

func (t *Table) setInherited(l *Lease, inherited bool, holder Holder) *Lease {
	after := *l
	after.Inherited, after.Holder = inherited, holder
	t.usage.addBytes(l, after.bytes()-l.bytes())
	putEntry(&t.rows, l.ID, &after)
	if inherited {
		putEntry(&t.inherited, l.inheritedKey(), l.ID)
	} else {
		removeEntry(&t.inherited, l.inheritedKey())
	}
	return &after
}

// HasInherited reports whether any row is Inherited.
func (t *Table) HasInherited() bool { return ordered.Len(t.inherited) > 0 }

// WalkInherited yields the inherited rows, sorted by their owners.
func (t *Table) WalkInherited(yield func(*Lease) bool) { t.walkInherited("", yield) }

// WalkInheritedOf yields the inherited rows of a token, also those that have ended.
func (t *Table) WalkInheritedOf(owner token.Hash, yield func(*Lease) bool) {
	t.walkInherited(string(owner[:]), yield)
}

func (t *Table) walkInherited(prefix string, yield func(*Lease) bool) {
	walkPrefix(t.inherited, prefix, "", func(_, id string) bool {
		l, _ := t.Row(id)
		return yield(l)
	})
}
