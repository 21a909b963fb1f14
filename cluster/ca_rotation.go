package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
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
	"github.com/tokengrove/grove/fsm/token"
)

// A rotation replaces the cluster's CA without downtime, in three log entries. The leader proposes
// each step when every server has completed the previous one:
//
//	step  trusted     signs  each server
//	1     old, new    old    trusts both CAs and holds both keys
//	2     old, new    new    presents a certificate of the new CA
//	3     new         new    drops the old CA and closes older connections
//
// The log contains only certificates. Members fetch the new CA's key from each other by RPC. A
// server that is down blocks the rotation until it returns or is removed, because it would be
// locked out otherwise.

// caService rotates the cluster's certificate authority (CA), and issues certificates.
type caService struct {
	cfg       *Config
	tasks     *task.Group
	replica   *replica.Replica
	peers     *peerNetwork
	raft      *localraft.Handle
	leader    *leadership.Tracker
	members   *membership.Service
	admission *admissionService
	proposer  *propose.Proposer
	now       func() time.Time // decides the expiry of join tokens
	// timeInDoubt is Node.TimeInDoubt.
	timeInDoubt func() (time.Duration, token.Instant)

	enrollSem task.Semaphore // limits concurrent enrollments
}

const (
	// rotationPollInterval is how often a node compares its CAs with the replicated ones during a
	// rotation, and rotationIdleInterval how often at other times.
	rotationPollInterval = 250 * time.Millisecond
	rotationIdleInterval = time.Second
	// rotationWarningInterval is how often a node logs that it fails to follow.
	rotationWarningInterval = time.Minute
	// authorityMargin is how long before its expiry a CA is rotated automatically.
	authorityMargin = 365 * 24 * time.Hour
)

// agreedTrust returns the CAs in the replicated state.
func (ca *caService) agreedTrust() (t fsm.Trust) {
	ca.replica.View(func(m *fsm.Machine) { t = m.Membership().Trust() })
	return t
}

// serveRotate proposes the first step of a rotation.
func (ca *caService) serveRotate(ctx context.Context, _ []byte) ([]byte, error) {
	if _, err := ca.leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	ca.members.JoinLock().Lock()
	defer ca.members.JoinLock().Unlock()
	t, s := ca.agreedTrust(), ca.peers.tls.Current()
	switch {
	case len(t.Authorities) > 1:
		return nil, nil // a rotation is in progress
	case s.Bundle.Version != t.Version:
		return nil, rpc.ErrBusy // this node has not completed the last step yet
	}
	return nil, ca.addAuthority(ctx, t, s, ca.cfg.Now())
}

// addAuthority generates a CA and proposes to trust it in addition to the signing one. The key is
// only in memory until the leader has completed that step. If the leader crashes before, the next
// leader generates another CA. The caller holds the join lock.
func (ca *caService) addAuthority(ctx context.Context, t fsm.Trust, s *peertls.State, now time.Time) error {
	a, err := s.Bundle.Issuing().Successor(ca.cfg.Rand, s.Name.Cluster, now)
	if err != nil {
		return err
	}
	ca.peers.tls.SetPendingAuthority(a)
	ca.cfg.Logger.Info("generated a new cluster CA", "fingerprint", a.Fingerprint())
	return ca.proposeTrust(ctx, fsm.Trust{
		Version: t.Version + 1, Authorities: [][]byte{s.Bundle.Issuing().Certificate.Raw, a.Certificate.Raw},
	})
}

// proposeTrust proposes one step of a rotation.
func (ca *caService) proposeTrust(ctx context.Context, t fsm.Trust) error {
	_, err := ca.proposer.Apply(ctx, &fsm.PutTrust{Trust: t})
	var refused *fsm.Error
	if errors.As(err, &refused) {
		return rpc.RefusedError(refused.Message)
	}
	return err
}

// advanceRotation proposes the next step of a rotation if every server is ready for it, and starts
// a rotation if the CA needs renewal. It runs on the leader. seen holds the latest reports.
func (ca *caService) advanceRotation(ctx context.Context, r *raft.Raft, seen map[raft.ServerID]nodeinfo.Info) {
	if !ca.members.JoinLock().TryLock() {
		return // a node is joining and may not be ready
	}
	defer ca.members.JoinLock().Unlock()
	t, s := ca.agreedTrust(), ca.peers.tls.Current()
	if s.Bundle.Version != t.Version {
		return
	}
	servers := r.GetConfiguration().Configuration().Servers
	if len(t.Authorities) < 2 {
		old := s.Bundle.Issuing().Certificate
		if now, due := renewalTime(old.NotBefore, old.NotAfter.Add(-authorityMargin), servers, seen); due {
			ca.cfg.Logger.Info("the cluster CA is outside its lifetime or near its end, starting a rotation",
				"not_before", old.NotBefore, "not_after", old.NotAfter)
			ca.logRetry(ca.addAuthority(ctx, t, s, now))
		}
		return
	}
	if len(laggingServers(t, s, servers, seen)) > 0 {
		return
	}
	next := fsm.Trust{Version: t.Version + 1, Authorities: t.Authorities, Issuer: 1}
	if t.Issuer == 1 {
		next.Authorities, next.Issuer = t.Authorities[1:], 0
	}
	ca.cfg.Logger.Info("advancing the CA rotation", "version", next.Version, "authorities", len(next.Authorities),
		"issuer", next.Issuer)
	ca.logRetry(ca.proposeTrust(ctx, next))
}

// renewalTime returns a time before from or after until, if the clocks of a majority of all voters are
// at least that far outside this period. A minority of wrong clocks therefore starts no rotation.
func renewalTime(from, until time.Time, servers []raft.Server, seen map[raft.ServerID]nodeinfo.Info) (time.Time, bool) {
	var clocks []int64
	voters := 0
	for _, sv := range servers {
		if sv.Suffrage != raft.Voter {
			continue
		}
		voters++
		if in, ok := seen[sv.ID]; ok {
			clocks = append(clocks, in.Clock)
		}
	}
	majority := voters/2 + 1
	if len(clocks) < majority {
		return time.Time{}, false
	}
	slices.Sort(clocks)
	if early := time.Unix(0, clocks[majority-1]); early.Before(from) {
		return early, true
	}
	late := time.Unix(0, clocks[len(clocks)-majority])
	return late, late.After(until)
}

func (ca *caService) logRetry(err error) {
	if err != nil {
		ca.cfg.Logger.Debug("CA rotation step failed, will retry", "error", err)
	}
}

// laggingServers returns the servers that have not completed step t.
func laggingServers(
	t fsm.Trust, s *peertls.State, servers []raft.Server, seen map[raft.ServerID]nodeinfo.Info,
) []string {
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

// serveTrust returns the progress of a rotation and the servers that block it.
func (ca *caService) serveTrust(ctx context.Context, _ []byte) ([]byte, error) {
	r, err := ca.raft.Leading()
	if err != nil {
		return nil, err
	}
	t, s := ca.agreedTrust(), ca.peers.tls.Current()
	st := fsm.TrustStatus{Version: s.Bundle.Version, Rotating: len(t.Authorities) > 1 || s.Bundle.Version != t.Version}
	for i, a := range s.Bundle.Authorities {
		st.Authorities = append(st.Authorities, fsm.AuthorityStatus{
			Fingerprint: a.Fingerprint().String(), Signs: i == s.Bundle.Issuer, End: a.Certificate.NotAfter,
		})
	}
	if st.Rotating {
		servers := r.GetConfiguration().Configuration().Servers
		seen := map[raft.ServerID]nodeinfo.Info{}
		for _, sv := range servers {
			if in, err := ca.peers.info.Fetch(ctx, string(sv.ID), string(sv.Address)); err == nil {
				seen[sv.ID] = in
			}
		}
		st.Waiting, st.Failures = laggingServers(t, s, servers, seen), map[string]string{}
		for _, id := range st.Waiting {
			if failure := seen[raft.ServerID(id)].Trust.Failure; failure != "" {
				st.Failures[id] = failure
			}
		}
	}
	return json.Marshal(st)
}

// followRotation keeps the node's credentials in line with the replicated CAs until the node
// closes.
func (ca *caService) followRotation() {
	for warned := (time.Time{}); ; {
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
		case <-ca.tasks.Done():
			return
		}
	}
}

// followRotationStep completes the latest rotation step on this node.
func (ca *caService) followRotationStep() error {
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
	ca.cfg.Logger.Info("applied a CA rotation step", "version", b.Version, "authorities", len(b.Authorities))
	return nil
}

// errAuthorityKeyLost means that no member holds the key of a CA.
var errAuthorityKeyLost = errors.New("no member holds the key of the new CA")

// fetchAuthorityKey asks the members for a CA's key. If all answer that they lack it, the key was
// lost with the leader that generated it, and the current leader generates another CA.
func (ca *caService) fetchAuthorityKey(t fsm.Trust, s *peertls.State, a pki.Authority) (pki.Authority, error) {
	if pending, ok := ca.peers.tls.FindPendingAuthority(a.Fingerprint()); ok {
		return pending, nil
	}
	ctx, cancel := context.WithTimeout(ca.tasks.Context(), membership.ChangeTimeout)
	defer cancel()
	f := a.Fingerprint()
	seed, err := ca.callMembers(ctx, rpc.CallAuthority, f[:])
	switch {
	case err == nil:
		return a.WithKey(seed)
	case !errors.Is(err, errAllRefused):
		return a, fmt.Errorf("fetching the key of the new CA: %w", err)
	}
	if _, err := ca.raft.Leading(); err == nil && t.Issuer == 0 {
		ca.cfg.Logger.Warn("the key of the new CA was lost with a former leader, generating another CA")
		ca.members.JoinLock().Lock()
		defer ca.members.JoinLock().Unlock()
		if err := ca.addAuthority(ctx, t, s, ca.cfg.Now()); err != nil {
			return a, err
		}
	}
	return a, errAuthorityKeyLost
}

// errAllRefused means that every other member has refused.
var errAllRefused = errors.New("all other members refused")

// callMembers calls the other members in turn and returns the first successful result.
func (ca *caService) callMembers(ctx context.Context, kind byte, arg []byte) ([]byte, error) {
	lastErr := errAllRefused
	for _, sv := range ca.raft.Servers() {
		if string(sv.ID) == ca.raft.ID() {
			continue
		}
		out, err := ca.peers.rpc.Call(ctx, sv, kind, arg)
		var refused rpc.RefusedError
		switch {
		case err == nil:
			return out, nil
		case !errors.As(err, &refused):
			lastErr = fmt.Errorf("asking %s: %w", sv.ID, err)
		}
	}
	return nil, lastErr
}

// serveAuthority returns a CA's private key to a member.
func (ca *caService) serveAuthority(ctx context.Context, arg []byte) ([]byte, error) {
	if from := rpc.CallerOf(ctx); !ca.raft.HasServer(from) {
		return nil, rpc.RefusedError(fmt.Sprintf("node %s is not a member of the cluster", from))
	}
	for _, a := range ca.peers.tls.HeldAuthorities() {
		if f := a.Fingerprint(); bytes.Equal(f[:], arg) {
			return a.Key.Seed(), nil
		}
	}
	return nil, rpc.RefusedError("this node does not hold the key of that CA")
}

// RotateCA starts a rotation of the cluster's CA, which continues in the background. It does
// nothing if a rotation is in progress.
func (n *Node) RotateCA(ctx context.Context) error {
	_, err := n.leader.Call(ctx, rpc.CallRotate, nil)
	return err
}

// TrustStatus returns the trusted CAs and the progress of a rotation.
func (n *Node) TrustStatus(ctx context.Context) (fsm.TrustStatus, error) {
	return queryLeader[fsm.TrustStatus](ctx, n.leader, rpc.CallTrust, nil)
}
