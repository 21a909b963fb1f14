package core

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// assignOrigin stores in a new token the trail of its makers, unless that trail can be derived from
// the token's parent. In a token exchange, clients is the trail of the clients that have requested
// the token.
func (ts *Tokens) assignOrigin(rec *token.Record, clients token.Origin, x *ApplyContext) {
	switch maker := ts.Forest.Token(x.Caller); {
	case x.Caller == 0 || !ts.Meta.Supports(OriginVersion):
	case clients != "" && ts.Meta.Supports(WholeIncidentVersion):
		trail := maker.Trail().RotatedBy(clients.Unpack(), token.StepIDOf(rec.Accessor), x.At)
		rec.Login.Origin = ts.Shorten(trail).Pack()
	case rec.Orphan() || !maker.TellsOrigin():
		rec.Login.Origin = ts.Shorten(maker.Trail()).Pack()
	}
}

// Shorten bounds a trail that is passed on to a new credential, and keeps the steps that incidents depend on.
func (ts *Tokens) Shorten(t token.Trail) token.Trail { return t.Shortened(ts.Containments.Sources) }

// TrailOf returns the trail of a token that need not be stored. For a batch token, parent is the
// accessor of its parent. The result is nil for a child that stores no origin, if both the child
// and its parent have ended.
func (ts *Tokens) TrailOf(rec *token.Record, parent token.Accessor) token.Trail {
	if ref := ts.FindLive(Target{Accessor: rec.Accessor}); ref != 0 {
		return ts.Forest.Token(ref).Trail()
	}
	own := rec.Step()
	maker := Target{Accessor: parent}
	if rec.Orphan() || rec.Login.Origin != "" {
		return rec.Login.Makers(own.Kind).Then(own)
	}
	if parent == "" {
		maker.Token = rec.Parent
	}
	if ref := ts.FindLive(maker); ref != 0 {
		return ts.Forest.Token(ref).Trail()[:1].Then(own)
	}
	return nil
}

// ContainmentPrefix starts the name under which a Containment appears among the locks of a token.
// That name cannot collide with the name of an administrator's lock, which has no slash.
const ContainmentPrefix = "incident/"

// Containment suspends the credentials that a source covers. Unlike a lock, it has no exemptions.
type Containment struct {
	Lock   Lock
	Source *token.Source
	// Accounts may not log in, whichever entity they belong to by now. It is nil if there are none.
	// The pointer keeps the released type comparable.
	Accounts *[]identity.Account
}

// Containments holds the containments of the incidents. The incident feature derives it from its
// own state, and the core holds it because every request consults it.
type Containments struct {
	All     []Containment
	Sources []*token.Source // of All
	// Stored is All without the containments that can no longer cover a stored token. A closed
	// incident therefore costs the requests of stored tokens nothing.
	Stored []Containment
}

// withContainments prepends to locks the lock of each containment in among that covers the trail t.
func withContainments(locks []Lock, among []Containment, t token.Trail) []Lock {
	for _, c := range slices.Backward(among) {
		if c.Source.Covers(t) {
			locks = slices.Insert(locks, 0, c.Lock)
		}
	}
	return locks
}

// ContainmentsOf returns the containments that cover the credential with a trail.
func (ts *Tokens) ContainmentsOf(t token.Trail) []Lock {
	return withContainments(nil, ts.Containments.All, t)
}

// ContainmentOfAccount returns the lock of a containment that refuses the login of name at the
// login method with that accessor. makers is the origin of the token that the login would issue.
func (m *Machine) ContainmentOfAccount(accessor, name string, makers token.Origin) (l Lock, contained bool) {
	var own []identity.Account
	for _, c := range m.Tokens.Containments.Stored {
		if c.Accounts == nil {
			continue
		}
		if own == nil {
			own = m.AccountsOf(accessor, name)
		}
		isOwn := func(a identity.Account) bool { return slices.Contains(own, a) }
		if slices.ContainsFunc(*c.Accounts, isOwn) && !c.Source.SparesAll(makers.Unpack()) {
			return c.Lock, true
		}
	}
	return l, false
}

// AccountsOf returns the keys that identify the account name at the login method with that
// accessor. The first key has the accessor, so it still matches after the method has moved. The
// second key has the path, so it still matches after another method has replaced this one there.
func (m *Machine) AccountsOf(accessor, name string) []identity.Account {
	keys := []identity.Account{identity.AccountAt(accessor, accessor, name)}
	if mt, enabled := m.Mounts.ByAccessor(accessor); enabled {
		keys = append(keys, identity.AccountAt(mt.Path, accessor, name))
	}
	return keys
}

// LocksOf returns the containments and the locks that suspend a token at now.
func (ts *Tokens) LocksOf(ref forest.Ref, now token.Instant) []Lock {
	if len(ts.Containments.Stored) == 0 {
		return ts.plainLocksOf(ref, now)
	}
	return withContainments(ts.plainLocksOf(ref, now), ts.Containments.Stored, ts.Forest.Token(ref).Trail())
}

// BatchLocks returns the containments and the locks that suspend a batch token.
func (ts *Tokens) BatchLocks(b *BatchToken, now token.Instant) []Lock {
	if len(ts.Containments.All) == 0 {
		return ts.plainBatchLocks(b, now)
	}
	trail := ts.TrailOf(new(ts.batchRecord(b, token.Hash{})), b.Parent)
	return withContainments(ts.plainBatchLocks(b, now), ts.Containments.All, trail)
}

func isContained(locks []Lock) bool {
	return len(locks) > 0 && strings.HasPrefix(locks[0].Name, ContainmentPrefix)
}

// Contained reports whether one of the locks is a Containment.
func (s *TokenStatus) Contained() bool { return isContained(s.Locks) }

// Revived runs the hooks for credentials that have returned from an earlier state, such as those in
// a recovered mount, so that incidents end them again. Call it after such a return. A restore does
// not call it, and an undo instead leaves out the tokens that an incident has ended.
func (m *Machine) Revived() {
	for _, hook := range m.Hooks.Revived {
		hook(m)
	}
}
