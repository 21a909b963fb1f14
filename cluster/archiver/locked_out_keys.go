package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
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
		return fmt.Errorf("%w, after `grove operator rekey` with a root token", archive.ErrRetiredKey)
	case retires(own.All()):
		return archive.ErrRetiredKey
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
			return o, fmt.Errorf("%w, with -ignore-archive if it has an archive", err)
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

// recallRetiredKeys records the rotations among the archived writes that this cluster has lost.
func (s *Service) recallRetiredKeys(ctx context.Context, a *archive.Archive) error {
	if key, err := a.LastKey(ctx); err != nil || key == s.openingKeys().Seal {
		return err
	}
	end, err := a.Replay(ctx, archive.Target{})
	if err != nil {
		return fmt.Errorf("reading which keys a rotation has locked out: %w", err)
	}
	return s.recordKeys(ctx, fsm.KeyHistory{Retired: end.Machine().OpeningKeys().Retired})
}

// recordRotations remembers what the follower knows of rotations at the primary. It may lose its state, and the
// store its objects, before the promotion.
func (f *follower) recordRotations(ctx context.Context, c fsm.ArchiveConfig) error {
	if f.cursor == nil {
		return nil
	}
	retired := slices.Concat(f.cursor.Machine().OpeningKeys().Retired, f.predecessorKeys(c).Retired)
	return f.svc.recordKeys(ctx, fsm.KeyHistory{Retired: retired})
}

// predecessorKeys returns what a promotion adds to the history of this cluster. The keys of the primary are retired
// if a rotation at either site has locked out one of them. Otherwise they become linked.
func (f *follower) predecessorKeys(c fsm.ArchiveConfig) fsm.KeyHistory {
	own, theirs := f.svc.openingKeys(), f.cursor.Machine().OpeningKeys()
	if checkKeys(theirs, own.KeyHistory, theirs.KeyHistory) != nil || f.hasMissedRotation(c, own, theirs) {
		return fsm.KeyHistory{Retired: theirs.EndingWithRotation()}
	}
	return fsm.KeyHistory{Linked: []keyring.SealID{theirs.Seal}}
}

// hasMissedRotation reports whether the primary has used a seal key after the followed state: the archive goes on
// with an unknown one, or an operator has supplied one whose objects the store has lost since.
func (f *follower) hasMissedRotation(c fsm.ArchiveConfig, own, theirs fsm.OpeningKeys) bool {
	known := slices.Concat(own.All(), own.Retired, theirs.All(), theirs.Retired)
	stored, _ := f.svc.storedKeys(c) // the follower has opened the archive with them
	return errors.Is(f.damage, archive.ErrLocked) ||
		slices.ContainsFunc(stored, func(key seal.Key) bool { return !slices.Contains(known, key.ID()) })
}

// successorKeys returns the keys with which this cluster may take the archive over.
func (f *follower) successorKeys(ctx context.Context, c fsm.ArchiveConfig) (archive.Openers, error) {
	o, err := f.svc.cfg.Openers()
	if err != nil {
		return o, err
	}
	own := f.svc.openingKeys()
	if err := checkKeys(own, own.KeyHistory, f.cursor.Machine().OpeningKeys().KeyHistory, f.predecessorKeys(c)); err != nil {
		return o, err
	}
	return o, f.archive.CheckSuccessorKey(ctx, o.Key)
}
