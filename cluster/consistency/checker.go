// Package consistency detects diverged replicas. The leader proposes a checkpoint, at which each
// replica freezes its state and hashes it in the background. The leader then proposes the
// majority's hash. A replica with a different hash stops. One that replays many checkpoints skips
// most of them, and relies on the next. Without a majority the leader only logs an alarm.
//
// A voter that has installed a snapshot has the faults of its source. Until a comparison has confirmed
// its state, it counts for a majority only if all voters agree.
package consistency

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/internal/memory"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/nodeinfo"
	"github.com/tokengrove/grove/cluster/propose"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/rpc"
	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/fsm"
)

// Config holds the dependencies of a Checker. All fields are required.
type Config struct {
	Logger        hclog.Logger
	Tasks         *task.Group
	Replica       *replica.Replica
	Raft          *localraft.Handle
	Leader        *leadership.Tracker
	RPC           *rpc.Transport
	Proposer      *propose.Proposer
	Memory        *memory.Account
	CheckInterval time.Duration // see cluster.Tuning
}

// Checker compares the replicas while this node leads, and answers the checks of other leaders.
type Checker struct {
	cfg       Config
	checkSem  task.Semaphore // one comparison at a time
	lastCheck atomic.Pointer[fsm.CheckReport]
}

// New returns a Checker.
func New(cfg Config) *Checker {
	return &Checker{cfg: cfg, checkSem: make(task.Semaphore, 1)}
}

const (
	// hashTimeout is how long one ServeHash call waits for the hash.
	hashTimeout = 10 * time.Second
	// checkPauseFactor times the duration of the last hash is the shortest pause between
	// comparisons. Hashing a large state thus uses at most 5 % of a core.
	checkPauseFactor = 20
)

// Run compares the replicas periodically while this node leads. It skips a round if nothing was
// applied.
func (cc *Checker) Run(ctx context.Context) {
	var seen uint64 // index after the last comparison
	for ctx.Err() == nil {
		task.Sleep(ctx, max(cc.cfg.CheckInterval, checkPauseFactor*cc.cfg.Replica.LastHashDuration()))
		if cc.cfg.Replica.Applied() == seen || ctx.Err() != nil || !cc.checkSem.TryAcquire() {
			continue
		}
		report, err := cc.compareReplicas(ctx)
		cc.checkSem.Release()
		if err != nil {
			cc.cfg.Logger.Debug("failed to compare the replicas", "error", err)
			continue
		}
		cc.recordCheck(report)
		seen = cc.cfg.Replica.Applied()
	}
}

// recordCheck stores a report and logs its failures.
func (cc *Checker) recordCheck(r fsm.CheckReport) {
	cc.lastCheck.Store(&r)
	for _, c := range r.Nodes {
		switch c.State {
		case fsm.CheckMismatch, fsm.CheckBroken:
			cc.cfg.Logger.Error("a replica failed the consistency check", "id", c.ID, "index", c.Index,
				"state", c.State, "error", c.Error)
		case fsm.CheckUnknown:
			cc.cfg.Logger.Error("the replicas differ, and no majority of the voters agrees on a state hash", "id", c.ID,
				"index", c.Index, "hash", c.Hash)
		}
	}
}

// compareReplicas makes all replicas hash their state at one index, and replicates the majority's
// hash. A replica with a different hash stops itself. Unreachable replicas are skipped.
func (cc *Checker) compareReplicas(ctx context.Context) (fsm.CheckReport, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.CheckTimeout)
	defer cancel()
	res, err := cc.cfg.Proposer.Apply(ctx, &fsm.Checkpoint{})
	if err != nil {
		return fsm.CheckReport{}, err
	}
	servers := cc.cfg.Raft.Servers()
	report := fsm.CheckReport{Index: res.Index, Nodes: make([]fsm.NodeCheck, len(servers))}
	copied := make([]bool, len(servers))
	cc.forEachServer(servers, func(i int, s raft.Server) {
		report.Nodes[i] = fsm.NodeCheck{ID: string(s.ID), Index: res.Index, State: fsm.CheckUnreachable}
		sum, err := cc.fetchStateHash(ctx, s, res.Index)
		if err == nil {
			copied[i], err = cc.hasCopiedState(ctx, s)
		}
		if err != nil {
			report.Nodes[i].Error = err.Error()
			return
		}
		report.Nodes[i].Hash, report.Nodes[i].State = hex.EncodeToString(sum), fsm.CheckUnknown
	})
	if report.Hash = compareHashes(report.Nodes, servers, copied); report.Hash == "" {
		return report, ctx.Err()
	}
	v := fsm.StateHash{Index: res.Index}
	if _, err := hex.Decode(v.Hash[:], []byte(report.Hash)); err != nil {
		return report, err
	}
	_, err = cc.cfg.Proposer.Apply(ctx, &fsm.ConfirmCheckpoint{Majority: v})
	return report, err
}

// compareHashes returns the hash of a majority of the voters, or "" if there is none. It sets the
// state of each node accordingly. copied marks the nodes that are no witnesses.
func compareHashes(nodes []fsm.NodeCheck, servers []raft.Server, copied []bool) string {
	voters, answering, most := 0, 0, ""
	votes, witnesses := map[string]int{}, map[string]int{}
	for i, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if h := nodes[i].Hash; h != "" {
			answering++
			if votes[h]++; !copied[i] {
				witnesses[h]++
			}
		}
	}
	for h, n := range votes { // order: at most one has a majority
		if n == voters || witnesses[h] > voters/2 {
			most = h
		}
	}
	differ := len(votes) > 1
	for i := range nodes {
		c := &nodes[i]
		switch {
		case c.Hash == "":
		case most != "" && c.Hash == most:
			c.State = fsm.CheckOK
		case most != "":
			c.State, c.Error = fsm.CheckMismatch, "its state hash differs from the majority's"
		case differ && copied[i]:
			c.Error = "the replicas differ, and this one is no witness, because it has copied its state from a leader"
		case differ:
			c.Error = "the replicas differ, and no majority of the voters agrees"
		case answering > voters/2:
			c.State, c.Error = fsm.CheckUnreachable, "the reachable voters agree, but some have copied their state "+
				"from a leader: repeat the check when all voters answer"
		default:
			c.State, c.Error = fsm.CheckUnreachable, "it is reachable, but a majority of the voters is not"
		}
	}
	return most
}

// forEachServer runs f concurrently for all servers and waits.
func (cc *Checker) forEachServer(servers []raft.Server, f func(i int, s raft.Server)) {
	var wg sync.WaitGroup
	for i, s := range servers {
		wg.Add(1)
		if !cc.cfg.Tasks.Go(func() { defer wg.Done(); f(i, s) }) {
			wg.Done()
		}
	}
	wg.Wait()
}

// fetchStateHash asks a server for its hash at index, and retries while the server is busy.
func (cc *Checker) fetchStateHash(ctx context.Context, s raft.Server, index uint64) ([]byte, error) {
	arg := binary.BigEndian.AppendUint64(nil, index)
	for {
		var out []byte
		var err error
		if string(s.ID) == cc.cfg.Raft.ID() {
			out, err = cc.ServeHash(ctx, arg)
		} else {
			out, err = cc.cfg.RPC.Call(ctx, s, rpc.CallHash, arg)
		}
		if !errors.Is(err, rpc.ErrBusy) || ctx.Err() != nil {
			return out, err
		}
	}
}

// hasCopiedState asks a server whether its state is an unconfirmed copy. The answer also holds for an earlier
// hash, because only the result of this comparison can confirm a copy.
func (cc *Checker) hasCopiedState(ctx context.Context, s raft.Server) (bool, error) {
	if string(s.ID) == cc.cfg.Raft.ID() {
		return cc.cfg.Replica.IsUnconfirmedCopy(), nil
	}
	var in nodeinfo.Info
	out, err := cc.cfg.RPC.Call(ctx, s, rpc.CallInfo, nil) // nodeinfo.Client would not wait for a busy node
	if err == nil {
		err = json.Unmarshal(out, &in)
	}
	return in.Copied, err
}

// ServeHash returns the local hash at an index, or rpc.ErrBusy if it is not ready yet. A replica that
// does not reach the index in time refuses, or one hanging disk would prevent the comparison of the others.
func (cc *Checker) ServeHash(ctx context.Context, arg []byte) ([]byte, error) {
	if len(arg) != 8 {
		return nil, rpc.RefusedError("malformed hash request")
	}
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	index := binary.BigEndian.Uint64(arg)
	if err := cc.cfg.Replica.WaitForIndex(ctx, index); err != nil {
		return nil, rpc.RefusedError("it has not applied the checkpoint within " + hashTimeout.String())
	}
	return cc.cfg.Replica.HashAt(ctx, index)
}

// ServeCheckAll checks all replicas, or returns the last report if arg is "last". It runs on the
// leader.
func (cc *Checker) ServeCheckAll(ctx context.Context, arg []byte) ([]byte, error) {
	if _, err := cc.cfg.Leader.WaitUntilReady(ctx); err != nil {
		return nil, err
	}
	if string(arg) == "last" {
		r := fsm.CheckReport{}
		if last := cc.lastCheck.Load(); last != nil {
			r = *last
		}
		return json.Marshal(r)
	}
	select {
	case cc.checkSem <- struct{}{}:
	case <-ctx.Done():
		return nil, rpc.RefusedError("another check is in progress")
	}
	defer cc.checkSem.Release()
	report, err := cc.compareReplicas(ctx)
	if err != nil {
		return nil, err
	}
	servers := cc.cfg.Raft.Servers()
	cc.forEachServer(servers, func(_ int, s raft.Server) { cc.verifyServer(ctx, s, report.Nodes) })
	cc.recordCheck(report)
	return json.Marshal(report)
}

// verifyServer asks a server to verify its invariants, and records a failure in nodes.
func (cc *Checker) verifyServer(ctx context.Context, s raft.Server, nodes []fsm.NodeCheck) {
	for i := range nodes {
		c := &nodes[i]
		if c.ID != string(s.ID) || c.State != fsm.CheckOK {
			continue
		}
		var err error
		if c.ID == cc.cfg.Raft.ID() {
			_, err = cc.ServeCheck(ctx, nil)
		} else {
			_, err = cc.cfg.RPC.Call(ctx, s, rpc.CallCheck, nil)
		}
		var refused rpc.RefusedError
		switch {
		case errors.As(err, &refused):
			c.State, c.Error = fsm.CheckBroken, string(refused)
		case err != nil:
			c.State, c.Error = fsm.CheckUnreachable, err.Error()
		}
	}
}

var checkWork = memory.Work{Name: "a check", States: 1, Patience: 30 * time.Second, EveryNode: true}

// ServeCheck verifies the invariants of the local replica. Only a violation is an rpc.RefusedError.
func (cc *Checker) ServeCheck(ctx context.Context, _ []byte) ([]byte, error) {
	ctx, reservation, err := cc.cfg.Memory.Acquire(ctx, checkWork)
	if err != nil {
		return nil, err
	}
	defer reservation.Release()
	var size int64
	cc.cfg.Replica.View(func(m *fsm.Machine) { size = m.Memory().Used })
	if err := reservation.Reserve(size); err != nil {
		return nil, err
	}
	if err = cc.cfg.Replica.VerifyInvariants(ctx); err == nil || errors.Is(err, ctx.Err()) {
		return nil, reservation.Explain(err)
	}
	return nil, rpc.RefusedError(err.Error())
}
