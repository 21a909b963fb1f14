package core

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
)

// assignOrigin records the makers of a token that its caller creates, unless they can be derived from its
// parent. clients is the trail of the clients that have requested the token in an exchange.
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

// TrailOf returns the trail of a token that need not be stored. parent is the accessor of the parent of a
// batch token. The result is nil for a child that has ended together with the parent that told its origin.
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

// ContainmentPrefix starts the name of the lock as which a token sees a Containment. The name of an
// administrator's lock has no slash.
const ContainmentPrefix = "incident/"

// Containment suspends the credentials that a source covers. Unlike a lock, it has no exemptions.
type Containment struct {
	Lock   Lock
	Source *token.Source
	// Accounts may not log in, whichever entity they belong to by now. It is nil if there are none.
	// The pointer keeps the released type comparable.
	Accounts *[]identity.Account
}

// Containments is derived from the state of a feature, because every request consults it.
type Containments struct {
	All     []Containment
	Sources []*token.Source // of All
	// Stored omits those that can cover no stored token any more, so a past incident costs these nothing.
	Stored []Containment
}

// withContainments puts those of among that cover a trail before the locks.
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

// ContainmentOfAccount returns a containment that refuses the login of a name at the method with that accessor.
// makers are those of the new token.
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

// AccountsOf returns the keys of a name at the login method with that accessor. The first one outlasts a move of
// the method, and the second one its replacement at the same path.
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

// Revived must follow the return of credentials from an earlier state, other than by a restore.
func (m *Machine) Revived() {
	for _, hook := range m.Hooks.Revived {
		hook(m)
	}
}
