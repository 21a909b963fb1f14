package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/membership"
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
	node   *Node
	former *formerUnsealKeys
	// keys are those of a migration, or of an unfinished rekey.
	keys seal.Collector

	mu     sync.Mutex         // held while the credentials change their unseal keys
	stored []fsm.UnsealKeySet // open the credentials on disk; nil until this process has stored them
}

// wantedSets returns the sets that are to open the credentials, according to the local replica.
func (s *shamirSeal) wantedSets() []fsm.UnsealKeySet {
	present := s.node.admission.unsealKeys()
	sets := []fsm.UnsealKeySet{present.Set()}
	if present.Escrow.IsZero() { // the state lacks the keys that seal this node, as after a failed InitSealed
		sets = s.node.cfg.Seal.KeySets()
	}
	if !present.Next.IsZero() && !slices.ContainsFunc(sets, present.Next.Equal) {
		sets = append(sets, present.Next)
	}
	return sets
}

// recipientsOf adds the authenticators to sets. The envelope has those of its own sets, and the state
// the others.
func (s *shamirSeal) recipientsOf(sets []fsm.UnsealKeySet) (recipients []seal.Recipient, _ error) {
	held := s.node.cfg.Seal.Recipients()
	for _, set := range sets {
		if i := slices.IndexFunc(held, func(r seal.Recipient) bool { return r.Keys.Equal(set) }); i >= 0 {
			recipients = append(recipients, held[i])
			continue
		}
		authenticator, err := s.node.keys.keyring.Open(set.Authenticator, []byte(authenticatorContext))
		if err != nil {
			return nil, fmt.Errorf("decrypting the authenticator of the unseal keys: %v", err) // run logs plain errors
		}
		recipients = append(recipients, seal.Recipient{Keys: set, Authenticator: authenticator})
	}
	return recipients, nil
}

// run follows the rekeys of the cluster until ctx ends.
func (s *shamirSeal) run(ctx context.Context) {
	if !s.node.cfg.Seal.WantsUnsealKeys() && !s.inUse() {
		return
	}
	for last := ""; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval)) {
		if !s.inUse() || s.isCurrent() {
			continue
		}
		if err := s.follow(ctx); err != nil && !isFSMError(err) && err.Error() != last && ctx.Err() == nil {
			last = err.Error()
			s.node.cfg.Logger.Error("failed to store the keys under the present unseal keys, will retry", "error", err)
		}
	}
}

// inUse reports whether unseal keys open the envelope key.
func (s *shamirSeal) inUse() bool { return len(s.node.cfg.Seal.KeySets()) > 0 }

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
	if err := s.node.Barrier(ctx); err != nil {
		return err
	}
	return s.store(s.node.cfg.Seal.Rekey)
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
	recipients, err := s.recipientsOf(sets)
	if err == nil {
		err = wrap(recipients...)
	}
	if err == nil {
		err = s.node.peers.tls.Rewrite()
	}
	s.node.sealMigration.recordShamir(err)
	if err == nil {
		s.stored = sets
	}
	return err
}

// serveFollow lets the member that has made a rekey wait for this one.
func (s *shamirSeal) serveFollow(ctx context.Context, _ []byte) ([]byte, error) {
	if err := s.node.sealKeys.checkCaller(ctx); err != nil {
		return nil, err
	}
	return nil, s.follow(ctx)
}

// announce records in the state that unseal keys may encrypt the disk of this node. The other members
// then know it while the node is down.
func (s *shamirSeal) announce(ctx context.Context) error {
	return s.node.proposeAndWait(ctx, &fsm.AnnounceMember{Member: s.node.raft.Self()})
}

// awaitsMigration reports whether the configuration has this seal, and the disk does not.
func (s *shamirSeal) awaitsMigration() bool {
	st := s.node.sealMigration.current()
	return st.Configured == fsm.ShamirSeal && st.Stored != fsm.ShamirSeal
}

// errNotSealedYet refuses keys that would open or replace something on a node that awaits its migration.
// Its directory is not authenticated, so a stranger may have put it in the place of a sealed one.
var errNotSealedYet = fsm.Errorf(fsm.Invalid, "this node has the seal \"shamir\", but its data directory is not "+
	"sealed. If it never was, give the keys to another node, or to this one without that seal block. "+
	"If it was sealed before, it was replaced. %s", disk.SetAsideAdvice)

// describe adds the keys that open this node, and those that it has collected, to st.
func (s *shamirSeal) describe(st *fsm.AdmissionStatus, present fsm.UnsealKeys) {
	st.RekeyUnfinished = !present.Next.IsZero()
	if sets := s.node.cfg.Seal.KeySets(); len(sets) > 0 && !present.Exist() {
		s.keys.Describe(st, sets...)
	} else if present.Exist() {
		s.keys.Describe(st, present.Sets()...)
	}
}

// InitSealed is Init for a node with the seal "shamir". It returns the unseal keys, which encrypt the
// credentials from their first write on. With keys and an error, the cluster exists but does not
// know them.
func (n *Node) InitSealed(ctx context.Context, c fsm.Initialize, shares, threshold int) ([][]byte, error) {
	secret, all, err := shamir.Split(n.cfg.Rand, shares, threshold)
	if err != nil {
		return nil, fsm.Errorf(fsm.Invalid, "%v", err)
	}
	recipient, err := seal.NewRecipient(secret, threshold, fingerprintsOf(all))
	if err != nil {
		return nil, err
	}
	n.shamirSeal.mu.Lock() // a second Init must not replace the keys of the first
	defer n.shamirSeal.mu.Unlock()
	var done bool
	n.View(func(m *fsm.Machine) { done = m.Initialized() })
	if done || n.identity.clusterID() != "" && !n.identity.isBootstrapping() {
		return nil, errInitialized()
	}
	if err := n.cfg.Seal.WrapFor(recipient); err != nil {
		return nil, err
	}
	if err := n.Init(ctx, c); err != nil {
		return nil, err
	}
	if err := n.peers.tls.Rewrite(); err != nil { // an earlier attempt may have written them
		return nil, err
	}
	n.sealMigration.recordShamir(nil)
	k, err := n.describeUnsealKeys(secret, recipient.Keys)
	if err == nil {
		err = n.proposeAndWait(ctx, &fsm.PutUnsealKeys{Keys: k})
	}
	if err == nil {
		err = n.shamirSeal.announce(ctx)
	}
	return encodeShares(all), err
}

// MigrateWithKey gives one unseal key to a member whose configuration has got the seal "shamir". The
// last required key stores the credentials under that seal. Other members ignore the key.
func (n *Node) MigrateWithKey(ctx context.Context, key string) error {
	if !n.shamirSeal.awaitsMigration() {
		return nil
	}
	if err := n.Barrier(ctx); err != nil {
		return err
	}
	present := n.admission.unsealKeys()
	if present.Escrow.IsZero() {
		return fsm.Errorf(fsm.Invalid,
			"the cluster has no unseal keys that can seal a node: run `grove operator rekey` with a root token first")
	}
	if err := disk.CheckReplaceable(raftlog.Dir(n.cfg.DataDir)); err != nil {
		return fsm.Errorf(fsm.Invalid, "the seal has not changed, because the node could not encrypt its log: "+
			"the folder wal in its data directory %s", errors.Unwrap(err))
	}
	shares, err := n.shamirSeal.keys.Add(key, present.Set())
	if err != nil {
		n.joiner.wrongKeys.Add(1)
	}
	if shares == nil {
		return err
	}
	if err := n.shamirSeal.announce(ctx); err != nil {
		return err
	}
	if err := n.shamirSeal.store(n.cfg.Seal.WrapFor); err != nil {
		return fmt.Errorf("storing the keys under the unseal keys: %w", err)
	}
	n.cfg.Logger.Info("stored the keys under the unseal keys: this node needs them at each start")
	return nil
}

// ResumeWith passes on the keys that have unsealed the node, in case they are those of an unfinished
// rekey or of a restored snapshot. The result is closed once the node has caught up and used them.
func (n *Node) ResumeWith(shares []shamir.Share) <-chan struct{} {
	done := make(chan struct{})
	n.tasks.Go(func() {
		defer close(done)
		defer clear(shares)
		ctx := n.tasks.Context()
		for ; ctx.Err() == nil; task.Sleep(ctx, retryJoinInterval) {
			err := n.useShares(ctx, shares)
			if e := new(fsm.Error); errors.As(err, &e) && (e.Code == fsm.Unavailable || e.Code == fsm.OutcomeUnknown) {
				continue // there is no leader yet, or it has changed
			}
			if err != nil && ctx.Err() == nil {
				n.cfg.Logger.Error("the node is unsealed, but its keys are not those of the cluster yet: send them "+
					"again", "error", err)
			}
			return
		}
	})
	return done
}

// requireArchive fails unless the archive, if the cluster writes one, is current. Until then the present unseal
// keys must stay valid, because they may be the only ones that open it.
func (n *Node) requireArchive(ctx context.Context) error {
	var c fsm.ArchiveConfig
	n.View(func(m *fsm.Machine) { c = m.Maintenance().Archive() })
	if !c.Enabled() || c.Role != fsm.RolePrimary {
		return nil
	}
	if err := n.VerifyArchive(ctx); err != nil {
		return fmt.Errorf("writing to the archive: %v", err) // ResumeWith does not retry plain errors
	}
	return nil
}

// useShares is one attempt of ResumeWith.
func (n *Node) useShares(ctx context.Context, shares []shamir.Share) (err error) {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	if err := n.Barrier(ctx); err != nil {
		return fsm.Errorf(fsm.Unavailable, "%v", err)
	}
	if present := n.admission.unsealKeys(); len(sharesOf(present.Next, shares)) > 0 {
		if err := n.requireArchive(ctx); err != nil {
			return err
		}
		err = n.finishRekeyWith(ctx, present, shares)
	}
	for _, restored := range n.restoreUnsealer.awaited() {
		if len(sharesOf(restored.Set(), shares)) > 0 {
			if err := n.requireArchive(ctx); err != nil {
				return err
			}
			err = errors.Join(err, n.restoreUnsealer.adopt(ctx, restored, shares))
		}
	}
	return err
}
