// Package carotation replaces the cluster's certificate authority (CA).
//
// A rotation needs no downtime, and takes three log entries. The leader proposes each step when
// every server has completed the previous one:
//
//	step  trusted     signs  each server
//	1     old, new    old    trusts both CAs and holds both keys
//	2     old, new    new    presents a certificate of the new CA
//	3     new         new    drops the old CA and closes older connections
//
// Contract: the log contains only certificates. Members fetch the new CA's key from each other by RPC.
// A server that is down blocks the rotation until it returns or is removed, because it would be
// locked out otherwise.
package carotation

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/peertls"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Config holds the dependencies of a Service.
type Config struct {
	Logger   hclog.Logger
	Tasks    *task.Group
	Replica  *replica.Replica
	Raft     *localraft.Handle
	Peers    *peernet.Network
	Leader   *leadership.Tracker
	Members  *membership.Service
	Proposer *propose.Proposer
	Rand     io.Reader
	Now      func() time.Time // the local wall clock
}

// Service is a node's part in the rotations: the leader proposes the steps, and every member follows.
type Service struct{ cfg Config }

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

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
func (ca *Service) agreedTrust() (t fsm.Trust) {
	ca.cfg.Replica.View(func(m *fsm.Machine) { t = m.Membership().Trust() })
	return t
}

// ServeRotate proposes the first step of a rotation.
func (ca *Service) ServeRotate(ctx context.Context, _ []byte) ([]byte, error) {
	if _, err := ca.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	ca.cfg.Members.JoinLock().Lock()
	defer ca.cfg.Members.JoinLock().Unlock()
	t, s := ca.agreedTrust(), ca.cfg.Peers.TLS.Current()
	switch {
	case len(t.Authorities) > 1:
		return nil, nil // a rotation is in progress
	case s.Bundle.Version != t.Version:
		return nil, rpc.ErrBusy // this node has not completed the last step yet
	}
	return nil, ca.addAuthority(ctx, t, s, ca.cfg.Now())
}

// addAuthority generates a CA and proposes to trust it in addition to the signing one. The new key
// is only in memory until the leader has completed that step. If the leader crashes before then,
// the next leader generates another CA. The caller holds the join lock.
func (ca *Service) addAuthority(ctx context.Context, t fsm.Trust, s *peertls.State, now time.Time) error {
	a, err := s.Bundle.Issuing().Successor(ca.cfg.Rand, s.Name.Cluster, now)
	if err != nil {
		return err
	}
	ca.cfg.Peers.TLS.SetPendingAuthority(a)
	ca.cfg.Logger.Info("generated a new cluster CA", "fingerprint", a.Fingerprint())
	return ca.proposeTrust(ctx, fsm.Trust{
		Version: t.Version + 1, Authorities: [][]byte{s.Bundle.Issuing().Certificate.Raw, a.Certificate.Raw},
	})
}

// proposeTrust proposes one step of a rotation.
func (ca *Service) proposeTrust(ctx context.Context, t fsm.Trust) error {
	_, err := ca.cfg.Proposer.Apply(ctx, &fsm.PutTrust{Trust: t})
	var refused *fsm.Error
	if errors.As(err, &refused) {
		return rpc.RefusedError(refused.Message)
	}
	return err
}

// Advance proposes the next step of a rotation if every server is ready for it, and starts
// a rotation if the CA needs renewal. It runs on the leader. seen holds the latest reports.
func (ca *Service) Advance(ctx context.Context, r *raft.Raft, seen map[raft.ServerID]nodeinfo.Info) {
	if !ca.cfg.Members.JoinLock().TryLock() {
		return // a node is joining and may not be ready
	}
	defer ca.cfg.Members.JoinLock().Unlock()
	t, s := ca.agreedTrust(), ca.cfg.Peers.TLS.Current()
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

// renewalTime reports whether the CA needs renewal: the clocks of a majority of all voters are
// before from, or after until. A minority of wrong clocks therefore starts no rotation. The
// returned time is the clock of that majority which is nearest to the period.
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

func (ca *Service) logRetry(err error) {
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
		followed := ok && in.Trust.Version >= t.Version
		lacksNewCertificate := t.Issuer == 1 && in.Trust.Authority != signs
		if !followed || lacksNewCertificate {
			ids = append(ids, string(sv.ID))
		}
	}
	return ids
}

// ServeTrust returns the progress of a rotation and the servers that block it.
func (ca *Service) ServeTrust(ctx context.Context, _ []byte) ([]byte, error) {
	r, err := ca.cfg.Raft.Leading()
	if err != nil {
		return nil, err
	}
	t, s := ca.agreedTrust(), ca.cfg.Peers.TLS.Current()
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
			if in, err := ca.cfg.Peers.Info.Fetch(ctx, string(sv.ID), string(sv.Address)); err == nil {
				seen[sv.ID] = in
			}
		}
		st.Waiting = laggingServers(t, s, servers, seen)
		st.Failures = map[string]string{}
		for _, id := range st.Waiting {
			if failure := seen[raft.ServerID(id)].Trust.Failure; failure != "" {
				st.Failures[id] = failure
			}
		}
	}
	return json.Marshal(st)
}
