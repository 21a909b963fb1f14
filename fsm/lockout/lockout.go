// Package lockout counts failed logins, so that every node refuses password guessing.
//
// Contract: a Table holds at most MaxUsers users. When it is full, Fail evicts the user with the
// oldest last failure, unless MakeRoom was called before. Equal calls give equal tables.
package lockout

import (
	"cmp"
	"container/list"
	"encoding/binary"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// MaxUsers bounds the users of a Table, which also counts failures of names that do not exist.
const MaxUsers = 1 << 16

// MaxAlias bounds the bytes of a user's name.
const MaxAlias = 512

// User identifies the user of a failed login by the UUID of the mount and the alias.
type User struct {
	Mount string `cbor:"1,keyasint"`
	Alias string `cbor:"2,keyasint"`
}

// Failures are the consecutive failed logins of one user.
type Failures struct {
	User  User          `cbor:"1,keyasint"`
	Count uint32        `cbor:"2,keyasint"`
	Last  token.Instant `cbor:"3,keyasint"`
	// Team is that of the mount; see namespace.Table.TeamOf.
	Team namespace.ID `cbor:"4,keyasint,omitempty"`
}

// Rule holds the lockout settings; see mount.Lockout.
type Rule struct {
	Threshold       uint32
	Duration, Reset time.Duration
}

// Table holds the failed logins of all users.
type Table struct {
	users map[User]*entry
	// order holds the failures by the number of the last one. It is persistent, for Freeze.
	order  ordered.Tree[Failures]
	next   uint64                 // number of the next failure
	latest token.Instant          // time of the last failure
	teams  map[namespace.ID]*team // without empty ones
}

// team holds the entries of one team, or of the root namespace.
type team struct {
	users int
	// ranks groups the entries by failure count, each list in the order of the failures. The last rank
	// includes all higher counts.
	ranks [8]list.List
}

// entry is a user with failures.
type entry struct {
	Failures
	place *list.Element // in its rank
	key   string        // in Table.order
}

func (tm *team) rank(e *entry) *list.List {
	return &tm.ranks[min(int(e.Count), len(tm.ranks))-1]
}

// unlink removes an entry from everything but Table.order.
func (t *Table) unlink(e *entry) {
	tm := t.teams[e.Team]
	tm.rank(e).Remove(e.place)
	if tm.users--; tm.users == 0 {
		delete(t.teams, e.Team)
	}
	delete(t.users, e.User)
}

// MakeRoom evicts one user if the table is full: the oldest of those with the fewest failures, in the
// team with the most users. A flood of names that fail once therefore cannot unlock a locked-out user,
// and no flood unlocks one of a team with fewer users.
func (t *Table) MakeRoom() {
	if len(t.users) >= MaxUsers {
		t.evict()
	}
}

// userBytes is the estimated memory of a user's entry without its texts.
const userBytes = 384

// trimStep users are larger than the largest one, so Trim keeps up with Fail.
const trimStep = 8

// Footprint returns the estimated memory of the table.
func (t *Table) Footprint() int {
	return len(t.users)*userBytes + footprint.Text(ordered.Weight(t.order))
}

// Trim evicts users in the order of MakeRoom while Footprint exceeds limit, at most trimStep of
// them. A limit of 0 evicts nobody.
func (t *Table) Trim(limit int) {
	for i := 0; i < trimStep && limit > 0 && t.Footprint() > limit; i++ {
		t.evict()
	}
}

func (u User) size() int { return len(u.Mount) + len(u.Alias) }

func (t *Table) evict() {
	largest, largestID := new(team), namespace.ID("")
	for id, tm := range t.teams { // order: a maximum, with the ID for equal sizes
		if tm.users > largest.users || tm.users == largest.users && id > largestID {
			largest, largestID = tm, id
		}
	}
	for i := range largest.ranks {
		if first := largest.ranks[i].Front(); first != nil {
			t.Clear(first.Value.(*entry).User)
			return
		}
	}
}

// New returns an empty Table.
func New() *Table { return &Table{users: map[User]*entry{}, teams: map[namespace.ID]*team{}} }

// Len returns how many users have failures.
func (t *Table) Len() int { return len(t.users) }

// Locked reports whether u is locked out at the given time.
func (t *Table) Locked(u User, r Rule, at token.Instant) bool {
	f, ok := t.find(u)
	return ok && f.locks(r, at)
}

func (f *Failures) locks(r Rule, at token.Instant) bool {
	return f.Count >= r.Threshold && at.Sub(f.Last) < r.Duration
}

func (t *Table) find(u User) (*Failures, bool) {
	e, ok := t.users[u]
	if !ok {
		return nil, false
	}
	return &e.Failures, true
}

// Fail counts a failed login and reports whether it did. Failures of a locked-out user do not
// count: they reveal nothing to an attacker and must not extend the lockout.
func (t *Table) Fail(u User, r Rule, at token.Instant) bool { return t.FailIn("", u, r, at) }

// FailIn is Fail for a mount of a team.
func (t *Table) FailIn(team namespace.ID, u User, r Rule, at token.Instant) bool {
	f := Failures{User: u, Count: 1, Last: at, Team: team}
	switch old, ok := t.find(u); {
	case !ok && len(t.users) >= MaxUsers:
		for _, oldest := range ordered.All(t.order) {
			t.Clear(oldest.User)
			break
		}
	case !ok:
	case old.locks(r, at):
		return false
	case old.Count < r.Threshold && at.Sub(old.Last) < r.Reset:
		f.Count = old.Count + 1
	}
	t.Clear(u)
	t.push(f)
	return true
}

// push adds a user whose last failure is the latest of all.
func (t *Table) push(f Failures) {
	e := &entry{Failures: f, key: string(binary.BigEndian.AppendUint64(nil, t.next))}
	tm := t.teams[f.Team]
	if tm == nil {
		tm = new(team)
		t.teams[f.Team] = tm
	}
	tm.users++
	e.place = tm.rank(e).PushBack(e)
	t.users[f.User], t.order = e, ordered.Put(t.order, e.key, f, f.User.size())
	t.next, t.latest = t.next+1, f.Last
}

// Has reports whether failures of u are remembered.
func (t *Table) Has(u User) bool {
	_, ok := t.users[u]
	return ok
}

// Clear forgets the failures of u, and reports whether there were any.
func (t *Table) Clear(u User) bool {
	e, ok := t.users[u]
	if ok {
		t.unlink(e)
		t.order = ordered.Delete(t.order, e.key)
	}
	return ok
}

// ClearMount forgets all failures at a mount.
func (t *Table) ClearMount(uuid string) {
	t.order = ordered.DeleteFunc(t.order, func(f Failures) bool {
		if f.User.Mount != uuid {
			return false
		}
		t.unlink(t.users[f.User])
		return true
	})
}

// All returns all failures, the oldest first.
func (t *Table) All() []Failures { return ordered.Values(t.order) }

// Freeze returns an immutable copy in constant time. Its values are those of All.
func (t *Table) Freeze() ordered.Tree[Failures] { return t.order }

// LockedAt returns the locked-out aliases of a mount, in the order of their last failures.
func (t *Table) LockedAt(uuid string, r Rule, at token.Instant) []string {
	return LockedByMount(t.order, map[string]Rule{uuid: r}, at)[uuid]
}

// LockedByMount is LockedAt for a result of Freeze and several mounts. Both maps have UUIDs as keys.
func LockedByMount(failures ordered.Tree[Failures], rules map[string]Rule, at token.Instant) map[string][]string {
	names := map[string][]string{}
	for _, f := range ordered.All(failures) {
		if r, ok := rules[f.User.Mount]; ok && f.locks(r, at) {
			names[f.User.Mount] = append(names[f.User.Mount], f.User.Alias)
		}
	}
	return names
}

// Restore adds the next element of All. It returns false if f is invalid or out of order.
func (t *Table) Restore(f Failures) bool {
	if _, ok := t.users[f.User]; ok || f.Count == 0 || len(t.users) >= MaxUsers {
		return false
	}
	if t.latest > f.Last {
		return false
	}
	t.push(f)
	return true
}

// Merged returns a table with the most recent of the failures, whose users must be distinct.
func Merged(lists ...[]Failures) *Table {
	failures, t := slices.Concat(lists...), New()
	slices.SortStableFunc(failures, func(a, b Failures) int { return cmp.Compare(a.Last, b.Last) })
	for _, f := range failures[max(0, len(failures)-MaxUsers):] {
		t.Restore(f) // distinct users in their order, so none is refused
	}
	return t
}
