package join

import (
	"context"
	"sync"

	"github.com/tokengrove/grove/cluster/internal/discovery"
	"github.com/tokengrove/grove/cluster/internal/guard"
	"github.com/tokengrove/grove/cluster/internal/keys"
	"github.com/tokengrove/grove/cluster/internal/nodeid"
	"github.com/tokengrove/grove/cluster/internal/raftrunner"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/fsm"
)

// FounderConfig holds the dependencies of a Founder.
type FounderConfig struct {
	Identity *nodeid.Store
	Replica  *replica.Replica
	Guards   *guard.Set
	Claim    *discovery.Claim
	Runner   *raftrunner.Runner
	Keys     *keys.Service
	Propose  func(context.Context, fsm.Command) (fsm.Result, error)
	// ProposeAndWait returns when the local replica has applied a command. A refusal is an error.
	ProposeAndWait func(context.Context, fsm.Command) error
}

// Founder creates a cluster with this node as its only member. It is safe for concurrent use.
type Founder struct {
	cfg FounderConfig
	mu  sync.Mutex // held during Init
}

// NewFounder returns a Founder.
func NewFounder(cfg FounderConfig) *Founder { return &Founder{cfg: cfg} }

// Init creates the cluster, or resumes an Init that a crash has interrupted.
func (f *Founder) Init(ctx context.Context, c fsm.Initialize) (err error) {
	if err := f.cfg.Guards.CheckInit(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if c.ClusterID, err = f.bootstrap(ctx, c.ClusterID); err != nil {
		if f.cfg.Identity.ClusterID() == "" {
			f.cfg.Claim.Withdraw()
		}
		return err
	}
	if f.stateIsInitialized() {
		return raftrunner.InitializedError()
	}
	if err := f.cfg.ProposeAndWait(ctx, &c); err != nil {
		return err
	}
	if _, err := f.cfg.Propose(ctx, &fsm.SetClusterVersion{Version: fsm.ClusterVersion}); err != nil {
		return err
	}
	if err := f.cfg.Keys.AddFirstDataKey(ctx); err != nil {
		return err
	}
	return f.cfg.Identity.MarkBootstrapped()
}

// bootstrap starts Raft if the guards agree, and returns the ID of the cluster.
func (f *Founder) bootstrap(ctx context.Context, cluster string) (string, error) {
	if err := f.cfg.Guards.CheckFounding(ctx); err != nil {
		return "", err
	}
	return f.cfg.Runner.Bootstrap(cluster)
}

// InitSealed is Init for a node with the seal "shamir". It returns the unseal keys.
func (f *Founder) InitSealed(ctx context.Context, c fsm.Initialize, shares, threshold int) ([][]byte, error) {
	create := func() error { return f.Init(ctx, c) }
	return f.cfg.Keys.Unseal.InitSealed(ctx, shares, threshold, f.checkUninitialized, create)
}

// checkUninitialized fails if the node has created or joined a cluster.
func (f *Founder) checkUninitialized() error {
	if f.stateIsInitialized() {
		return raftrunner.InitializedError()
	}
	isMember := f.cfg.Identity.ClusterID() != "" && !f.cfg.Identity.IsBootstrapping()
	if isMember {
		return raftrunner.InitializedError()
	}
	return nil
}

func (f *Founder) stateIsInitialized() (done bool) {
	f.cfg.Replica.View(func(m *fsm.Machine) { done = m.Initialized() })
	return done
}
