package failedlogin

import (
	"fmt"
	"slices"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Lockouts holds the failed logins of all mounts, and decides which users are locked out.
type Lockouts struct {
	failures *lockout.Table
	meta     *core.Metadata
}

// Of returns the failed logins.
func Of(m *core.Machine) *Lockouts { return core.AreaOf[*Lockouts](m) }

func (lo *Lockouts) Init(m *core.Machine) { *lo = Lockouts{failures: lockout.New(), meta: &m.Meta} }

// RecordLoginFailure counts a failed login. Too many failures lock the user out, as configured for
// the mount.
type RecordLoginFailure struct {
	Mount string `cbor:"1,keyasint"` // path of the mount
	UUID  string `cbor:"2,keyasint"` // of the mount
	Alias string `cbor:"3,keyasint"`
}

func (*RecordLoginFailure) Kind() core.Kind                      { return KindRecordLoginFailure }
func (*RecordLoginFailure) Scoped()                              {}
func (*RecordLoginFailure) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }

// Apply refuses the failure of a locked-out user. Parallel guesses would otherwise
// get more answers than sequential ones. It ignores missing mounts and mounts without lockout.
func (c *RecordLoginFailure) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if c.Alias == "" || len(c.Alias) > lockout.MaxAlias {
		return core.Refuse(core.Invalid, refusal.UserNameLength, lockout.MaxAlias, len(c.Alias))
	}
	mt, _, ok := x.ResolveMount(m, c.Mount, c.UUID)
	if !ok {
		return core.Result{}
	}
	user := lockout.User{Mount: mt.UUID, Alias: c.Alias}
	rule, on := lockoutRule(&mt)
	if on && m.Meta.Supports(core.FairEvictionVersion) && !Of(m).failures.Has(user) {
		Of(m).failures.MakeRoom()
		Of(m).failures.Trim(m.Budget.EvictingLimit())
	}
	if on && !Of(m).failures.FailIn(m.Namespaces.Table.TeamOf(namespace.Of(mt.Path)), user, rule, x.At) {
		return core.Refuse(core.Forbidden, refusal.PermissionDenied)
	}
	return core.Result{}
}

// UnlockUser forgets the failed logins of a user. Having none is no error.
type UnlockUser struct {
	Caller core.Caller `cbor:"1,keyasint"`
	UUID   string      `cbor:"2,keyasint"` // of the mount
	Alias  string      `cbor:"3,keyasint"`
}

func (*UnlockUser) Kind() core.Kind                      { return KindUnlockUser }
func (*UnlockUser) Scoped()                              {}
func (*UnlockUser) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (c *UnlockUser) Sender() core.Caller                { return c.Caller }

func (c *UnlockUser) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if mt, ok := x.ResolveMountUUID(m, c.UUID); ok && Of(m).failures.Clear(lockout.User{Mount: mt.UUID, Alias: c.Alias}) {
		return core.Result{Count: 1}
	}
	return core.Result{}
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
	return on && lo.failures.Locked(lockout.User{Mount: mt.UUID, Alias: alias}, rule, lo.meta.Now(now))
}

// admitLogin refuses a user who is locked out.
func admitLogin(m *core.Machine, t *core.Transact, alias string) (r core.Result, ok bool) {
	if mt, _ := m.Mounts.Get(t.Mount); alias != "" && Of(m).LockedOut(&mt, alias, m.Meta.At) {
		return core.Refuse(core.Forbidden, refusal.PermissionDenied), false
	}
	return r, true
}

// PrepareListing returns a function that lists the locked-out aliases by the UUIDs of the mounts. The function
// reads an immutable copy, so it needs no lock.
func (lo *Lockouts) PrepareListing(mounts []mount.Mount, now token.Instant) func() map[string][]string {
	rules := map[string]lockout.Rule{}
	for i := range mounts {
		if rule, on := lockoutRule(&mounts[i]); on {
			rules[mounts[i].UUID] = rule
		}
	}
	failures, now := lo.failures.Freeze(), lo.meta.Now(now)
	return func() map[string][]string { return lockout.LockedByMount(failures, rules, now) }
}

// LockedUsers returns the aliases of the locked-out users of a mount.
func (lo *Lockouts) LockedUsers(mt *mount.Mount, now token.Instant) []string {
	rule, on := lockoutRule(mt)
	if !on {
		return nil
	}
	return lo.failures.LockedAt(mt.UUID, rule, lo.meta.Now(now))
}

// Check verifies that all failed logins belong to a mount.
func (lo *Lockouts) Check(m *core.Machine) error {
	known := m.Mounts.UUIDs()
	for uuid := range ordered.All(m.Mounts.Disabled) {
		known[uuid] = true
	}
	for _, f := range lo.failures.All() {
		if !known[f.User.Mount] || f.Last > lo.meta.At || f.Count == 0 {
			return fmt.Errorf("%d failures of %q at mount %q, known %v, at %d, the machine is at %d",
				f.Count, f.User.Alias, f.User.Mount, known[f.User.Mount], f.Last, lo.meta.At)
		}
	}
	return nil
}

func (lo *Lockouts) Memory() []core.MemoryCount {
	return core.CountedAs("failed_logins", func() int { return lo.failures.Footprint() })
}

func (*Lockouts) BelongsTo() core.Side { return core.Data }
func (*Lockouts) Scoped()              {}

// Merge takes the present failed logins for all mounts that both states have, so that a restore
// neither ends a lockout nor repeats one that has been lifted.
func (lo *Lockouts) Merge(mg *core.RestoreMerge) {
	if !mg.KeepsProtections() {
		return
	}
	restored, present := mg.Restored.Mounts.UUIDs(), mg.Present.Mounts.UUIDs()
	lo.failures = lockout.Merged(
		slices.DeleteFunc(lo.failures.All(), func(f lockout.Failures) bool { return present[f.User.Mount] }),
		slices.DeleteFunc(Of(mg.Present).failures.All(), func(f lockout.Failures) bool {
			return !restored[f.User.Mount]
		}),
	)
}

// RowFailures is the kind of the snapshot rows of failed logins.
const RowFailures core.RowKind = 51

func (lo *Lockouts) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowFailures, "failed_logins", lo.restore)}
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

func (lo *Lockouts) Freeze(*core.Machine) core.FrozenArea {
	return frozenLockouts{lo.failures.Freeze()}
}
func (f frozenLockouts) Rows() []core.RowSet {
	return []core.RowSet{core.RowsOf(RowFailures, ordered.Values(f.failures))}
}
func (f frozenLockouts) Portable() core.FrozenArea { return f }
