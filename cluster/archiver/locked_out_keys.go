package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/keyring"
)

func (s *Service) openingKeys() (k fsm.OpeningKeys) {
	s.cfg.Replica.View(func(m *fsm.Machine) { k = m.OpeningKeys() })
	return k
}

// checkKeys returns an archive.ErrRetiredKey if keys that a history has locked out open the seal key of own.
func checkKeys(own fsm.OpeningKeys, histories ...fsm.KeyHistory) error {
	retires := func(ids []keyring.SealID) bool {
		return slices.ContainsFunc(histories, func(h fsm.KeyHistory) bool { return h.Retires(ids...) })
	}
	switch {
	case retires(own.Unseal):
		return fmt.Errorf("%w: run `grove operator rekey` with a root token and then `grove operator rotate-seal-key` "+
			"on this cluster, with -ignore-archive if they refuse", archive.ErrRetiredKey)
	case retires(own.All()):
		return archive.ErrNeedsRotation
	}
	return nil
}

// writingKeys returns the keys with which this cluster may write to an archive.
func (s *Service) writingKeys() (archive.Openers, error) {
	own := s.openingKeys()
	o, err := s.cfg.Openers()
	if err != nil {
		return o, err
	}
	// A restore or a rotation may have come between the two looks.
	for _, k := range []fsm.OpeningKeys{own, s.openingKeys()} {
		if err := checkKeys(k, k.KeyHistory); err != nil {
			return o, err
		}
	}
	return o, nil
}

// recordKeys adds to the replicated history of the keys, unless that has all of h.
func (s *Service) recordKeys(ctx context.Context, h fsm.KeyHistory) error {
	if s.openingKeys().Includes(h) {
		return nil
	}
	r, err := s.cfg.Node.Propose(ctx, &fsm.PutArchive{Config: s.config(), Setup: fsm.ArchiveSetup{Learned: h}})
	if err == nil && r.Stale {
		return errors.New("the configuration of the archive has changed meanwhile: try again")
	}
	return cmp.Or(err, r.Err())
}

// recordSuperseded retires the keys of this cluster and of its predecessor whose rotation only the key files show.
func (s *Service) recordSuperseded(ctx context.Context, a *archive.Archive, theirs fsm.OpeningKeys) error {
	own := s.openingKeys()
	present := slices.Concat(own.All(), theirs.All())
	retired, err := a.Superseded(ctx, present, slices.Concat(present, own.Retired, theirs.Retired))
	if err != nil {
		return err
	}
	return s.recordKeys(ctx, fsm.KeyHistory{Retired: retired})
}

// checkFork is checkLog for a cluster that is about to write. If the lost writes have rotated the seal key, it
// retires all keys of the earlier state, because it cannot tell whether they have replaced the unseal keys too.
func (s *Service) checkFork(ctx context.Context, archived archive.LogEnd) error {
	err := s.checkLog(ctx, archived)
	if own := s.openingKeys(); errors.Is(err, errForked) && !slices.Contains(own.All(), archived.SealKey) &&
		!own.Retires(archived.SealKey) {
		return cmp.Or(s.recordKeys(ctx, fsm.KeyHistory{Retired: append(own.All(), archived.SealKey)}), err)
	}
	return err
}

// recordRotations remembers what the follower knows of rotations at the primary. It may lose its state, and the
// store its objects, before the promotion. A former primary also retires its own keys when it finds a lock-out.
func (f *follower) recordRotations(ctx context.Context) error {
	if f.cursor == nil {
		return nil
	}
	own, theirs := f.svc.openingKeys(), f.cursor.Machine().OpeningKeys()
	retired := slices.Concat(theirs.Retired, f.predecessorKeys(false).Retired)
	if theirs.LockOut > own.LockOut && own.HasWritten {
		retired = slices.Concat(retired, own.All(), own.Unseal)
	}
	return f.svc.recordKeys(ctx, fsm.KeyHistory{Retired: retired, LockOut: theirs.LockOut})
}

// predecessorKeys returns what a promotion adds to the history of this cluster. The keys of the primary are retired
// with lockOut, if a rotation at either site has locked out one of them, or if the archive goes on with an unknown
// key. Otherwise they become linked.
func (f *follower) predecessorKeys(lockOut bool) fsm.KeyHistory {
	own, theirs := f.svc.openingKeys(), f.cursor.Machine().OpeningKeys()
	if lockOut {
		return fsm.KeyHistory{Retired: slices.Concat(theirs.All(), theirs.Unseal, f.svc.doubtfulKeys())}
	}
	if checkKeys(theirs, own.KeyHistory, theirs.KeyHistory) != nil || errors.Is(f.damage, archive.ErrLocked) {
		return fsm.KeyHistory{Retired: theirs.EndingWithRotation()}
	}
	return fsm.KeyHistory{Linked: []keyring.SealID{theirs.Seal}}
}

// doubtfulKeys returns the keys that open this cluster's, and that another cluster may have had: its unseal keys if
// it has adopted them from a snapshot, and all earlier keys.
func (s *Service) doubtfulKeys() (ids []keyring.SealID) {
	s.cfg.Replica.View(func(m *fsm.Machine) {
		own := m.OpeningKeys()
		ids = slices.DeleteFunc(slices.Clone(own.Linked), func(id keyring.SealID) bool {
			return id == own.Seal || m.UnsealKeys().AdoptedAt == 0 && slices.Contains(own.Unseal, id)
		})
	})
	return ids
}

// successorKeys returns the keys with which this cluster may take the archive over.
func (f *follower) successorKeys(ctx context.Context, lockOut bool) (archive.Openers, error) {
	o, err := f.svc.cfg.Openers()
	if err == nil {
		err = f.svc.recordSuperseded(ctx, f.archive, f.cursor.Machine().OpeningKeys())
	}
	if err := cmp.Or(err, f.checkSuccession(ctx, lockOut)); err != nil {
		return o, err
	}
	return o, f.archive.CheckSuccessorKey(ctx, o.Key)
}

// checkSuccession is the part of successorKeys that needs no store.
func (f *follower) checkSuccession(ctx context.Context, lockOut bool) error {
	if err := f.recordRotations(ctx); err != nil {
		return err
	}
	own := f.svc.openingKeys()
	return checkKeys(own, own.KeyHistory, f.cursor.Machine().OpeningKeys().KeyHistory, f.predecessorKeys(lockOut))
}

// wrappedKey returns the seal key in the form that the seal of this cluster opens. It is zero without a seal.
func (s *Service) wrappedKey() (w keyring.WrappedKey) {
	s.cfg.Replica.View(func(m *fsm.Machine) { w = m.Keyring().Wrapped })
	return w
}

// checkSharedSeal returns an error if the seal of this cluster opens the seal key of the primary, or does not answer.
func (f *follower) checkSharedSeal(ctx context.Context) error {
	keeper, theirs := f.svc.cfg.Seal, f.cursor.Machine().Keyring().Wrapped
	if f.svc.wrappedKey().IsZero() || theirs.IsZero() {
		return nil
	}
	// An outage looks like another seal, so the service must answer before and after.
	before := keeper.TestService(ctx)
	if _, err := keeper.UnwrapSealKey(ctx, theirs); err == nil {
		return errors.New("both sites have the same seal: migrate this cluster to another one and delete the block of " +
			"the earlier one, or take the old site's access to the key service away")
	}
	if err := cmp.Or(before, keeper.TestService(ctx)); err != nil {
		return fmt.Errorf("whether both sites have the same seal is unknown, because the key service fails: %w", err)
	}
	return nil
}

var errOnlySealKey = errors.New("the keys of the primary are locked out, and this cluster has no unseal keys that " +
	"open the archive: get some with `grove operator rekey` and a root token")

// checkSavedKeys returns errOnlySealKey if a promotion would leave an archive that only the seal key of this cluster
// opens. An operator may have kept nothing but the keys of the primary.
func (f *follower) checkSavedKeys(lockOut bool) error {
	var own fsm.SnapshotKeys
	f.svc.cfg.Replica.View(func(m *fsm.Machine) { own = m.SnapshotKeys() })
	if own.NeedsSealKey() && len(f.predecessorKeys(lockOut).Linked) == 0 {
		return errOnlySealKey
	}
	return nil
}
