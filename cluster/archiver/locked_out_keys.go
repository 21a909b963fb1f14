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

// retireKeys records that keys are locked out, unless the replicated history has that.
func (s *Service) retireKeys(ctx context.Context, ids ...keyring.SealID) error {
	if s.openingKeys().Includes(fsm.KeyHistory{Retired: ids}) {
		return nil
	}
	return s.putSetup(ctx, fsm.ArchiveSetup{Retired: ids})
}

// recordImportedKey records that the seal key is the one in the configuration of this node. That setting may be gone
// when the cluster becomes a standby.
func (s *Service) recordImportedKey(ctx context.Context) error {
	if s.cfg.GivenSealKey.IsZero() {
		return nil
	}
	var supported bool
	s.cfg.Replica.View(func(m *fsm.Machine) { supported = m.ClusterVersion() >= fsm.ArchiveVersion })
	own := s.openingKeys()
	if !supported || own.Seal != s.cfg.GivenSealKey.ID() || slices.Contains(own.Imported, own.Seal) {
		return nil
	}
	return s.putSetup(ctx, fsm.ArchiveSetup{Imported: []keyring.SealID{own.Seal}})
}

// recordSuperseded retires the seal key of this cluster if the key files show that a later one opens it.
func (s *Service) recordSuperseded(ctx context.Context, a *archive.Archive) error {
	own := s.openingKeys().Seal
	if superseded, err := a.IsSuperseded(ctx, own); err != nil || !superseded {
		return err
	}
	return s.retireKeys(ctx, own)
}

// checkFork is checkLog for a cluster that is about to write. If the lost writes have rotated the seal key, it
// retires all keys of the earlier state, because it cannot tell whether they have replaced the unseal keys too.
func (s *Service) checkFork(ctx context.Context, archived archive.LogEnd) error {
	err := s.checkLog(ctx, archived)
	if own := s.openingKeys(); errors.Is(err, errForked) && !slices.Contains(own.All(), archived.SealKey) &&
		!own.Retires(archived.SealKey) {
		return cmp.Or(s.retireKeys(ctx, append(own.All(), archived.SealKey)...), err)
	}
	return err
}

// recordRetiredKeys remembers the keys that the archive shows as locked out. The follower may lose its state, and the
// store its objects, before the promotion.
func (f *follower) recordRetiredKeys(ctx context.Context) error {
	if f.cursor == nil {
		return f.svc.recordSuperseded(ctx, f.archive)
	}
	theirs := f.cursor.Machine().OpeningKeys()
	if errors.Is(f.damage, archive.ErrLocked) {
		theirs.Retired = slices.Concat(theirs.Retired, theirs.EndingWithRotation())
	}
	return f.svc.retireKeys(ctx, theirs.Retired...)
}

// predecessorKeys returns the keys that a promotion locks out. The primary may have locked them out in writes that
// the store has lost, and no surviving copy would show that. An imported key may even have been made in those writes.
// The primary's present unseal keys are retired only if they open this cluster's seal key, because that site needs
// them to become the primary again.
func (f *follower) predecessorKeys() []keyring.SealID {
	if f.followsItself() {
		return nil
	}
	own, theirs := f.svc.openingKeys(), f.cursor.Machine().OpeningKeys()
	shared := slices.DeleteFunc(own.All(), func(id keyring.SealID) bool {
		return !slices.Contains(theirs.Unseal, id) && !slices.Contains(own.Imported, id)
	})
	return append(theirs.EndingWithRotation(), shared...)
}

// successorKeys returns the keys with which this cluster may take the archive over.
func (f *follower) successorKeys(ctx context.Context) (archive.Openers, error) {
	o, err := f.svc.cfg.Openers()
	if err == nil {
		err = f.svc.recordSuperseded(ctx, f.archive)
	}
	if err := cmp.Or(err, f.checkSuccession(ctx)); err != nil {
		return o, err
	}
	return o, f.archive.CheckSuccessorKey(ctx, o.Key)
}

// checkSuccession is the part of successorKeys that needs no store.
func (f *follower) checkSuccession(ctx context.Context) error {
	if err := f.recordRetiredKeys(ctx); err != nil {
		return err
	}
	own := f.svc.openingKeys()
	return checkKeys(own, own.KeyHistory, fsm.KeyHistory{Retired: f.predecessorKeys()})
}

var errOnlySealKey = errors.New("the keys of the primary will not open the writes of this cluster, and it has neither " +
	"a seal nor unseal keys that do: get some with `grove operator rekey` and a root token")

// checkSavedKeys returns errOnlySealKey if a promotion would leave an archive that only the seal key of this cluster
// opens. An operator may have kept nothing but the keys of the primary.
func (f *follower) checkSavedKeys() error {
	var own fsm.SnapshotKeys
	f.svc.cfg.Replica.View(func(m *fsm.Machine) { own = m.SnapshotKeys() })
	if own.NeedsSealKey() && !f.followsItself() {
		return errOnlySealKey
	}
	return nil
}
