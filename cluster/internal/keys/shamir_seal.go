package keys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/raftlog"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/shamir"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// shamirSeal keeps the credentials of a node with the seal "shamir" under the present unseal keys of
// its cluster. A node takes up that seal only with the keys in hand: at Init, when it joins, or when
// an operator gives them for a migration. So keys that nobody has kept never lock a disk.
type shamirSeal struct {
	cfg     *Config
	keyring *seal.Keyring
	former  *formerUnsealKeys
	// keys are those of a migration, or of an unfinished rekey.
	keys seal.Collector

	mu     sync.Mutex         // held while the credentials change their unseal keys
	stored []fsm.UnsealKeySet // open the credentials on disk; nil until this process has stored them
}

// wantedSets returns the sets that are to open the credentials, according to the local replica.
func (s *shamirSeal) wantedSets() []fsm.UnsealKeySet {
	present := presentUnsealKeys(s.cfg.Replica)
	sets := []fsm.UnsealKeySet{present.Set()}
	if present.Escrow.IsZero() { // the state lacks the keys that seal this node, as after a failed InitSealed
		sets = s.cfg.Seal.KeySets()
	}
	if !present.Next.IsZero() && !slices.ContainsFunc(sets, present.Next.Equal) {
		sets = append(sets, present.Next)
	}
	return sets
}

// recipientsOf adds the authenticators to sets. The envelope has those of its own sets, and the state
// the others.
func recipientsOf(
	sets []fsm.UnsealKeySet, keeper *seal.Keeper, ring *seal.Keyring,
) (recipients []seal.Recipient, _ error) {
	held := keeper.Recipients()
	for _, set := range sets {
		if i := slices.IndexFunc(held, func(r seal.Recipient) bool { return r.Keys.Equal(set) }); i >= 0 {
			recipients = append(recipients, held[i])
			continue
		}
		authenticator, err := ring.Open(set.Authenticator, []byte(authenticatorContext))
		if err != nil {
			return nil, fmt.Errorf("decrypting the authenticator of the unseal keys: %v", err) // run logs plain errors
		}
		recipients = append(recipients, seal.Recipient{Keys: set, Authenticator: authenticator})
	}
	return recipients, nil
}

// run follows the rekeys of the cluster until ctx ends.
func (s *shamirSeal) run(ctx context.Context) {
	if !s.cfg.Seal.IsUndecided() && !s.cfg.Seal.WantsUnsealKeys() && !s.inUse() {
		return
	}
	for last := ""; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval)) {
		if !s.inUse() || s.isCurrent() {
			continue
		}
		if err := s.follow(ctx); err != nil && !isFSMError(err) && err.Error() != last && ctx.Err() == nil {
			last = err.Error()
			s.cfg.Logger.Error("failed to store the keys under the present unseal keys, will retry", "error", err)
		}
	}
}

// inUse reports whether unseal keys open the envelope key.
func (s *shamirSeal) inUse() bool { return len(s.cfg.Seal.KeySets()) > 0 }

func (s *shamirSeal) isCurrent() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.EqualFunc(s.stored, s.wantedSets(), fsm.UnsealKeySet.Equal)
}

// follow stores the credentials under the present unseal keys, if they are under others.
func (s *shamirSeal) follow(ctx context.Context) error {
	if s.former.inUse() {
		return s.former.refresh(ctx)
	}
	if !s.inUse() {
		return nil
	}
	// A replica that replays its log shows earlier keys, which their holders may have discarded.
	if err := s.cfg.Barrier(ctx); err != nil {
		return err
	}
	return s.store(s.cfg.Seal.Rekey)
}

// store gets an envelope key for the wanted sets from wrap, and replaces the credentials atomically.
func (s *shamirSeal) store(wrap func(...seal.Recipient) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	sets := s.wantedSets()
	if slices.EqualFunc(s.stored, sets, fsm.UnsealKeySet.Equal) {
		return nil
	}
	s.stored = nil // a failed write may have replaced the file
	recipients, err := recipientsOf(sets, s.cfg.Seal, s.keyring)
	if err == nil {
		err = wrap(recipients...)
	}
	if err == nil {
		err = s.cfg.Credentials.Rewrite()
	}
	s.cfg.Migration.recordShamir(err)
	if err == nil {
		s.stored = sets
	}
	return err
}

// announce records in the state that unseal keys may encrypt the disk of this node. The other members
// then know it while the node is down.
func (s *shamirSeal) announce(ctx context.Context) error {
	self := s.cfg.Raft.Self()
	self.Sealed = true // a node with an implied seal takes up the keys only afterwards
	return s.cfg.ProposeAndWait(ctx, &fsm.AnnounceMember{Member: self})
}

// awaitsMigration reports whether the configuration has or implies this seal, and the disk does not have it.
func (s *shamirSeal) awaitsMigration() bool {
	st := s.cfg.Migration.Status()
	return s.cfg.Seal.IsUndecided() || (st.Configured == fsm.ShamirSeal && st.Stored != fsm.ShamirSeal)
}

// errNotSealedYet refuses keys that would open or replace something on a node that awaits its migration.
// Its directory is not authenticated, so a stranger may have put it in the place of a sealed one.
var errNotSealedYet = fsm.Errorf(fsm.Invalid, "this node has the seal \"shamir\", but its data directory is not "+
	"sealed. If it never was, give the keys to another node, or to this one without that seal block. "+
	"If it was sealed before, it was replaced. %s", disk.SetAsideAdvice)

// describe adds the keys that open this node, and those that it has collected, to st.
func (s *shamirSeal) describe(st *fsm.AdmissionStatus, present fsm.UnsealKeys) {
	st.RekeyUnfinished = !present.Next.IsZero()
	if sets := s.cfg.Seal.KeySets(); len(sets) > 0 && !present.Exist() {
		s.keys.Describe(st, sets...)
	} else if present.Exist() {
		s.keys.Describe(st, present.Sets()...)
	}
}

// InitSealed creates a cluster on a node with the seal "shamir", and returns its unseal keys. If checkNew
// accepts the node, the keys become its seal before create writes the credentials. With keys and an
// error, the cluster exists, but may not have recorded them.
func (u *UnsealKeys) InitSealed(
	ctx context.Context, shares, threshold int, checkNew, create func() error,
) ([][]byte, error) {
	secret, all, err := shamir.Split(u.cfg.Rand, shares, threshold)
	if err != nil {
		return nil, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	recipient, err := seal.NewRecipient(secret, threshold, fingerprintsOf(all))
	if err != nil {
		return nil, err
	}
	u.shamirSeal.mu.Lock() // a second Init must not replace the keys of the first
	defer u.shamirSeal.mu.Unlock()
	if err := checkNew(); err != nil {
		return nil, err
	}
	if err := u.cfg.Seal.WrapFor(recipient); err != nil {
		return nil, err
	}
	if err := create(); err != nil {
		return nil, err
	}
	if err := u.cfg.Credentials.Rewrite(); err != nil { // an earlier attempt may have written them
		return nil, err
	}
	u.cfg.Migration.recordShamir(nil)
	k, err := u.describeUnsealKeys(secret, recipient.Keys)
	if err == nil {
		err = u.cfg.ProposeAndWait(ctx, &fsm.PutUnsealKeys{Keys: k})
	}
	if err == nil {
		err = u.shamirSeal.announce(ctx)
	}
	return encodeShares(all), err
}

// MigrateWithKey gives one unseal key to a member whose configuration has or implies the seal "shamir". The
// last required key stores the credentials under that seal. Other members ignore the key.
func (u *UnsealKeys) MigrateWithKey(ctx context.Context, key string) error {
	if !u.shamirSeal.awaitsMigration() {
		return nil
	}
	if err := u.cfg.Barrier(ctx); err != nil {
		return err
	}
	present := u.Present()
	if present.Escrow.IsZero() {
		return fsm.Errorf(fsm.Invalid,
			"the cluster has no unseal keys that can seal a node: run `grove operator rekey` with a root token first")
	}
	if err := disk.CheckReplaceable(raftlog.Dir(u.cfg.DataDir)); err != nil {
		return fsm.Errorf(fsm.Invalid, "the seal has not changed, because the node could not encrypt its log: "+
			"the folder wal in its data directory %s", errors.Unwrap(err))
	}
	shares, err := u.shamirSeal.keys.Add(key, present.Set())
	if err != nil {
		u.wrongKeys.Add(1)
	}
	if shares == nil {
		return err
	}
	if err := u.shamirSeal.announce(ctx); err != nil {
		return err
	}
	if err := u.shamirSeal.store(u.cfg.Seal.WrapFor); err != nil {
		return fmt.Errorf("storing the keys under the unseal keys: %w", err)
	}
	u.cfg.Logger.Info("stored the keys under the unseal keys: this node needs them at each start")
	return nil
}
