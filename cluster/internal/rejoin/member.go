// Package rejoin returns a member to its cluster: after a restart, after addresses have changed, and
// after another data directory has taken its place.
//
// Contract: addresses are only hints, and the certificate of the node that answers says which member it
// is. A member that learns of its successor marks its directory as superseded and stops. It deletes
// nothing.
package rejoin

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cluster/disk"
	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/enroll"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/join"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/peernet"
	"github.com/tokengrove/grove/cluster/internal/raftrunner"
	"github.com/tokengrove/grove/cluster/internal/repair"
	"github.com/tokengrove/grove/cluster/leadership"
	"github.com/tokengrove/grove/cluster/localraft"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/cluster/task"
)

// Config holds the dependencies of a Member.
type Config struct {
	Logger     hclog.Logger
	Tasks      *task.Group
	DataDir    string
	Identity   *nodeid.Store
	Replica    *replica.Replica
	Raft       *localraft.Handle
	Peers      *peernet.Network
	Leader     *leadership.Tracker
	Discovery  *discovery.Client
	Enroll     *enroll.Client
	Guards     *guard.Set
	Duplicates *guard.Duplicates
	LogGuard   *guard.Log
	Repair     *repair.Service
	Runner     *raftrunner.Runner
	Joiner     *join.Joiner
}

// Member keeps a node in the cluster that its data directory names. It is safe for concurrent use.
type Member struct {
	cfg                 Config
	expelled            atomic.Bool // a member has said that this node was removed or replaced
	askedAcrossRotation atomic.Bool
}

// New returns a Member.
func New(cfg Config) *Member { return &Member{cfg: cfg} }

// Restart checks and repairs the data directory, and starts Raft. A member without a log joins again.
func (m *Member) Restart() error {
	if err := m.cfg.Guards.CheckRestart(); err != nil {
		return err
	}
	store, err := m.cfg.Repair.OpenLog()
	if err != nil {
		return err
	}
	if store == nil {
		m.cfg.Joiner.RejoinWithoutLog()
		return nil
	}
	bootstrapping, err := m.cfg.Runner.Resume(store)
	if err != nil {
		return err
	}
	if _, err := m.cfg.Runner.CompareClusterID(); err != nil { // Raft has restored the latest snapshot by now
		return err
	}
	if !bootstrapping {
		m.cfg.Tasks.Go(func() {
			m.askForLeadingCopy(m.cfg.Tasks.Context())
			m.cfg.LogGuard.CompareWithMembers(m.cfg.Raft.Get(), m)
		})
	}
	return nil
}

// IsExpelled reports whether a member has said that this node was removed or replaced.
func (m *Member) IsExpelled() bool { return m.expelled.Load() }

// markExpelled records that the cluster no longer has this node as a member.
func (m *Member) markExpelled(reason error) {
	if !m.expelled.Swap(true) {
		m.cfg.Logger.Error("the cluster refuses this node. "+disk.SetAsideAdvice, "reason", reason)
	}
	m.cfg.Leader.SetRemoved(true)
}

// askForLeadingCopy looks for a duplicate at the retry_join addresses if this node is the only
// voter. No other voter can tell such a node that a copy of its data directory has taken its place.
// Only a copy that leads counts, so that two starting processes do not wait for each other.
func (m *Member) askForLeadingCopy(ctx context.Context) {
	if others, _ := m.cfg.Raft.OtherVoters(); len(others) > 0 {
		return
	}
	for _, p := range m.cfg.Discovery.AskConfigured(ctx) {
		if p.IsMember(m.cfg.Raft.ID()) && p.Leader == p.Address {
			m.cfg.Duplicates.Ask(ctx, p.Address)
		}
	}
}
