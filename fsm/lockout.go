package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/token"
)

// Lockouts holds the failed logins of all mounts, and decides which users are locked out.
type Lockouts struct {
	failures *lockout.Table
	meta     *metadata
}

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
		return refuse(Invalid, "a user's name has 1 to %d bytes, this one has %d", lockout.MaxAlias, len(c.Alias))
	}
	mt, ok := m.mounts.mountAt(c.Mount, c.UUID)
	if !ok {
		return Result{}
	}
	user := lockout.User{Mount: c.UUID, Alias: c.Alias}
	rule, on := lockoutRule(&mt)
	if on && m.meta.version >= 1 && !m.mounts.lockouts.failures.Has(user) {
		m.mounts.lockouts.failures.MakeRoom()
	}
	if on && !m.mounts.lockouts.failures.Fail(user, rule, x.at) {
		return refuse(Forbidden, "permission denied")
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
	if m.mounts.lockouts.failures.Clear(lockout.User{Mount: c.UUID, Alias: c.Alias}) {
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

func (lo *Lockouts) restore(f lockout.Failures) error {
	if !lo.failures.Restore(f) {
		return fmt.Errorf("failures of %q out of order", f.User.Alias)
	}
	return nil
}
