// Package join has the two ways in which a node gets into a cluster. A Founder creates one. A Joiner
// finds one, enrolls, and asks its leader for admission. The leader's side is in package membership.
//
// Contract: both ways end by starting Raft under the identity lock, so a node takes only one of them.
// A Joiner stores the cluster's ID only after the leader has admitted the node.
package join

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/raftrunner"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/seal"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Config holds the dependencies of a Joiner.
type Config struct {
	Logger     hclog.Logger
	Tasks      *task.Group
	Identity   *nodeid.Store
	Raft       *localraft.Handle
	Peers      *peernet.Network
	Leader     *leadership.Tracker
	Members    *membership.Service
	Discovery  *discovery.Client
	Enroll     *enroll.Client
	Duplicates *guard.Duplicates
	LogGuard   *guard.Log
	Runner     *raftrunner.Runner
	Seal       *seal.Keeper
	Rand       io.Reader
}

// Joiner is the client side of joining: it finds the cluster, obtains a certificate and asks the
// leader for admission. It is safe for concurrent use.
type Joiner struct {
	cfg Config
	// lacksLog is true while a member without a log waits for its admission.
	lacksLog atomic.Bool

	requestMu  sync.Mutex // held while an operator's join request is served
	background backgroundJoin

	// Admission by unseal keys or by a seal.
	candidates *candidateList
	wrongKeys  atomic.Uint64
}

// New returns a Joiner.
func New(cfg Config) *Joiner { return &Joiner{cfg: cfg, candidates: newCandidateList()} }

// Join serves an operator's request to join the cluster behind api. Only one runs at a time.
func (j *Joiner) Join(ctx context.Context, api, token string, nonVoter bool) error {
	if j.cfg.Raft.Get() != nil {
		return errAlreadyMember()
	}
	if !j.requestMu.TryLock() {
		return fsm.Errorf(fsm.Unavailable, "joining: another join request is in progress")
	}
	defer j.requestMu.Unlock()
	return j.join(ctx, joinRequest{
		api: api, token: token, nonVoter: nonVoter, keepCredentials: j.cfg.Identity.ClusterID() != "",
		values: context.WithoutCancel(ctx),
	})
}

// JoinThrough makes one attempt of retry_join, with the configured secrets.
func (j *Joiner) JoinThrough(ctx context.Context, api string) error {
	return j.join(ctx, joinRequest{api: api})
}

// errAlreadyMember is the error of Join on a node that is in a cluster.
func errAlreadyMember() error {
	return fsm.Errorf(fsm.Invalid, "this node is already in a cluster, and must start anew to join another one. %s",
		disk.SetAsideAdvice)
}

// join makes this node a member. Nothing is stored until the peer has proved its membership. The
// node stores its credentials, is admitted by the leader, and only then stores the cluster ID. If
// it stored the ID first, a refused node would be bound to a cluster that does not know it.
func (j *Joiner) join(ctx context.Context, req joinRequest) error {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	secret, err := j.findSecret(req)
	if err != nil {
		return fsm.Errorf(fsm.Invalid, "joining: %v", err)
	}
	bringsSecret := req.token != "" || req.secret != nil
	mustEnroll := bringsSecret && !req.keepCredentials
	for {
		p, err := j.findCluster(ctx, req)
		if err != nil {
			return err
		}
		found := j.candidates.add(req, p.ClusterID)
		enrolls := !req.keepCredentials && (mustEnroll || j.cfg.Peers.TLS.ClusterID() != p.ClusterID)
		if enrolls {
			err = j.obtainCertificate(ctx, req, p, found, secret)
			if err == nil {
				mustEnroll = false
			}
		}
		var admitted uint64
		if err == nil {
			admitted, err = j.requestJoin(ctx, p.Leader, j.newJoinRequest(p.ClusterID, req.nonVoter))
		}
		mayReplaceCredentials := !enrolls && !req.keepCredentials
		var refused rpc.RefusedError
		switch addr, duplicate := membership.DuplicateAddress(err); {
		case err == nil:
			return j.Complete(p.ClusterID, admitted, req.nonVoter)
		case errors.Is(err, fsm.ErrAwaitsUnsealKeys):
			return err
		case duplicate:
			j.cfg.Duplicates.StartWaiting(p.ClusterID, addr)
			return fsm.Errorf(fsm.Invalid, "joining through %s: %s", p.Leader, j.cfg.Duplicates.Problem().Reason)
		case mayReplaceCredentials && secret.CanRetry(err, j.cfg.Seal.Type() != ""):
			mustEnroll = true // the stored credentials may predate a CA rotation
			continue
		case errors.As(err, &refused) && req.keepCredentials:
			return fsm.Errorf(fsm.Invalid, "joining through %s again: %v. %s", p.Leader, err, disk.SetAsideAdvice)
		case errors.As(err, &refused):
			return fsm.Errorf(fsm.Invalid, "joining through %s: %v", p.Leader, err)
		case !errors.Is(err, rpc.ErrNotLeader) || ctx.Err() != nil:
			return fsm.Errorf(fsm.Unavailable, "joining through %s: %v", p.Leader, err)
		}
		j.cfg.Leader.WaitForChange(ctx, j.cfg.Tasks.Context())
	}
}

// findSecret selects the secret or token of the request, else the configured one.
func (j *Joiner) findSecret(req joinRequest) (*enroll.Secret, error) {
	if req.secret != nil {
		return req.secret, nil
	}
	return j.cfg.Enroll.FindSecret(req.token)
}

// findCluster returns the cluster behind the API address of req, if this node may join it.
func (j *Joiner) findCluster(ctx context.Context, req joinRequest) (discovery.Location, error) {
	p, err := j.cfg.Discovery.Locate(req.withValues(ctx), req.api)
	if p.IsMember(j.cfg.Raft.ID()) && p.Address != j.cfg.Raft.Addr() { // p is valid even without a leader
		j.cfg.Duplicates.StartWaiting(p.ClusterID, cmp.Or(p.Address, req.api))
	}
	if err != nil {
		return p, fsm.Errorf(fsm.Unavailable, "joining: %v", err)
	}
	if own := j.cfg.Identity.ClusterID(); own != "" && own != p.ClusterID {
		return p, fsm.Errorf(fsm.Unavailable,
			"joining: %s is in cluster %s, but the data directory of this node belongs to cluster %s",
			req.api, p.ClusterID, own)
	}
	return p, j.cfg.Identity.CheckDataDir()
}

// obtainCertificate enrolls with the leader of p, using the secret by. If by is empty, the node
// gets a secret from the leader's offer, and records that offer in found.
func (j *Joiner) obtainCertificate(
	ctx context.Context, req joinRequest, p discovery.Location, found *candidate, by *enroll.Secret,
) (err error) {
	if by.IsEmpty() {
		if by, err = j.findOfferedSecret(ctx, found, p.Leader); err != nil {
			return err
		}
	}
	if j.cfg.Seal.IsUndecided() {
		if err := j.decideSeal(ctx, req, p, found, by); err != nil {
			return err
		}
	}
	onlyIfVacant := func() bool { return j.cfg.Duplicates.WaitsIn(p.ClusterID) }
	return j.cfg.Enroll.RequestCertificate(ctx, p.Leader, p.ClusterID, by, onlyIfVacant)
}

// Announce tells a leader, which may be this node, the present address of this member.
func (j *Joiner) Announce(ctx context.Context, leader nodeinfo.Info) error {
	in := j.newJoinRequest(leader.Cluster, false)
	in.Returning = true
	_, err := j.requestJoin(ctx, leader.Leader, in)
	return err
}

// RequestAdmission asks a leader to admit this node with the credentials that it holds. The caller
// passes the result to Complete.
func (j *Joiner) RequestAdmission(ctx context.Context, leader nodeinfo.Info) (admitted uint64, err error) {
	return j.requestJoin(ctx, leader.Leader, j.newJoinRequest(leader.Cluster, false))
}

// Complete finishes a join after the leader has admitted the node, and starts Raft if it is not
// running. admitted is the leader's last index at the admission. The node does not vote until its
// log reaches that index.
func (j *Joiner) Complete(cluster string, admitted uint64, nonVoter bool) error {
	j.cfg.Identity.Lock()
	defer j.cfg.Identity.Unlock()
	id := j.cfg.Identity.CurrentLocked()
	switch {
	case id.ClusterID != "" && id.ClusterID != cluster:
		return fsm.Errorf(fsm.Invalid, "this node is already in cluster %s", id.ClusterID)
	case j.cfg.Raft.Get() == nil || j.cfg.Duplicates.WaitsIn(cluster):
		id.ClusterID = cluster
		id.JoinIndex = admitted
		id.NonVoter = id.NonVoter || nonVoter
		id.ClusterAddr = j.cfg.Raft.Addr()
		if err := j.cfg.Identity.SaveLocked(id); err != nil {
			return fmt.Errorf("joining: %w", err)
		}
		j.cfg.LogGuard.SetJoinIndex(admitted)
	}
	j.cfg.Duplicates.StopWaiting()
	j.lacksLog.Store(false)
	if j.cfg.Raft.Get() != nil {
		return nil
	}
	if err := j.cfg.Runner.StartEmptyLocked(); err != nil {
		return fmt.Errorf("joining: %w", err)
	}
	j.cfg.Peers.TLS.ClearApplicant()
	j.candidates.dropShares()
	return nil
}

// newJoinRequest returns the request to add this node to a cluster.
func (j *Joiner) newJoinRequest(cluster string, nonVoter bool) nodeinfo.Info {
	in := j.cfg.Peers.Info.Local()
	in.Cluster = cluster
	in.Empty = j.cfg.Raft.Get() == nil
	in.NonVoter = in.NonVoter || nonVoter
	in.OnlyIfVacant = j.cfg.Duplicates.WaitsIn(cluster)
	return in
}

// requestJoin sends a join request to the leader at addr, which may be this node. It returns the
// leader's last index at that time.
func (j *Joiner) requestJoin(ctx context.Context, addr string, in nodeinfo.Info) (uint64, error) {
	arg, err := json.Marshal(in)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	var out []byte
	if in.Returning && addr == j.cfg.Raft.Addr() {
		out, err = j.cfg.Members.ServeJoin(ctx, arg)
	} else {
		out, err = j.cfg.Peers.RPC.CallAddress(ctx, addr, rpc.CallJoin, arg)
	}
	if err != nil || len(out) != 8 { // a leader of an earlier build returns no index
		return 0, err
	}
	return binary.BigEndian.Uint64(out), nil
}
