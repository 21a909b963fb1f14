package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	// endCheckInterval is how often a follower lists the store, to tell a missing object from the end.
	endCheckInterval = 15 * time.Second
	// reloadInterval is how often a follower that damage has stopped looks for a base beyond it.
	reloadInterval = 30 * time.Second
)

// follower replays the archive of a standby.
type follower struct {
	svc     *Service
	archive *archive.Archive
	config  configVersion   // that opened it
	cursor  *archive.Cursor // nil without a state that can be trusted
	damage  error           // that keeps the cursor from the end
	rival   archive.Tenure  // the last result of LatestRival

	checkedEnd, reloaded time.Time
	hasReadStore         bool // to its end, at least once

	// These fields describe the copies of the members. copyKeys have opened the one that was loaded last.
	surveyed, copyFailed time.Time
	copyKeys             []seal.Key

	// keyRefusal is the result of checkOwnKeys at the time checkedKeysAt, for the seal keys of this cluster and
	// the primary.
	keyRefusal    error
	checkedKeys   [2]keyring.SealID
	checkedKeysAt time.Time

	writes    writeCheck // on which a promotion depends
	lead      clockLead
	announced announcement

	// roots are the root tokens that this cluster has in common with the primary. They are nil before the search
	// for them.
	roots []token.Record
	// outdated is why the last step has not confirmed them, or nil.
	outdated error
}

func (f *follower) close() {
	if f.archive != nil {
		f.archive.Close()
	}
}

func (f *follower) status() (st fsm.ArchiveStatus) {
	if f.cursor == nil {
		return st
	}
	m := f.cursor.Machine()
	primary := m.Maintenance().Archive()
	st.Last, st.Verified, st.Primary = f.cursor.Moment(), f.cursor.Verified().Index, m.ClusterIdentity().ClusterID
	st.Primary = cmp.Or(f.successor(), st.Primary)
	st.Demoted, st.Expected = f.endsWithDemotion(0) && !f.hasRival(), primary.HasStandby
	st.Site = &fsm.StandbySite{NeedsRotation: errors.Is(f.keyRefusal, archive.ErrNeedsRotation)}
	var tooOld error
	f.svc.cfg.Replica.View(func(own *fsm.Machine) {
		if st.Site.Lacks = own.LackedSettings(m); own.ClusterVersion() < m.ClusterVersion() {
			tooOld = fmt.Errorf("the primary has cluster version %d: upgrade all nodes of this site", m.ClusterVersion())
		}
	})
	if err := cmp.Or(f.keyRefusal, f.checkSavedKeys(), f.writes.err, f.announced.err, tooOld, f.checkAging()); err != nil {
		st.Error = "this standby cannot be promoted: " + err.Error()
	}
	return st
}

// followsItself reports whether the state at the cursor is that of this cluster as the primary.
func (f *follower) followsItself() bool {
	return f.cursor.Machine().ClusterIdentity().ClusterID == f.svc.clusterID()
}

// endsWithDemotion reports whether the primary was demoted, and no other cluster has written to the chain since.
func (f *follower) endsWithDemotion(ownClaims int) bool {
	return f.cursor.Machine().Maintenance().Archive().Role == fsm.RoleDemoting && f.cursor.Claims() == ownClaims
}

// hasRival reports whether another cluster may have served after the followed state.
func (f *follower) hasRival() bool { return f.rival.Since > f.cursor.Tenure().Since }

// isBehindOwnState reports whether the archive ends before the last write of this cluster as the primary. Either
// its successor has archived nothing, or the store has lost objects.
func (f *follower) isBehindOwnState(c fsm.ArchiveConfig) bool {
	followed := f.cursor.Tenure()
	if followed.Since > c.Tenure.Since {
		return false
	} else if own, err := f.svc.tenure(c); err != nil || own.ClaimKey != followed.ClaimKey {
		return false // the cluster has written another archive
	} else if followed.Since < own.Since {
		return true
	}
	return f.cursor.Machine().Maintenance().Archive().Role != fsm.RoleDemoting &&
		!f.svc.lacksWritesUpTo(f.cursor.Position().LogEnd())
}

// step replays all that has arrived.
func (f *follower) step(ctx context.Context, c fsm.ArchiveConfig) error {
	begin := time.Now()
	if f.outdated = f.read(ctx, c); errors.Is(f.outdated, archive.ErrLocked) {
		f.outdated = f.explainLock(f.outdated)
	}
	if f.outdated != nil {
		return f.outdated
	}
	f.outdated = f.checkRootsAreKnown(c)
	// Only a listing or a new client proves that nobody has emptied the store, which the check would write to.
	if f.writes.isDue(!f.checkedEnd.Before(begin) || f.writes.ended.IsZero()) {
		f.writes.runBriefly(ctx, f.archive) // the status has the error
	}
	f.announce(ctx)
	return cmp.Or(f.checkOwnKeys(ctx), f.recordTimeAhead(ctx, c))
}

// read succeeds if the cursor and the root tokens of this cluster are current.
func (f *follower) read(ctx context.Context, c fsm.ArchiveConfig) error {
	err := f.readNewest(ctx, c, time.Since(f.checkedEnd) >= endCheckInterval)
	if f.hasReadStore = f.hasReadStore || err == nil; !f.isConnected(c) {
		return err
	}
	if err := cmp.Or(f.recordRetiredKeys(ctx), f.recordSharedTokens(ctx, c), err); err != nil {
		return err
	}
	if f.endsWithDemotion(0) {
		if f.rival, err = f.archive.LatestRival(ctx, f.cursor.Tenure()); err != nil {
			return err
		}
	}
	return cmp.Or(f.revokeDeadRoots(ctx, c), f.checkAbandoned())
}

// explainLock adds the remedy to an archive.ErrLocked. After a promotion, that error is expected and means no damage.
func (f *follower) explainLock(err error) error {
	const remedy = "run `grove operator standby follow -keys-file=-` with the unseal keys of the present primary"
	if successor := f.successor(); successor != "" {
		return fmt.Errorf("cluster %s has continued the archive, and %w: %s", successor, archive.ErrLocked, remedy)
	}
	return fmt.Errorf("after a promotion or a rotation, %s: %w", remedy, err)
}

// successor returns the ID of another cluster that has taken the archive over after the state at the cursor, or "".
func (f *follower) successor() string {
	if f.cursor == nil || f.cursor.Position().Claimant == f.svc.clusterID() {
		return ""
	}
	return f.cursor.Position().Claimant
}

// checkOwnKeys finds out whether a promotion would refuse the keys of this cluster, so that an operator learns of
// that before the primary is lost.
func (f *follower) checkOwnKeys(ctx context.Context) error {
	keys := [2]keyring.SealID{f.svc.openingKeys().Seal, f.cursor.Machine().OpeningKeys().Seal}
	if keys == f.checkedKeys && f.checkedKeysAt.After(f.checkedEnd) {
		return nil
	}
	_, err := f.successorKeys(ctx)
	if err != nil && !errors.Is(err, archive.ErrRetiredKey) {
		return err
	}
	f.keyRefusal, f.checkedKeys, f.checkedKeysAt = err, keys, time.Now()
	return nil
}

// checkAging returns an error if a promotion would shorten the lives of the primary's tokens.
func (f *follower) checkAging() (err error) {
	if f.followsItself() {
		return nil // its own tokens already count in its time
	}
	f.svc.cfg.Replica.View(func(own *fsm.Machine) {
		if own.ClusterVersion() < fsm.TimeEpochVersion {
			err = backup.CheckAging(f.cursor.Machine(), own, f.svc.cfg.Now())
		}
	})
	if err != nil {
		return fmt.Errorf("%w. If the clocks are right, upgrade all nodes of this site", err)
	}
	return f.checkClockLead()
}

// checkAbandoned returns an error if the primary has left the archive, and no longer looks for claims in it.
func (f *follower) checkAbandoned() error {
	if !f.cursor.Abandoned() {
		return nil
	}
	return fmt.Errorf("the primary has disabled or moved its archive after %v, and goes on without this one",
		f.cursor.Moment())
}

func (f *follower) isConnected(c fsm.ArchiveConfig) bool {
	return f.archive != nil && f.config == versionOf(c)
}

// connect opens the archive again when the configuration has other credentials or keys. The cursor goes on.
func (f *follower) connect(ctx context.Context, c fsm.ArchiveConfig) error {
	if f.isConnected(c) {
		return nil
	}
	a, err := f.svc.open(ctx, c, archive.Keys{Unwrap: f.svc.cfg.Seal.UnwrapSealKey})
	if err != nil {
		return err
	}
	f.close()
	if f.archive, f.config, f.reloaded = a, versionOf(c), (time.Time{}); f.cursor != nil {
		f.cursor.MoveTo(a)
	}
	f.checkedKeysAt, f.writes, f.announced = time.Time{}, writeCheck{}, announcement{}
	return nil
}

func (f *follower) catchUp(ctx context.Context, confirmEnd bool) (err error) {
	if f.cursor != nil {
		begin := time.Now()
		if err = f.advance(ctx, confirmEnd || f.damage != nil); err == nil {
			end := f.cursor.Moment()
			f.lead.observe(begin, end, f.cursor.Machine().Calendar().Time(end.At))
		}
		if !isDamage(err) {
			f.damage = nil
			return err
		}
		if f.damage = err; f.cursor.Failed() {
			f.cursor = nil
		}
	}
	if f.damage != nil && time.Since(f.reloaded) < reloadInterval {
		return f.damage
	}
	return f.reload(ctx)
}

// advance moves the cursor to the end, through gaps and timelines.
func (f *follower) advance(ctx context.Context, confirmEnd bool) (err error) {
	for more := true; more && err == nil; {
		if confirmEnd {
			f.checkedEnd, err = time.Now(), f.cursor.Advance(ctx, archive.Target{}, archive.Hooks{})
		} else {
			err = f.cursor.Poll(ctx)
		}
		if err == nil {
			more, err = f.cursor.NextSpan(ctx)
		}
	}
	return err
}

// reload starts from the newest base. After damage it settles for the last good moment. It never goes back,
// because the cursor may have the only copy of objects that the store has lost.
func (f *follower) reload(ctx context.Context) error {
	cursor, err := f.archive.Replay(ctx, archive.Target{})
	damage, damaged := errors.AsType[*archive.DamageError](err)
	if err != nil && !damaged {
		return err
	}
	if f.reloaded = time.Now(); damaged {
		if good := damage.LastGood; f.isAhead(good) {
			cursor, _ = f.archive.Replay(ctx, archive.Target{Timeline: good.Timeline, Index: good.Index})
			f.cursor = cmp.Or(cursor, f.cursor)
		}
		f.damage = err
	} else if f.isAhead(cursor.Moment()) || cursor.Moment() == f.cursor.Moment() {
		f.cursor, f.damage = cursor, nil
		return f.advance(ctx, false)
	}
	return f.damage
}

func (f *follower) isAhead(m fsm.ArchiveMoment) bool {
	if f.cursor == nil {
		return m.Timeline != 0
	}
	at := f.cursor.Moment()
	// The timelines start again if the store has lost the whole chain.
	return m.At > at.At || cmp.Or(cmp.Compare(m.Timeline, at.Timeline), cmp.Compare(m.Index, at.Index)) > 0
}

// primaryNow returns the cluster time of the primary, which has its own offset from real time.
func (f *follower) primaryNow() token.Instant {
	m := f.cursor.Machine()
	return m.Calendar().Resume(m.Now(0), token.InstantOf(f.svc.cfg.RealNow()))
}
