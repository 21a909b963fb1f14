package lease

import (
	"maps"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
)

// usage counts the rows of a Table, for its bounds and for metrics.
type usage struct {
	byMount     map[string]int // by UUID
	byOwner     map[uint64]int // by owner number
	intents     int
	intentsIn   map[namespace.ID]int
	bytes       int
	revocations RevocationCounts
	ledger      *namespace.Ledger // may be nil
}

// count adds a row to the counters if n is 1, and subtracts it if n is -1.
func (u *usage) count(l *Lease, n int) {
	if u.byMount == nil {
		u.byMount, u.byOwner, u.intentsIn = map[string]int{}, map[uint64]int{}, map[namespace.ID]int{}
	}
	u.addBytes(l, n*l.bytes())
	u.revocations.count(l, n)
	addCount(u.byMount, l.Mount, n)
	if l.owned() {
		addCount(u.byOwner, l.Number, n)
	}
	if l.State == Intended {
		u.countIntent(l, n)
	}
}

func (u *usage) countIntent(l *Lease, n int) {
	u.intents += n
	addCount(u.intentsIn, namespace.Of(l.ID), n)
}

// CheckTeamIntents returns ErrTeamFull if the team of the row with the ID may not begin another intent. An intent
// lasts as long as the team's server takes, so the team could otherwise pile them up.
func (t *Table) CheckTeamIntents(namespaces namespace.Table, id string) error {
	if t.usage.intents < MaxTeamIntents {
		return nil
	}
	team, count := namespaces.TeamOf(namespace.Of(id)), 0
	for home, n := range t.usage.intentsIn { // order: a sum
		if namespaces.TeamOf(home) == team {
			count += n
		}
	}
	if team != "" && count >= MaxTeamIntents {
		return ErrTeamFull
	}
	return nil
}

func (u *usage) addBytes(l *Lease, bytes int) {
	u.bytes += bytes
	u.ledger.AddMemory(l.ID, bytes)
}

// ReportTo makes the table add each later change of its rows to a ledger.
func (t *Table) ReportTo(ledger *namespace.Ledger) { t.usage.ledger = ledger }

// CountInto adds all rows to a ledger.
func (t *Table) CountInto(ledger *namespace.Ledger) {
	ordered.From(t.rows, namespace.Mark, func(id string, l *Lease) bool {
		ledger.AddMemory(id, l.bytes())
		return id < namespace.AfterMark
	})
}

func addCount[K comparable](counts map[K]int, key K, n int) {
	if counts[key] += n; counts[key] == 0 {
		delete(counts, key)
	}
}

func (u *usage) equal(other *usage) bool {
	return u.revocations == other.revocations && u.bytes == other.bytes && u.intents == other.intents &&
		maps.Equal(u.byMount, other.byMount) && maps.Equal(u.byOwner, other.byOwner) &&
		maps.Equal(u.intentsIn, other.intentsIn)
}

// RevocationCounts counts revocations.
type RevocationCounts struct {
	Pending  int // not tried yet
	Retrying int // failed, and will be retried
	Parked   int // failed, and retried only on request
	Held     int // those of Parked that have not failed; see Lease.IsHeld
}

// ByState returns the counts by the states that the API shows, in which a held revocation is not parked.
func (t RevocationCounts) ByState() map[string]int {
	return map[string]int{"pending": t.Pending, "retrying": t.Retrying, "parked": t.Parked - t.Held, "held": t.Held}
}

// count adds n to the counter that applies to l.
func (t *RevocationCounts) count(l *Lease, n int) {
	switch {
	case l.State != Revoking:
	case l.Revocation.Parked:
		t.Parked += n
		if l.IsHeld() {
			t.Held += n
		}
	case l.Revocation.Attempts > 0:
		t.Retrying += n
	default:
		t.Pending += n
	}
}

// RevocationCounts returns how many revocations there are.
func (t *Table) RevocationCounts() RevocationCounts { return t.usage.revocations }

// OfMount returns how many rows a mount has.
func (t *Table) OfMount(uuid string) int { return t.usage.byMount[uuid] }

// Footprint returns the estimated memory of all rows and their index entries.
func (t *Table) Footprint() int { return footprint.Text(t.usage.bytes) }
