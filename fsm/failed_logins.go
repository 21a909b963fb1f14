package fsm

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Lockouts holds the failed logins of all mounts, and decides which users are locked out.
type Lockouts struct {
	failures *lockout.Table
	meta     *metadata
}

func (lo *Lockouts) init(m *Machine) { *lo = Lockouts{failures: lockout.New(), meta: &m.meta} }

// RecordLoginFailure counts a failed login. Too many failures lock the user out, as configured for
// the mount.
type RecordLoginFailure struct {
	Mount string `cbor:"1,keyasint"` // path of the mount
	UUID  string `cbor:"2,keyasint"` // of the mount
	Alias string `cbor:"3,keyasint"`
}

func (*RecordLoginFailure) Kind() Kind { return KindRecordLoginFailure }

// apply refuses the failure of a locked-out user. Parallel guesses would otherwise
// get more answers than sequential ones. It ignores missing mounts and mounts without lockout.
func (c *RecordLoginFailure) apply(m *Machine, x *applyContext) Result {
	if c.Alias == "" || len(c.Alias) > lockout.MaxAlias {
		return refuse(Invalid, refusal.UserNameLength, lockout.MaxAlias, len(c.Alias))
	}
	mt, ok := m.mounts.mountAt(c.Mount, c.UUID)
	if !ok {
		return Result{}
	}
	user := lockout.User{Mount: c.UUID, Alias: c.Alias}
	rule, on := lockoutRule(&mt)
	if on && m.meta.supports(fairEvictionVersion) && !m.lockouts.failures.Has(user) {
		m.lockouts.failures.MakeRoom()
		m.lockouts.failures.Trim(m.budget.evictingLimit())
	}
	if on && !m.lockouts.failures.Fail(user, rule, x.at) {
		return refuse(Forbidden, refusal.PermissionDenied)
	}
	return Result{}
}

// UnlockUser forgets the failed logins of a user. Having none is no error.
type UnlockUser struct {
	Caller Caller `cbor:"1,keyasint"`
	UUID   string `cbor:"2,keyasint"` // of the mount
	Alias  string `cbor:"3,keyasint"`
}

func (*UnlockUser) Kind() Kind       { return KindUnlockUser }
func (c *UnlockUser) caller() Caller { return c.Caller }

func (c *UnlockUser) apply(m *Machine, _ *applyContext) Result {
	if m.lockouts.failures.Clear(lockout.User{Mount: c.UUID, Alias: c.Alias}) {
		return Result{Count: 1}
	}
	return Result{}
}

// lockoutRule returns the lockout settings of a mount, false if they are disabled.
func lockoutRule(mt *mount.Mount) (lockout.Rule, bool) {
	l := mt.Tuning.Lockout.Resolved()
	return lockout.Rule{Threshold: l.Threshold, Duration: l.Duration, Reset: l.Reset}, !l.Disabled
}

// Failures returns the users with failed logins, sorted by the time of the last failure.
func (lo *Lockouts) Failures() []lockout.Failures { return lo.failures.All() }

// HasFailures reports whether the user alias of a mount has failed logins.
func (lo *Lockouts) HasFailures(uuid, alias string) bool {
	return lo.failures.Has(lockout.User{Mount: uuid, Alias: alias})
}

// LockedOut reports whether the user alias is locked out of a mount.
func (lo *Lockouts) LockedOut(mt *mount.Mount, alias string, now token.Instant) bool {
	rule, on := lockoutRule(mt)
	return on && lo.failures.Locked(lockout.User{Mount: mt.UUID, Alias: alias}, rule, lo.meta.now(now))
}

// lockedNow reports whether a user is locked out of a mount.
func (lo *Lockouts) lockedNow(mt mount.Mount, user lockout.User) bool {
	rule, on := lockoutRule(&mt)
	return on && user.Alias != "" && lo.failures.Locked(user, rule, lo.meta.at)
}

// LockedUsers returns the aliases of the locked-out users of a mount.
func (lo *Lockouts) LockedUsers(mt *mount.Mount, now token.Instant) []string {
	rule, on := lockoutRule(mt)
	if !on {
		return nil
	}
	return lo.failures.LockedAt(mt.UUID, rule, lo.meta.now(now))
}

// check verifies that all failed logins belong to a mount.
func (lo *Lockouts) check(m *Machine) error {
	known := m.mounts.uuids()
	for uuid := range ordered.All(m.mounts.disabled) {
		known[uuid] = true
	}
	for _, f := range lo.failures.All() {
		if !known[f.User.Mount] || f.Last > lo.meta.at || f.Count == 0 {
			return fmt.Errorf("%d failures of %q at mount %q, known %v, at %d, the machine is at %d",
				f.Count, f.User.Alias, f.User.Mount, known[f.User.Mount], f.Last, lo.meta.at)
		}
	}
	return nil
}

func (lo *Lockouts) memory() []memoryCount {
	return []memoryCount{{"failed_logins", func() int { return lo.failures.Footprint() }}}
}

// merge takes the present failed logins for all mounts that both states have, so that a restore
// neither ends a lockout nor repeats one that has been lifted.
func (lo *Lockouts) merge(mg *restoreMerge) {
	if !mg.keepsProtections() {
		return
	}
	restored, present := mg.restored.mounts.uuids(), mg.present.mounts.uuids()
	lo.failures = lockout.Merged(
		slices.DeleteFunc(lo.failures.All(), func(f lockout.Failures) bool { return present[f.User.Mount] }),
		slices.DeleteFunc(mg.present.lockouts.failures.All(), func(f lockout.Failures) bool {
			return !restored[f.User.Mount]
		}),
	)
}

// RowFailures is the kind of the snapshot rows of failed logins.
const RowFailures RowKind = 51

func (lo *Lockouts) rowTypes(*Restorer) []rowType {
	return []rowType{{RowFailures, "failed_logins", decoding(lo.restore)}}
}

func (lo *Lockouts) restore(f lockout.Failures) error {
	if !lo.failures.Restore(f) {
		return fmt.Errorf("failures of %q out of order", f.User.Alias)
	}
	return nil
}

// frozenLockouts is an immutable copy of Lockouts.
type frozenLockouts struct {
	failures ordered.Tree[lockout.Failures]
}

func (lo *Lockouts) freeze(*Machine) frozenArea { return frozenLockouts{lo.failures.Freeze()} }
func (f frozenLockouts) rows() []rowSet {
	return []rowSet{rowsOf(RowFailures, ordered.Values(f.failures))}
}
func (f frozenLockouts) portable() frozenArea { return f }
