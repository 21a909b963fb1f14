package archiver

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/fsm"
)

// Prepare makes sure that this cluster can write an archive, which it creates if the place is empty. With
// takeOver, it claims one that has another writer.
func (s *Service) Prepare(ctx context.Context, access fsm.ArchiveAccess, takeOver bool) error {
	dataDir, _ := filepath.Abs(s.cfg.DataDir) // "" makes Rel fail
	if inside, err := filepath.Rel(dataDir, access.Location.PathPrefix); access.Location.S3 == nil && err == nil &&
		filepath.IsLocal(inside) {
		return fsm.Errorf(fsm.Invalid, "the folder is in the data directory, and would be lost with it: choose another")
	}
	a, err := s.Open(ctx, access)
	if errors.Is(err, archive.ErrEmpty) {
		if c := s.config(); c.Enabled() && c.Location.SamePlace(access.Location) && !takeOver {
			return fsm.Errorf(fsm.Invalid, "%v, although this cluster has had one there. Mount its file system, or "+
				"begin a new archive with -take-over (take_over=true)", err)
		}
		return Refusal(s.create(ctx, access.Location))
	} else if err != nil {
		return Refusal(err)
	}
	defer a.Close()
	if err := a.CheckWrites(ctx); err != nil {
		return Refusal(err)
	}
	_, err = s.newWriter(ctx, a, s.config())
	if _, replaced := errors.AsType[*archive.ReplacedError](err); replaced || errors.Is(err, archive.ErrForeign) ||
		errors.Is(err, errForked) {
		if !takeOver {
			return fsm.Errorf(fsm.Invalid, "%v. Choose another folder, or take this one over with -take-over "+
				"(take_over=true), which stops the other cluster", err)
		}
		err = s.claim(ctx, a)
	}
	return Refusal(err)
}

func (s *Service) create(ctx context.Context, l fsm.ArchiveLocation) error {
	o, err := s.cfg.Openers()
	if err != nil {
		return err
	}
	store, err := s.openStore(l)
	if err != nil {
		return err
	}
	defer store.Close()
	return archive.Create(ctx, store, o)
}

func (s *Service) claim(ctx context.Context, a *archive.Archive) error {
	o, err := s.cfg.Openers()
	if err != nil {
		return err
	}
	return a.Claim(ctx, s.clusterID(), o)
}

// Unlock returns the fsm.ArchiveConfig.SealKeys with which this cluster can follow an archive to its end.
func (s *Service) Unlock(ctx context.Context, access fsm.ArchiveAccess) ([]byte, error) {
	a, err := s.Open(ctx, access)
	if err != nil {
		return nil, Refusal(err)
	}
	defer a.Close()
	if _, err := a.End(ctx); errors.Is(err, archive.ErrLocked) {
		return nil, Refusal(err)
	}
	if err := a.CheckWrites(ctx); err != nil {
		return nil, fsm.Errorf(fsm.Invalid, "a promotion must be able to write to the archive: %v", err)
	}
	var keys []byte
	for _, key := range a.SealKeys() {
		keys = append(keys, key[:]...)
	}
	return s.cfg.Keyring.Seal(keys, []byte(fsm.ArchiveSealKeysContext))
}

// Refusal returns an error about an archive in a form that the operator gets to see.
func Refusal(err error) error {
	if _, ok := errors.AsType[*fsm.Error](err); ok || err == nil {
		return err
	}
	return fsm.Errorf(fsm.Invalid, "%v", err)
}
