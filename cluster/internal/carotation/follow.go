package carotation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Follow keeps the node's credentials in line with the replicated CAs until the node
// closes.
func (ca *Service) Follow() {
	var warned time.Time
	for {
		if err := ca.followRotationStep(); err != nil && time.Since(warned) >= rotationWarningInterval {
			warned = time.Now()
			ca.cfg.Logger.Warn("failed to apply a CA rotation step", "error", err)
		}
		interval := rotationIdleInterval
		if len(ca.agreedTrust().Authorities) > 1 {
			interval = rotationPollInterval
		}
		select {
		case <-task.Tick(interval):
		case <-ca.cfg.Tasks.Done():
			return
		}
	}
}

// followRotationStep completes the latest rotation step on this node.
func (ca *Service) followRotationStep() error {
	t, s := ca.agreedTrust(), ca.cfg.Peers.TLS.Current()
	if t.Version <= s.Bundle.Version {
		return nil
	}
	b, err := s.Bundle.WithAuthorities(t.Version, t.Authorities, int(t.Issuer))
	if err != nil {
		return err
	}
	for i := range b.Authorities {
		if a := &b.Authorities[i]; a.Key == nil {
			if *a, err = ca.fetchAuthorityKey(t, s, *a); err != nil {
				return err
			}
		}
	}
	if err := ca.cfg.Peers.TLS.UpdateBundle(b); err != nil {
		return err
	}
	ca.cfg.Peers.Gossip.Rekey()
	if len(b.Authorities) < len(s.Bundle.Authorities) {
		ca.cfg.Peers.Port.CloseOlderThan(b.Version)
	}
	ca.cfg.Logger.Info("applied a CA rotation step", "version", b.Version, "authorities", len(b.Authorities))
	return nil
}

// errAuthorityKeyLost means that no member holds the key of a CA.
var errAuthorityKeyLost = errors.New("no member holds the key of the new CA")

// fetchAuthorityKey asks the members for a CA's key. If all answer that they lack it, the key was
// lost with the leader that generated it, and the current leader generates another CA.
func (ca *Service) fetchAuthorityKey(t fsm.Trust, s *peertls.State, a pki.Authority) (pki.Authority, error) {
	if pending, ok := ca.cfg.Peers.TLS.FindPendingAuthority(a.Fingerprint()); ok {
		return pending, nil
	}
	ctx, cancel := context.WithTimeout(ca.cfg.Tasks.Context(), membership.ChangeTimeout)
	defer cancel()
	f := a.Fingerprint()
	seed, err := ca.cfg.Peers.CallUntilSuccess(ctx, rpc.CallAuthority, f[:])
	switch {
	case err == nil:
		return a.WithKey(seed)
	case !errors.Is(err, peernet.ErrAllRefused):
		return a, fmt.Errorf("fetching the key of the new CA: %w", err)
	}
	if _, err := ca.cfg.Raft.Leading(); err == nil && t.Issuer == 0 {
		ca.cfg.Logger.Warn("the key of the new CA was lost with a former leader, generating another CA")
		ca.cfg.Members.JoinLock().Lock()
		defer ca.cfg.Members.JoinLock().Unlock()
		if err := ca.addAuthority(ctx, t, s, ca.cfg.Now()); err != nil {
			return a, err
		}
	}
	return a, errAuthorityKeyLost
}

// ServeAuthority returns a CA's private key to a member.
func (ca *Service) ServeAuthority(ctx context.Context, arg []byte) ([]byte, error) {
	if from := rpc.CallerOf(ctx); !ca.cfg.Raft.HasServer(from) {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", from))
	}
	for _, a := range ca.cfg.Peers.TLS.HeldAuthorities() {
		if f := a.Fingerprint(); bytes.Equal(f[:], arg) {
			return a.Key.Seed(), nil
		}
	}
	return nil, rpc.RefusedError("this node does not hold the key of that CA")
}
