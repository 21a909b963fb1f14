package keys

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// formerUnsealKeys keeps the unseal keys among the former seals of a node equal to those of its cluster.
// So a rekey ends the old keys there too, and leaves the way back open.
type formerUnsealKeys struct {
	cfg     *Config
	keyring *seal.Keyring

	mu      sync.Mutex // held while the keys change
	unsaved bool       // the last write of the credentials has failed
}

// run follows the rekeys of the cluster until ctx ends.
func (f *formerUnsealKeys) run(ctx context.Context) {
	for last := ""; ctx.Err() == nil; task.Sleep(ctx, task.UntilTick(dataKeyCheckInterval)) {
		if err := f.follow(ctx); err != nil && !isFSMError(err) && err.Error() != last && ctx.Err() == nil {
			last = err.Error()
			f.cfg.Logger.Error("failed to end the previous unseal keys as a former seal, will retry", "error", err)
		}
	}
}

// follow stores the credentials for the present unseal keys, if other ones are a former seal.
func (f *formerUnsealKeys) follow(ctx context.Context) error {
	if f.isCurrent() {
		return nil
	}
	return f.refresh(ctx)
}

// refresh is follow for a caller that expects a rekey which the local replica may not show yet.
func (f *formerUnsealKeys) refresh(ctx context.Context) error {
	// A replica that replays its log shows earlier keys, which their holders may have discarded.
	if err := f.cfg.Barrier(ctx); err != nil || f.isCurrent() {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.inUse() {
		if err := f.keep(); err != nil {
			return err
		}
	}
	err := f.cfg.Credentials.Rewrite()
	f.unsaved = err != nil
	return err
}

func (f *formerUnsealKeys) inUse() bool { return len(f.cfg.Seal.FormerKeySets()) > 0 }

func (f *formerUnsealKeys) isCurrent() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	held := f.cfg.Seal.FormerKeySets()
	return !f.unsaved && (len(held) == 0 || slices.EqualFunc(held, f.wantedSets(), fsm.UnsealKeySet.Equal))
}

// wantedSets omits keys that only admit nodes, because they have no public key.
func (f *formerUnsealKeys) wantedSets() []fsm.UnsealKeySet {
	present := presentUnsealKeys(f.cfg.Replica)
	return slices.DeleteFunc(present.Sets(), func(set fsm.UnsealKeySet) bool { return len(set.PublicKey) == 0 })
}

// keep makes the unseal keys of the local replica a former seal, without storing the credentials.
func (f *formerUnsealKeys) keep() error {
	recipients, err := recipientsOf(f.wantedSets(), f.cfg.Seal, f.keyring)
	if err != nil {
		return err
	}
	return f.cfg.Seal.KeepUnsealKeys(recipients...)
}

// prepareFirstSeal lets the unseal keys lead back to a configuration without a seal. A node whose keys are
// in clear calls it before it encrypts them.
func (f *formerUnsealKeys) prepareFirstSeal(ctx context.Context) error {
	if err := f.cfg.Barrier(ctx); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.keep(); err != nil {
		f.cfg.Logger.Warn("the unseal keys will not open this node without its new seal", "error", err)
	}
	return nil
}

// endFormerSeals leaves the next write of the credentials to the present seal alone.
func (s *SealKeys) endFormerSeals(ctx context.Context) error {
	former := s.cfg.Seal.FormerSeals()
	if len(former) == 0 && len(s.cfg.Seal.LeftServices()) == 0 {
		return nil
	}
	// With a replaced key, the new envelope key would lock out the right one.
	err := s.cfg.Seal.TestService(ctx)
	if err == nil {
		err = s.cfg.Seal.EndFormerSeals(ctx)
	}
	if err == nil {
		err = s.cfg.Credentials.Rewrite()
	}
	if err != nil {
		s.cfg.Logger.Error("failed to end the former seals of this node", "error", err)
		return fmt.Errorf("the node %s failed to end its former seals: its log has the cause", s.cfg.Raft.ID())
	}
	s.cfg.Logger.Info("the former seals no longer open this node", "former_seals", former)
	return nil
}
