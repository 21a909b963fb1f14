package archiver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// tenure returns the tenure of this cluster in c.
func (s *Service) tenure(c fsm.ArchiveConfig) (archive.Tenure, error) {
	key, err := s.cfg.Keyring.Open(c.Tenure.ClaimKey, []byte(fsm.ArchiveClaimKeyContext))
	if err != nil || len(key) != seal.KeyLength {
		return archive.Tenure{}, errors.Join(errors.New("the key for the archive's timeline markers cannot be decrypted"), err)
	}
	return archive.Tenure{Cluster: s.clusterID(), Since: c.Tenure.Since, ClaimKey: seal.Key(key)}, nil
}

// firstTenure returns the tenure of a new archive.
func (s *Service) firstTenure() (archive.Tenure, error) {
	key, err := seal.NewKey(rand.Reader)
	return archive.Tenure{Cluster: s.clusterID(), Since: token.InstantOf(s.cfg.RealNow()), ClaimKey: key}, err
}

// setupOf returns the replicated form of a tenure.
func (s *Service) setupOf(t archive.Tenure) (setup fsm.ArchiveSetup, err error) {
	for _, key := range s.cfg.SealKeys().Others {
		setup.HeldKeys = append(setup.HeldKeys, key.ID())
	}
	setup.Tenure.Since = t.Since
	setup.Tenure.ClaimKey, err = s.cfg.Keyring.Seal(t.ClaimKey[:], []byte(fsm.ArchiveClaimKeyContext))
	return setup, err
}

// confirmTenure fails with a ReplacedError if the store shows a successor, and with errForked if it has writes that
// this cluster has lost. If the store does not show the promotion of this cluster, it makes up for that. open
// returns the archive with the keys for its end.
func (s *Service) confirmTenure(
	ctx context.Context, store archive.Store, t archive.Tenure, open func() (*archive.Archive, error),
) error {
	end, err := archive.CheckTenure(ctx, store, t)
	switch {
	case err == nil:
		return s.checkFork(ctx, end)
	case isDamage(err) || errors.Is(err, archive.ErrEmpty):
		return nil // a writer has the seal keys, and can tell more
	case !errors.Is(err, archive.ErrUnclaimed):
		return err
	case s.config().Tenure.Since != t.Since: // an operator has disabled the archive while the store was down
		return err
	}
	if err := archive.Claim(ctx, store, t); err != nil {
		return err
	}
	a, err := open()
	if err == nil {
		defer a.Close()
		err = s.takeOver(ctx, a, t)
	}
	if err != nil {
		return fmt.Errorf("this cluster has written its timeline marker, but cannot continue the archive: %w", err)
	}
	s.cfg.Logger.Warn("wrote a timeline marker to the archive, which did not show the promotion of this cluster")
	s.endCopy(ctx)
	return nil
}

// endCopy takes over the leases and static roles that a forced promotion has left to a primary that is now fenced.
func (s *Service) endCopy(ctx context.Context) {
	var waits bool
	s.cfg.Replica.View(func(m *fsm.Machine) { waits = m.Maintenance().LastRestore().UntilFenced })
	if !waits {
		return
	}
	if _, err := s.cfg.Node.Propose(ctx, &fsm.TakeOver{}); err != nil {
		s.cfg.Logger.Warn("failed to take over from the fenced primary: run `grove operator take-over`", "error", err)
	}
}

func isReplaced(err error) bool {
	_, replaced := errors.AsType[*archive.ReplacedError](err)
	return replaced
}

func isDamage(err error) bool {
	_, damaged := errors.AsType[*archive.DamageError](err)
	return damaged
}

// takeOver ends the span of another cluster, or of a copy of this one.
func (s *Service) takeOver(ctx context.Context, a *archive.Archive, t archive.Tenure) error {
	if err := s.recordSuperseded(ctx, a); err != nil {
		return err
	}
	o, err := s.writingKeys()
	if err != nil {
		return err
	}
	return a.TakeOver(ctx, archive.Successor{Tenure: t, Openers: o})
}
