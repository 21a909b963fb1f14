package keys

import (
	"context"
	"errors"
	"slices"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
)

// BackupOpeners is ArchiveOpeners for a cluster with a seal. It returns nil for any other cluster, whose
// operators may have no key at all.
func (s *Service) BackupOpeners() (*archive.Openers, error) {
	sealed := s.cfg.Seal.HasKey()
	s.cfg.Replica.View(func(m *fsm.Machine) {
		sealed = sealed || seal.InUse(m)
	})
	if !sealed {
		return nil, nil
	}
	o, err := s.ArchiveOpeners()
	if err == nil && o.Wrapped.ID != o.Key.ID() {
		// After a restore or a first seal, the leader needs a moment to publish the wrapped key.
		o.Wrapped, err = s.cfg.Seal.WrapSealKey(o.Key)
	}
	if err != nil {
		return nil, err
	}
	return &o, nil
}

// UnlockBackup opens a backup with the seal keys or the key service of this node. The error is
// archive.ErrLocked if they are not those of the backup.
func (s *Service) UnlockBackup(ctx context.Context, b *archive.Backup) error {
	held := s.cfg.Credentials.SealKeys()
	own := slices.Concat([]seal.Key{held.Current}, held.Others)
	err := b.Unlock(ctx, archive.Keys{Seal: own, Unwrap: s.cfg.Seal.UnwrapSealKey})
	if err == nil || errors.Is(err, archive.ErrLocked) {
		return err
	}
	if err := s.Seal.checkRestoreWithoutSeal(ctx, b.Wrapped(), b.OpensWith(), err); err != nil {
		return err
	}
	return archive.ErrLocked
}
