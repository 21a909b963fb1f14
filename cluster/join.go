package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/health"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/membership"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// joiner is the client side of joining: it finds the cluster, obtains a certificate and asks the
// leader for admission. The leader's side is in package membership.
type joiner struct {
	cfg      *Config
	tasks    *task.Group
	peers    *peerNetwork
	raft     *localraft.Handle
	leader   *leadership.Tracker
	members  *membership.Service
	identity *identityStore
	runner   *raftRunner
	votes    *voteGuard
	reporter *infoReporter

	duplicates *duplicateGuard
	expelled   atomic.Bool // a member has said that this node was removed or replaced
	// lacksLog is true while a member without a log waits for its admission.
	lacksLog            atomic.Bool
	askedAcrossRotation atomic.Bool

	requestMu  sync.Mutex // held while an operator's join request is served
	background backgroundJoin
	claim      initClaim

	// Admission by unseal keys or by a seal.
	candidates *candidateList
	sealCalls  *rate.Limiter
	wrongKeys  atomic.Uint64
}

// startOrJoin starts Raft if the node is a member. Otherwise it starts looking for a cluster.
func (j *joiner) startOrJoin() error {
	if j.identity.current.ClusterID == "" {
		if j.cfg.Join.automatic() {
			j.tasks.Go(j.retryJoin)
		}
		return nil
	}
	if j.identity.current.Bootstrapping {
		j.claim.publish()
	}
	return j.restartMember()
}

// restartMember checks and repairs the data directory of a member, and starts Raft.
func (j *joiner) restartMember() error {
	if err := checkNoConflict(j.cfg.DataDir); err != nil {
		return err
	}
	store, err := j.runner.recovery.openLog()
	if err != nil {
		return err
	}
	if store == nil {
		j.rejoinWithoutLog()
		return nil
	}
	bootstrapping, err := j.runner.resume(store)
	if err == nil {
		_, err = j.runner.compareClusterID() // Raft has restored the latest snapshot by now
	}
	if err == nil && !bootstrapping {
		j.tasks.Go(func() {
			j.askForLeadingCopy(j.tasks.Context())
			j.compareLogWithMembers(j.raft.Get())
		})
	}
	return err
}

// Join makes this node a member of the cluster behind api, the API address of any member. If token
// is empty, the node uses its configured secret, its seal, or credentials that it already holds.
// nonVoter makes it a permanent non-voter.
//
// The error is fsm.ErrAwaitsUnsealKeys if SubmitUnsealKey can complete the join.
//
// The error is Invalid if the node has no secret, if a member refuses it, or if it is already in a
// cluster. In the last case nothing is sent or changed. Any answer from an address that has not
// proved its membership results in Unavailable.
func (n *Node) Join(ctx context.Context, api, token string, nonVoter bool) error {
	if n.raft.Get() != nil {
		return errAlreadyMember()
	}
	if !n.joiner.requestMu.TryLock() {
		return fsm.Errorf(fsm.Unavailable, "joining: another join request is in progress")
	}
	defer n.joiner.requestMu.Unlock()
	return n.joiner.join(ctx, joinRequest{
		api: api, token: token, nonVoter: nonVoter, keepCredentials: n.identity.clusterID() != "",
		values: context.WithoutCancel(ctx),
	})
}

const (
	// retryJoinInterval is the pause between two rounds of join attempts.
	retryJoinInterval = 250 * time.Millisecond
	// retryJoinWarnInterval is how often a node warns that it is still in no cluster.
	retryJoinWarnInterval = time.Minute
	// locateTimeout bounds one request to an API address.
	locateTimeout = 5 * time.Second
)

// errAlreadyMember is the error of Join on a node that is in a cluster.
func errAlreadyMember() error {
	return fsm.Errorf(fsm.Invalid, "this node is already in a cluster, and must start anew to join another one. %s",
		disk.SetAsideAdvice)
}

// joinRequest holds the parameters of a join.
type joinRequest struct {
	api, token string
	nonVoter   bool
	// keepCredentials forbids a new enrollment, because the node holds the credentials of a cluster
	// that it has joined.
	keepCredentials bool
	// secret, if set, replaces the token and the configured secrets.
	secret *joinSecret
	// values holds the values of the context of an operator's request. It is nil for retry_join.
	values context.Context
}

func (r joinRequest) byOperator() bool { return r.values != nil }

// withValues adds the values of the original request to ctx.
func (r joinRequest) withValues(ctx context.Context) context.Context {
	if r.values == nil {
		return ctx
	}
	return valueContext{ctx, r.values}
}

// join makes this node a member. Nothing is stored until the peer has proved its membership. The
// node stores its credentials, is admitted by the leader, and only then stores the cluster ID. With
// the ID first, a refused node would be bound to a cluster that does not know it.
func (j *joiner) join(ctx context.Context, req joinRequest) error {
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	key, err := j.findJoinSecret(req)
	if err != nil {
		return fsm.Errorf(fsm.Invalid, "joining: %v", err)
	}
	var admitted uint64
	for enroll := (req.token != "" || req.secret != nil) && !req.keepCredentials; ; {
		p, err := j.locateCluster(req.withValues(ctx), req.api)
		if p.isMember(j.raft.ID()) && p.Address != j.raft.Addr() { // also without a leader
			j.duplicates.wait(p.ClusterID, cmp.Or(p.Address, req.api))
		}
		if err != nil {
			return fsm.Errorf(fsm.Unavailable, "joining: %v", err)
		}
		if own := j.identity.clusterID(); own != "" && own != p.ClusterID {
			return fsm.Errorf(fsm.Unavailable,
				"joining: %s is in cluster %s, but the data directory of this node belongs to cluster %s",
				req.api, p.ClusterID, own)
		}
		if err := j.identity.checkDataDir(); err != nil {
			return err
		}
		found := j.candidates.add(req, p.ClusterID)
		fresh := !req.keepCredentials && (enroll || j.peers.tls.ClusterID() != p.ClusterID)
		if fresh {
			err = j.requestCertificate(ctx, p, found, key)
			enroll = enroll && err != nil
		}
		if err == nil {
			admitted, err = j.requestJoin(ctx, p.Leader, j.newJoinRequest(p.ClusterID, req.nonVoter))
		}
		var refused rpc.RefusedError
		switch addr, duplicate := membership.DuplicateAddress(err); {
		case err == nil:
			return j.completeJoin(p.ClusterID, admitted, req.nonVoter)
		case errors.Is(err, fsm.ErrAwaitsUnsealKeys):
			return err
		case duplicate:
			j.duplicates.wait(p.ClusterID, addr)
			return fsm.Errorf(fsm.Invalid, "joining through %s: %s", p.Leader, j.duplicates.problem().Reason)
		case !fresh && !req.keepCredentials && key.canRetry(err, j.cfg.Seal.Type() != ""):
			enroll = true // the stored credentials may predate a CA rotation
			continue
		case errors.As(err, &refused) && req.keepCredentials:
			return fsm.Errorf(fsm.Invalid, "joining through %s again: %v. %s", p.Leader, err, disk.SetAsideAdvice)
		case errors.As(err, &refused):
			return fsm.Errorf(fsm.Invalid, "joining through %s: %v", p.Leader, err)
		case !errors.Is(err, rpc.ErrNotLeader) || ctx.Err() != nil:
			return fsm.Errorf(fsm.Unavailable, "joining through %s: %v", p.Leader, err)
		}
		j.leader.WaitForChange(ctx, j.tasks.Context())
	}
}

// completeJoin starts Raft, unless it runs, after the leader has admitted the node. The node does
// not vote until its log reaches the index admitted.
func (j *joiner) completeJoin(cluster string, admitted uint64, nonVoter bool) error {
	j.identity.mu.Lock()
	defer j.identity.mu.Unlock()
	switch {
	case j.identity.current.ClusterID != "" && j.identity.current.ClusterID != cluster:
		return fsm.Errorf(fsm.Invalid, "this node is already in cluster %s", j.identity.current.ClusterID)
	case j.raft.Get() == nil || j.duplicates.waitsIn(cluster):
		id := j.identity.current
		id.ClusterID, id.JoinIndex, id.NonVoter = cluster, admitted, id.NonVoter || nonVoter
		id.ClusterAddr = j.raft.Addr()
		if err := j.identity.saveLocked(id); err != nil {
			return fmt.Errorf("joining: %w", err)
		}
		j.votes.joinIndex.Store(admitted)
	}
	j.duplicates.resume()
	j.lacksLog.Store(false)
	if j.raft.Get() != nil {
		return nil
	}
	if err := j.runner.startRaft(nil); err != nil {
		return fmt.Errorf("joining: %w", err)
	}
	j.peers.tls.ClearApplicant()
	j.candidates.dropShares()
	return nil
}

// newJoinRequest returns the request to add this node to a cluster.
func (j *joiner) newJoinRequest(cluster string, nonVoter bool) nodeinfo.Info {
	in := j.reporter.localInfo()
	in.Cluster, in.Empty, in.NonVoter = cluster, j.raft.Get() == nil, in.NonVoter || nonVoter
	in.OnlyIfVacant = j.duplicates.waitsIn(cluster)
	return in
}

// requestJoin sends a join request to the leader at addr, which may be this node. It returns the
// leader's last index at that time.
func (j *joiner) requestJoin(ctx context.Context, addr string, in nodeinfo.Info) (uint64, error) {
	arg, err := json.Marshal(in)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, membership.ChangeTimeout)
	defer cancel()
	var out []byte
	if in.Returning && addr == j.raft.Addr() {
		out, err = j.members.ServeJoin(ctx, arg)
	} else {
		out, err = j.peers.rpc.CallAddress(ctx, addr, rpc.CallJoin, arg)
	}
	if err != nil || len(out) != 8 { // a leader of an earlier build returns no index
		return 0, err
	}
	return binary.BigEndian.Uint64(out), nil
}

// retryJoin tries the configured addresses in turn until this node is in a cluster.
func (j *joiner) retryJoin() {
	tick := time.NewTicker(retryJoinInterval)
	defer tick.Stop()
	warned := time.Now()
	for last := map[string]string{}; ; {
		for _, api := range j.cfg.Join.currentAddresses(j.tasks.Context()) {
			if j.tasks.Context().Err() != nil || j.hasConfiguration() {
				return
			}
			err := j.join(j.tasks.Context(), joinRequest{api: api})
			if err == nil {
				j.cfg.Logger.Info("joined", "through", api)
				return
			}
			if err.Error() != last[api] {
				last[api] = err.Error()
				j.cfg.Logger.Info("looking for a cluster", "error", err)
			}
		}
		if time.Since(warned) >= retryJoinWarnInterval {
			warned = time.Now()
			for api, why := range last { // order: each is a message
				j.cfg.Logger.Warn("this node has not joined a cluster yet", "retry_join", api, "error", why)
			}
		}
		if j.duplicates.problem().Exists() { // the wait can last for ever, and the leader logs each attempt
			task.Sleep(j.tasks.Context(), memberSearchInterval)
		}
		select {
		case <-tick.C:
		case <-j.tasks.Done():
			return
		}
	}
}

// hasConfiguration reports whether Raft is running with at least one server.
func (j *joiner) hasConfiguration() bool {
	r := j.raft.Get()
	return r != nil && len(r.GetConfiguration().Configuration().Servers) > 0
}

// problem returns why a node that does not run Raft has not joined, if it knows a reason.
func (j *joiner) problem() fsm.HealthProblem {
	if p := j.duplicates.problem(); p.Exists() || !j.lacksLog.Load() {
		return p
	}
	return fsm.HealthProblem{Cause: fsm.CauseStarting, Reason: "this node has no log, or has set a superseded one " +
		"aside, and waits for a leader to admit it through retry_join or `grove operator raft join`. " +
		"If it has logged damaged or missing files, you can also put them back and restart it. " +
		"If the other nodes have no quorum, " + health.RecoveryAdvice + ". Do not list this node in that file"}
}

// rejoinWithoutLog joins again with an empty log.
func (j *joiner) rejoinWithoutLog() {
	j.lacksLog.Store(true)
	if !j.cfg.Join.automatic() {
		j.cfg.Logger.Error("this node has no log: it was superseded, lost or never received. "+
			"Without retry_join the node cannot rejoin automatically: use `grove operator raft join`",
			"cluster", j.identity.current.ClusterID)
		return
	}
	j.cfg.Logger.Warn("this node has no log: it was superseded, lost or never received. Rejoining the cluster",
		"cluster", j.identity.current.ClusterID)
	j.tasks.Go(j.retryJoin)
}
