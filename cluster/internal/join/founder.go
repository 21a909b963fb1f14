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
	"github.com/tokengrove/grove/cluster/seal"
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
	Seal     *seal.Keeper
	// HasClusterKey reports whether the configuration has a cluster key.
	HasClusterKey bool
	Propose       func(context.Context, fsm.Command) (fsm.Result, error)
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
func (f *Founder) Init(ctx context.Context, c fsm.Initialize) error {
	if err := f.cfg.Guards.CheckInit(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.withdrawUnusedClaim()
	if err := f.cfg.Guards.CheckFounding(ctx); err != nil {
		return err
	}
	return f.create(ctx, c)
}

// withdrawUnusedClaim lets another node create the cluster if this one has not.
func (f *Founder) withdrawUnusedClaim() {
	if f.cfg.Identity.ClusterID() == "" {
		f.cfg.Claim.Withdraw()
	}
}

// create starts Raft and initializes the state. The caller holds f.mu, and has asked the guards.
func (f *Founder) create(ctx context.Context, c fsm.Initialize) (err error) {
	if c.ClusterID, err = f.cfg.Runner.Bootstrap(c.ClusterID); err != nil {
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

// InitSealed is Init for a node with the seal "shamir" or an implied seal. It returns the unseal keys. All
// refusals precede the new keys, so a refused node with an implied seal can still join any cluster.
func (f *Founder) InitSealed(ctx context.Context, c fsm.Initialize, shares, threshold int) ([][]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.withdrawUnusedClaim()
	check := func() error {
		if err := f.checkUninitialized(); err != nil {
			return err
		}
		if err := f.cfg.Guards.CheckFounding(ctx); err != nil {
			return err
		}
		if f.cfg.Seal.IsUndecided() && f.cfg.HasClusterKey {
			return errClusterKeyWithoutSeal
		}
		return nil
	}
	create := func() error { return f.create(ctx, c) }
	return f.cfg.Keys.Unseal.InitSealed(ctx, shares, threshold, check, create)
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
