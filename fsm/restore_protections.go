package fsm

import (
	"bytes"
	"cmp"
	"reflect"
	"slices"

	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/setting"
)

// keptProtectionsVersion is the cluster version from which a restore keeps the present locks,
// signing keys and failed logins. Before, the outcome must not depend on the release of the leader.
const keptProtectionsVersion = 4

// keepProtections carries the measures against misuse over from the present state, because a
// restore is often part of the same incident as they are. It returns those that differ from the
// snapshot's.
func (m *Machine) keepProtections(now *Machine) []RestoreChange {
	if now.meta.version < keptProtectionsVersion {
		return nil
	}
	var kept restoreChanges
	m.tokens.keepLocks(&now.tokens, &kept)
	// The private keys are sealed, so they are useless without the present data keys.
	if m.meta.identity.Salt == now.meta.identity.Salt && m.keys.includes(&now.keys) {
		m.rules.keepSigningKeys(now.rules.settings, &kept)
	}
	m.mounts.keepFailedLogins(&now.mounts)
	return kept
}

// keepLocks adds the present locks to those of the snapshot. A lock that was deleted since the
// snapshot returns, together with the tokens that it suspended. The present lock wins if two have
// one name, or if the table has no room for both.
func (ts *Tokens) keepLocks(now *Tokens, kept *restoreChanges) {
	for _, l := range now.locks {
		i, found := ts.locks.search(l.Name)
		if !l.expired(ts.meta.at) && (!found || !reflect.DeepEqual(ts.locks[i].Lock, l.Lock)) {
			kept.add(changeOfLock, RestoreKeeps, l.Name)
		}
	}
	locks := slices.DeleteFunc(slices.Clone(now.locks), func(l *compiledLock) bool { return l.expired(ts.meta.at) })
	for _, l := range ts.locks {
		i, found := locks.search(l.Name)
		if found || l.expired(ts.meta.at) {
			continue
		}
		if with := slices.Insert(slices.Clone(locks), i, l); with.check() == nil {
			locks = with
		} else {
			kept.add(changeOfLock, RestoreOmits, l.Name)
		}
	}
	ts.locks = locks
}

// includes reports whether s has all data keys of other. Keys are never removed, so the last one
// decides.
func (s *keyState) includes(other *keyState) bool {
	last := other.ring.Last()
	k, _ := s.ring.Key(last.Term)
	return reflect.DeepEqual(k, last)
}

// keepSigningKeys replaces the snapshot's keys of identity tokens with the present ones, so that a
// key pair that was rotated away or deleted never signs or verifies again.
func (r *Rules) keepSigningKeys(now setting.Table, kept *restoreChanges) {
	saved := r.settings
	for name := range saved.Below(setting.SigningKeyPrefix) {
		key := setting.SigningKeyPrefix + name
		r.settings, _ = r.settings.With(setting.Entry{Key: key}) // a deletion cannot fail
		if present, _ := now.Get(key); present == nil {
			kept.add(changeOfSigningKey, RestoreOmits, name)
		}
	}
	for name, value := range now.Below(setting.SigningKeyPrefix) {
		key := setting.SigningKeyPrefix + name
		old, _ := saved.Get(key)
		// A full table leaves the key out, and DescribeRestore reports that.
		if r.putSetting(setting.Entry{Key: key, Value: value}) == nil && !bytes.Equal(old, value) {
			kept.add(changeOfSigningKey, RestoreKeeps, name)
		}
	}
}

// keepFailedLogins takes the present failed logins for all mounts that both states have, so that a
// restore neither ends a lockout nor repeats one that has been lifted.
func (t *MountTable) keepFailedLogins(now *MountTable) {
	restored, present := t.uuids(), now.uuids()
	failures := slices.Concat(
		slices.DeleteFunc(t.lockouts.failures.All(), func(f lockout.Failures) bool { return present[f.User.Mount] }),
		slices.DeleteFunc(now.lockouts.failures.All(), func(f lockout.Failures) bool { return !restored[f.User.Mount] }),
	)
	slices.SortStableFunc(failures, func(a, b lockout.Failures) int { return cmp.Compare(a.Last, b.Last) })
	t.lockouts.failures = lockout.New()
	for _, f := range failures[max(0, len(failures)-lockout.MaxUsers):] {
		t.lockouts.failures.Restore(f) // distinct users in their order, so none is refused
	}
}

// uuids returns the set of the UUIDs of the enabled mounts.
func (t *MountTable) uuids() map[string]bool {
	set := make(map[string]bool, t.byPath.Len())
	for _, mt := range t.byPath.All {
		set[mt.UUID] = true
	}
	return set
}
