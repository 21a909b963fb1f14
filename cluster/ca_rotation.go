package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// A rotation replaces the cluster's authority without downtime, in three steps of the log. The
// leader takes each when every server of the configuration has done what the step before asks:
//
//	1  [old, new], old signs   believe both, hold both keys
//	2  [old, new], new signs   show a certificate of the new one
//	3  [new]                   forget the old one, and the links that were made under it
//
// The log has certificates only. The key of the new authority goes from member to member over
// their links. A server that is down holds a rotation up, since it would be locked out
// otherwise: it comes back, or is taken out of the configuration.

// caManager rotates the cluster's certificate authority (CA), and issues and renews certificates.
type caManager struct {
	cfg      *Config
	tasks    *task.Group
	replica  *replica.Replica
	peers    *peerNetwork
	raft     *localraft.Handle
	leader   *leadership.Tracker
	members  *membership.Manager
	proposer *propose.Proposer

	enrollSem task.Semaphore // limits concurrent enrollments
}

const (
	// rotationPollInterval is how often a node looks whether the cluster believes others than it
	// does.
	rotationPollInterval = 300 * time.Millisecond
	// authorityMargin is how long before its end an authority is replaced without being asked.
	authorityMargin = 365 * 24 * time.Hour
)

// agreedTrust is the trust that the machine holds.
func (ca *caManager) agreedTrust() (t fsm.Trust) {
	ca.replica.View(func(m *fsm.Machine) { t = m.Trust() })
	return t
}

// serveRotate takes the first step.
func (ca *caManager) serveRotate(ctx context.Context, _ []byte) ([]byte, error) {
	if _, err := ca.leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	ca.members.JoinLock().Lock()
	defer ca.members.JoinLock().Unlock()
	t, s := ca.agreedTrust(), ca.peers.tls.Current()
	switch {
	case len(t.Authorities) > 1:
		return nil, nil // under way
	case s.Bundle.Version != t.Version:
		return nil, rpc.ErrBusy // this node is about to follow
	}
	return nil, ca.addAuthority(ctx, t, s)
}

// addAuthority makes a new authority, and has the cluster believe it beside the one that signs. The
// leader keeps its key in memory until it has followed the step itself; if it dies before, a
// later leader makes another. n.joining is held.
func (ca *caManager) addAuthority(ctx context.Context, t fsm.Trust, s *peertls.State) error {
	a, err := pki.NewAuthority(ca.cfg.Rand, s.Name.Cluster, ca.cfg.Now())
	if err != nil {
		return err
	}
	ca.peers.tls.SetPendingAuthority(a)
	ca.cfg.Logger.Info("the cluster gets a new authority", "fingerprint", a.Fingerprint())
	return ca.proposeTrust(ctx, fsm.Trust{Version: t.Version + 1, Authorities: [][]byte{s.Bundle.Issuing().Certificate.Raw, a.Certificate.Raw}})
}

// proposeTrust proposes one step.
func (ca *caManager) proposeTrust(ctx context.Context, t fsm.Trust) error {
	_, err := ca.proposer.Apply(ctx, &fsm.PutTrust{Trust: t})
	var refused *fsm.Error
	if errors.As(err, &refused) {
		return rpc.RefusedError(refused.Message)
	}
	return err
}

// advanceRotation takes the next step of a rotation, on the leader, if every server is ready for
// it. seen is what they said a moment ago.
func (ca *caManager) advanceRotation(ctx context.Context, r *raft.Raft, seen map[raft.ServerID]nodeinfo.Info) {
	if !ca.members.JoinLock().TryLock() {
		return // a node is being taken in, which might not be ready
	}
	defer ca.members.JoinLock().Unlock()
	t, s := ca.agreedTrust(), ca.peers.tls.Current()
	if s.Bundle.Version != t.Version {
		return
	}
	if len(t.Authorities) < 2 {
		if ca.cfg.Now().After(s.Bundle.Issuing().Certificate.NotAfter.Add(-authorityMargin)) {
			ca.cfg.Logger.Info("the cluster's authority is about to end")
			ca.logRetry("rotating the authority", ca.addAuthority(ctx, t, s))
		}
		return
	}
	if len(laggingServers(t, s, r.GetConfiguration().Configuration().Servers, seen)) > 0 {
		return
	}
	next := fsm.Trust{Version: t.Version + 1, Authorities: t.Authorities, Issuer: 1}
	if t.Issuer == 1 {
		next.Authorities, next.Issuer = t.Authorities[1:], 0
	}
	ca.cfg.Logger.Info("the rotation of the authority goes on", "version", next.Version, "authorities", len(next.Authorities), "issuer", next.Issuer)
	ca.logRetry("rotating the authority", ca.proposeTrust(ctx, next))
}

func (ca *caManager) logRetry(what string, err error) {
	if err != nil {
		ca.cfg.Logger.Debug(what+"; the leader tries again", "error", err)
	}
}

// laggingServers returns the servers that have not done what step t asks of them.
func laggingServers(t fsm.Trust, s *peertls.State, servers []raft.Server, seen map[raft.ServerID]nodeinfo.Info) []string {
	signs := s.Bundle.Issuing().Fingerprint().String()
	var ids []string
	for _, sv := range servers {
		in, ok := seen[sv.ID]
		if !ok || in.Trust.Version < t.Version || (t.Issuer == 1 && in.Trust.Authority != signs) {
			ids = append(ids, string(sv.ID))
		}
	}
	return ids
}

// serveTrust says on the leader how far a rotation is, and whom it waits for.
func (ca *caManager) serveTrust(ctx context.Context, _ []byte) ([]byte, error) {
	r, err := ca.raft.Leading()
	if err != nil {
		return nil, err
	}
	t, s := ca.agreedTrust(), ca.peers.tls.Current()
	st := fsm.TrustStatus{Version: s.Bundle.Version, Rotating: len(t.Authorities) > 1 || s.Bundle.Version != t.Version}
	for i, a := range s.Bundle.Authorities {
		st.Authorities = append(st.Authorities, fsm.AuthorityStatus{Fingerprint: a.Fingerprint().String(), Signs: i == s.Bundle.Issuer, End: a.Certificate.NotAfter})
	}
	if st.Rotating {
		servers := r.GetConfiguration().Configuration().Servers
		seen := map[raft.ServerID]nodeinfo.Info{}
		for _, sv := range servers {
			if in, err := ca.peers.info.Fetch(ctx, string(sv.ID), string(sv.Address)); err == nil && in.Member.ID == string(sv.ID) {
				seen[sv.ID] = in
			}
		}
		st.Waiting = laggingServers(t, s, servers, seen)
	}
	return json.Marshal(st)
}

// followRotation makes this node believe what the cluster has agreed on, until the node closes.
func (ca *caManager) followRotation() {
	tick := time.NewTicker(rotationPollInterval)
	defer tick.Stop()
	for last := ""; ; {
		err := ca.followRotationStep()
		if err != nil && err.Error() != last {
			last = err.Error()
			ca.cfg.Logger.Warn("following a rotation of the authority", "error", err)
		}
		select {
		case <-tick.C:
		case <-ca.tasks.Done():
			return
		}
	}
}

// followRotationStep takes one step on this node.
func (ca *caManager) followRotationStep() error {
	t, s := ca.agreedTrust(), ca.peers.tls.Current()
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
	if err := ca.peers.tls.UpdateBundle(b); err != nil {
		return err
	}
	ca.peers.gossip.Rekey()
	if len(b.Authorities) < len(s.Bundle.Authorities) {
		ca.peers.port.CloseOlderThan(b.Version)
	}
	ca.cfg.Logger.Info("this node follows the rotation of the authority", "version", b.Version, "authorities", len(b.Authorities))
	return nil
}

// errAuthorityKeyLost means that nobody in the cluster holds the key of an authority.
var errAuthorityKeyLost = errors.New("no member holds the key of the new authority")

// fetchAuthorityKey asks the members for an authority's key. When all answer that they do not have
// it, it was lost with the leader that made it; then the leader of now makes another authority.
func (ca *caManager) fetchAuthorityKey(t fsm.Trust, s *peertls.State, a pki.Authority) (pki.Authority, error) {
	if spare, ok := ca.peers.tls.FindPendingAuthority(a.Fingerprint()); ok {
		return spare, nil
	}
	ctx, cancel := context.WithTimeout(ca.tasks.Context(), membership.ChangeTimeout)
	defer cancel()
	f := a.Fingerprint()
	seed, err := ca.callMembers(ctx, rpc.CallAuthority, f[:])
	switch {
	case err == nil:
		return a.WithKey(seed)
	case !errors.Is(err, errNoMemberHasIt):
		return a, fmt.Errorf("the key of the new authority: %w", err)
	}
	if _, err := ca.raft.Leading(); err == nil && t.Issuer == 0 {
		ca.cfg.Logger.Warn("the key of the new authority was lost with a former leader; making another")
		ca.members.JoinLock().Lock()
		defer ca.members.JoinLock().Unlock()
		if err := ca.addAuthority(ctx, t, s); err != nil {
			return a, err
		}
	}
	return a, errAuthorityKeyLost
}

// errNoMemberHasIt means that every other member has refused.
var errNoMemberHasIt = errors.New("no other member has it")

// callMembers asks the other members, one after the other, until one does not refuse.
func (ca *caManager) callMembers(ctx context.Context, kind byte, arg []byte) ([]byte, error) {
	silent := errNoMemberHasIt
	for _, sv := range ca.raft.Servers() {
		if string(sv.ID) == ca.raft.ID() {
			continue
		}
		out, err := ca.peers.rpc.Call(ctx, string(sv.Address), kind, arg)
		var refused rpc.RefusedError
		switch {
		case err == nil:
			return out, nil
		case !errors.As(err, &refused):
			silent = fmt.Errorf("asking %s: %w", sv.ID, err)
		}
	}
	return nil, silent
}

// serveAuthority hands the key of an authority to a member.
func (ca *caManager) serveAuthority(ctx context.Context, arg []byte) ([]byte, error) {
	if from := rpc.CallerOf(ctx); !ca.raft.HasServer(from) {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", from))
	}
	for _, a := range ca.peers.tls.HeldAuthorities() {
		if f := a.Fingerprint(); bytes.Equal(f[:], arg) {
			return a.Key.Seed(), nil
		}
	}
	return nil, rpc.RefusedError("this node does not hold the key of that authority")
}

// certificateCheckInterval is how often a node looks at its certificate. One that was made while
// the clock was ahead is refused by all peers from the moment on at which the clock is set.
const certificateCheckInterval = 10 * time.Second

// renewCertificates keeps the node's certificate young. Every member holds the authority that
// signs, so that this waits for nobody.
func (ca *caManager) renewCertificates() {
	tick := time.NewTicker(min(certificateCheckInterval, ca.cfg.Tune.CertificateLife/10))
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ca.tasks.Done():
			return
		}
		done, err := ca.peers.tls.Renew()
		switch {
		case err != nil:
			ca.cfg.Logger.Error("the certificate of this node", "error", err)
		case done:
			ca.cfg.Logger.Info("the certificate of this node was renewed", "until", ca.peers.tls.Current().Certificate.NotAfter)
		}
	}
}
