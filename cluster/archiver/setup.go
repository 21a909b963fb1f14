package archiver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/internal/diagnosis"
)

// Prepare makes sure that this cluster can write an archive, which it creates if the place is empty. With
// takeOver, it goes on although the archive has writes of this cluster that its log lacks, or has disappeared.
// Only a promotion replaces another cluster, because only a standby has that cluster's writes.
func (s *Service) Prepare(ctx context.Context, access fsm.ArchiveAccess, takeOver bool) (fsm.ArchiveSetup, error) {
	dataDir, _ := filepath.Abs(s.cfg.DataDir.ConfiguredPath()) // "" makes Rel fail
	if inside, err := filepath.Rel(dataDir, access.Location.PathPrefix); access.Location.S3 == nil && err == nil &&
		filepath.IsLocal(inside) {
		return fsm.ArchiveSetup{}, fsm.Errorf(fsm.Invalid,
			"the folder is in the data directory, and would be lost with it: choose another")
	}
	if l := access.Location; l.S3 == nil && !s.config().Location.SamePlace(l) {
		if err := s.cfg.PluginDirectory.CheckSetting(ctx, l.PathPrefix); err != nil {
			return fsm.ArchiveSetup{}, fsm.Errorf(fsm.Invalid, "path_prefix %v", err)
		}
	}
	t, err := s.prepare(ctx, access, takeOver)
	if isReplaced(err) || errors.Is(err, archive.ErrForeign) {
		err = fmt.Errorf("%w. Choose another folder. To replace that cluster and keep its writes, use "+
			"`grove operator standby follow` and `promote`", err)
	}
	if err != nil {
		return fsm.ArchiveSetup{}, Refusal(err)
	}
	return s.setupOf(t)
}

func (s *Service) prepare(ctx context.Context, access fsm.ArchiveAccess, takeOver bool) (t archive.Tenure, err error) {
	c := s.config()
	configured := c.Enabled() && c.Location.SamePlace(access.Location)
	if _, err := s.writingKeys(); err != nil {
		return t, err
	}
	if configured {
		t, err = s.tenure(c)
	} else {
		t, err = s.firstTenure()
	}
	if err != nil {
		return t, err
	}
	a, err := s.Open(ctx, access)
	switch {
	case errors.Is(err, archive.ErrEmpty) && configured && !takeOver:
		return t, fmt.Errorf("%w, although this cluster has had one there. Mount its file system, or "+
			"begin a new archive with -take-over (take_over=true)", err)
	case errors.Is(err, archive.ErrEmpty):
		return t, s.create(ctx, access.Location)
	case err != nil:
		return t, err
	}
	defer a.Close()
	if err := a.CheckWrites(ctx); err != nil {
		return t, err
	}
	if configured {
		err = s.confirmTenure(ctx, a.Store(), t, func() (*archive.Archive, error) { return s.Open(ctx, access) })
	} else {
		t, err = s.returningTenure(ctx, a, t)
	}
	if err == nil {
		_, err = s.newWriter(ctx, a, c, t)
	}
	if errors.Is(err, errForked) && takeOver {
		err = s.takeOver(ctx, a, t)
	}
	return t, err
}

// returningTenure adapts a first tenure to an archive that the cluster has left, unless it has got a successor there.
// The tenure stays a new one, because the store may have lost later ones than it shows.
func (s *Service) returningTenure(ctx context.Context, a *archive.Archive, first archive.Tenure) (archive.Tenure, error) {
	last, err := a.LastTenure(ctx)
	if err != nil || last.Cluster != first.Cluster {
		return first, err
	}
	first.Since, first.ClaimKey = max(first.Since, last.Since+1), last.ClaimKey
	end, err := archive.CheckTenure(ctx, a.Store(), last)
	if err == nil {
		err = s.checkFork(ctx, end)
	}
	return first, err
}

func (s *Service) create(ctx context.Context, l fsm.ArchiveLocation) error {
	o, err := s.writingKeys()
	if err != nil {
		return err
	}
	store, err := s.openStore(ctx, l)
	if err != nil {
		return err
	}
	defer store.Close()
	return archive.Create(ctx, store, o)
}

// CheckAccess reads what this node would need to read if c were the configuration: the claims on a primary,
// and the keys on a standby.
func (s *Service) CheckAccess(ctx context.Context, c fsm.ArchiveConfig) error {
	if c.Role.Follows() {
		a, err := s.open(ctx, c, archive.Keys{})
		if err == nil {
			a.Close()
		}
		return err
	}
	var conn connection
	defer conn.close()
	tenure, err := s.tenure(c)
	if err := cmp.Or(err, conn.open(ctx, s, c)); err != nil {
		return err
	}
	if _, err := archive.CheckTenure(ctx, conn.store, tenure); !errors.Is(err, archive.ErrUnclaimed) {
		return err
	}
	return nil // the shipper claims it
}

// Unlock returns the fsm.ArchiveConfig.SealKeys with which this cluster can follow an archive to its end.
func (s *Service) Unlock(ctx context.Context, access fsm.ArchiveAccess) ([]byte, error) {
	a, err := s.Open(ctx, access)
	if err != nil {
		return nil, refuseKeys(err)
	}
	defer a.Close()
	if _, err := a.End(ctx); errors.Is(err, archive.ErrLocked) {
		return nil, Refusal(err)
	}
	if err := s.checkNotOutdated(ctx, a); err != nil {
		return nil, err
	}
	if err := s.checkNotInClear(ctx, a); err != nil {
		return nil, err
	}
	if given, _ := givenKeys(access); len(given.Seal)+len(given.Unseal) > 0 { // Open has parsed them
		if _, err := archive.Open(ctx, a.Store(), given); err != nil {
			return nil, refuseKeys(err)
		}
	}
	// After the loss of the primary, a store without conditions may be the only source. The status has that error.
	if err = a.CheckWrites(ctx); errors.Is(err, archive.ErrUnconditional) {
		err = nil
	}
	if err := cmp.Or(err, archive.ProbeClaims(ctx, a.Store())); err != nil {
		return nil, fsm.Errorf(fsm.Invalid, "a promotion must be able to write to the archive: %v", err)
	}
	var keys []byte
	for _, key := range a.SealKeys() {
		keys = append(keys, key[:]...)
	}
	return s.cfg.Keyring.Seal(keys, []byte(fsm.ArchiveSealKeysContext))
}

// checkNotOutdated refuses an archive that this cluster has left, and that no other one has continued. A promotion
// would replace the state with an earlier one, and no archive has the writes since.
func (s *Service) checkNotOutdated(ctx context.Context, a *archive.Archive) error {
	last, err := a.LastTenure(ctx)
	if isDamage(err) {
		return nil // the follower reports it, and a promotion needs force
	} else if err != nil || last.Cluster != s.clusterID() {
		return Refusal(err)
	}
	if own, err := s.tenure(s.config()); err == nil && own.ClaimKey == last.ClaimKey {
		return nil
	}
	return fsm.Errorf(fsm.Invalid, "this cluster has written that archive last, and has gone on without it: as a "+
		"standby it would lose its later writes. To continue the archive, run `grove operator archive enable` with its location")
}

// checkNotInClear refuses the archive of a cluster with a seal to a node that would store its keys in clear,
// unless its configuration asks for that.
func (s *Service) checkNotInClear(ctx context.Context, a *archive.Archive) error {
	if !s.cfg.Seal.IsUndecided() {
		return nil
	}
	primary, err := a.Replay(ctx, archive.Target{})
	switch {
	case isDamage(err):
		return nil // the follower reports it, and a promotion needs force
	case err != nil:
		return Refusal(err)
	case !seal.InUse(primary.Machine()):
		return nil
	}
	return fsm.Errorf(fsm.Invalid, "the primary has a seal, and this cluster would store its keys in clear. "+
		"Seal each node here with `grove operator unseal -migrate` and the keys of this cluster, or choose "+
		"another seal. %s", diagnosis.SealChoices)
}

// refuseKeys is Refusal for the keys of a standby.
func refuseKeys(err error) error {
	if errors.Is(err, archive.ErrOtherKeys) {
		err = fmt.Errorf("%w. If you have given the primary's newest keys, the store has lost their rekey or rotation: "+
			"follow with earlier ones, which a promotion locks out. Unseal keys from before release 0.6.0 open no "+
			"archive: run `grove operator rekey` at the primary", err)
	}
	return Refusal(err)
}

// Refusal returns an error about an archive in a form that the operator gets to see.
func Refusal(err error) error {
	if _, ok := errors.AsType[*fsm.Error](err); ok || err == nil {
		return err
	}
	return fsm.Errorf(fsm.Invalid, "%v", err)
}
