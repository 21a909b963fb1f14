// Package lockout counts failed logins, so that every node refuses password guessing.
//
// Contract: a Table holds at most MaxUsers users. When it is full, Fail evicts the user with the
// oldest last failure, unless MakeRoom was called before. Equal calls give equal tables.
package lockout

import (
	"container/list"
	"time"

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
}

// Rule holds the lockout settings; see mount.Lockout.
type Rule struct {
	Threshold       uint32
	Duration, Reset time.Duration
}

// Table holds the failed logins of all users.
type Table struct {
	users map[User]*list.Element
	order list.List // of *entry; the last failure is at the end
	// ranks groups the same entries by failure count, each list in the same order. The last rank
	// includes all higher counts.
	ranks [8]list.List
}

// entry is a user with failures.
type entry struct {
	Failures
	place *list.Element // in its rank
}

func (t *Table) rank(e *entry) *list.List {
	return &t.ranks[min(int(e.Count), len(t.ranks))-1]
}

// MakeRoom evicts one user if the table is full: the oldest of those with the fewest failures. A
// flood of names that fail once therefore cannot unlock a locked-out user.
func (t *Table) MakeRoom() {
	if len(t.users) < MaxUsers {
		return
	}
	for i := range t.ranks {
		if first := t.ranks[i].Front(); first != nil {
			t.Clear(first.Value.(*entry).User)
			return
		}
	}
}

// New returns an empty Table.
func New() *Table { return &Table{users: map[User]*list.Element{}} }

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
	return &e.Value.(*entry).Failures, true
}

// Fail counts a failed login and reports whether it did. Failures of a locked-out user do not
// count: they reveal nothing to an attacker and must not extend the lockout.
func (t *Table) Fail(u User, r Rule, at token.Instant) bool {
	e, ok := t.users[u]
	if !ok {
		if len(t.users) >= MaxUsers {
			t.Clear(t.order.Front().Value.(*entry).User)
		}
		t.push(Failures{User: u, Count: 1, Last: at})
		return true
	}
	f := e.Value.(*entry)
	switch {
	case f.locks(r, at):
		return false
	case f.Count >= r.Threshold || at.Sub(f.Last) >= r.Reset:
		t.rank(f).Remove(f.place)
		f.Count = 1
	default:
		t.rank(f).Remove(f.place)
		f.Count++
	}
	f.Last = at
	f.place = t.rank(f).PushBack(f)
	t.order.MoveToBack(e)
	return true
}

// push adds a user whose last failure is the latest of all.
func (t *Table) push(f Failures) {
	e := &entry{Failures: f}
	e.place = t.rank(e).PushBack(e)
	t.users[f.User] = t.order.PushBack(e)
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
		f := e.Value.(*entry)
		t.rank(f).Remove(f.place)
		t.order.Remove(e)
		delete(t.users, u)
	}
	return ok
}

// ClearMount forgets all failures at a mount.
func (t *Table) ClearMount(uuid string) {
	for e := t.order.Front(); e != nil; {
		next := e.Next()
		if u := e.Value.(*entry).User; u.Mount == uuid {
			t.Clear(u)
		}
		e = next
	}
}

// All returns all failures, the oldest first.
func (t *Table) All() []Failures {
	all := make([]Failures, 0, len(t.users))
	for e := t.order.Front(); e != nil; e = e.Next() {
		all = append(all, e.Value.(*entry).Failures)
	}
	return all
}

// LockedAt returns the locked-out aliases of a mount, in the order of their last failures.
func (t *Table) LockedAt(uuid string, r Rule, at token.Instant) []string {
	var names []string
	for e := t.order.Front(); e != nil; e = e.Next() {
		if f := e.Value.(*entry); f.User.Mount == uuid && f.locks(r, at) {
			names = append(names, f.User.Alias)
		}
	}
	return names
}

// Restore adds the next element of All. It returns false if f is invalid or out of order.
func (t *Table) Restore(f Failures) bool {
	if _, ok := t.users[f.User]; ok || f.Count == 0 || len(t.users) >= MaxUsers {
		return false
	}
	if last := t.order.Back(); last != nil && last.Value.(*entry).Last > f.Last {
		return false
	}
	t.push(f)
	return true
}
