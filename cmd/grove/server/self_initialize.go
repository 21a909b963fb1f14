package server

import (
	"context"
	"fmt"
	"net/http"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/selfinit"
)

// prepareInitializer sets n.initializer if the node has initialize blocks and no cluster, or has
// not finished its blocks.
func (c *config) prepareInitializer(n *nodeConfig, env *process.Env) error {
	dir := n.cluster.DataDir
	if !selfinit.Unfinished(dir) && (len(c.Initialize) == 0 || cluster.HasCluster(dir)) {
		return nil
	}
	if err := c.checkInitializeSeal(dir); err != nil {
		return err
	}
	plan, err := c.initializePlan()
	if err != nil {
		return err
	}
	n.initializer, err = selfinit.New(selfinit.Config{
		Plan: plan, DataDir: dir, Getenv: env.Getenv, Logger: n.api.Logger,
		Peers: n.cluster.Join.Addresses, APIAddr: n.cluster.Advertise.API, HTTP: n.cluster.Join.HTTP,
		NonVoter: c.Storage.NonVoter,
	})
	if err != nil {
		return err
	}
	n.api.Genesis.RootTokenID, n.api.Genesis.Candidate = n.initializer.RootToken(), n.initializer
	return nil
}

// checkInitializeSeal refuses initialize blocks on a new node whose seal would be the unseal keys.
func (c *config) checkInitializeSeal(dataDir string) error {
	// Such a node may replace a member of a cluster without a seal. If it is elected as the founder, init refuses.
	mayJoin := c.Seal.implied && len(c.Storage.Joins) > 0
	if len(c.Initialize) == 0 || !c.Seal.wantsUnsealKeys() || mayJoin || cluster.HasCluster(dataDir) {
		return nil
	}
	return fmt.Errorf("configuration: %w", selfinit.ErrNeedsSeal)
}

// initializeKey marks the context of the requests of initialize blocks.
type initializeKey struct{}

func isFromInitializeBlock(ctx context.Context) bool { return ctx.Value(initializeKey{}) != nil }

// startInitializer runs si, which may be nil, until it is done or the node stops. It returns the
// handler for the listeners. A failure stops the node.
func (in *instance) startInitializer(si *selfinit.Initializer, api http.Handler) http.Handler {
	if si == nil {
		return api
	}
	in.initializes = true
	si.Attach(in.node, in.node.Keys(), in.declarations.beforeInitializeBlocks(in.node, api))
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), initializeKey{}, true))
	in.running.Go(func() {
		<-in.done
		cancel()
	})
	in.running.Go(func() {
		if err := si.Run(ctx); err != nil && ctx.Err() == nil {
			in.failed <- err
		}
	})
	return si
}
