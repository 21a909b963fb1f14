package request

import (
	"context"

	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/namespace"
)

// Cluster reads the whole local replica, and proposes commands that belong to no request. It also has the
// methods of the root scope. A handler gets it from Context.Cluster. Work that outlasts a request, or serves
// all scopes, gets it when the API is assembled.
type Cluster struct {
	rootScope
	// state is the same as Node.store. The unexported field keeps other packages from making a
	// working Cluster out of any Node.
	state *replica
}

type rootScope = ScopeReader

// NewCluster returns the Cluster of a new Node, whose exported fields the caller sets before its first use.
// history may be nil.
func NewCluster(store Store, history History) Cluster {
	return (&Node{store: newReplica(store), history: history}).cluster()
}

func (n *Node) cluster() Cluster { return Cluster{n.root(), n.store} }

// Cluster returns access to the whole cluster. It panics if the route of the request is
// Route.Scoped or not known yet, or if the request is outside of the root namespace.
func (rq *Context) Cluster() Cluster {
	if !rq.ofCluster || !rq.InRoot() {
		panic("a scoped route has asked for the cluster")
	}
	return rq.Node.cluster()
}

// Root returns the root scope.
func (c Cluster) Root() ScopeReader { return c.rootScope }

// In returns the scope of a namespace.
func (c Cluster) In(id namespace.ID) ScopeReader { return ScopeReader{c.Node, id} }

// All returns a scope that spans all namespaces. Its names are the stored keys, which include the
// namespace; see namespace.ID.Key.
func (c Cluster) All() ScopeReader { return c.In(namespace.All) }

// NamespacePath returns the path of a namespace, or "". It must not be called inside a view.
func (c Cluster) NamespacePath(id namespace.ID) (path string) {
	c.View(func(v fsm.ClusterView) { path, _ = v.Namespaces().PathOf(id) })
	return path
}

// View runs read under the state machine's read lock. read must not block, call View, or keep v.
func (c Cluster) View(read func(v fsm.ClusterView)) { c.state.view(namespace.All, nil, read) }

// Freeze returns an immutable copy, for long reads. It fails with fsm.Unavailable.
func (c Cluster) Freeze() (fsm.FrozenCluster, error) {
	state, err := c.state.Freeze()
	if err != nil {
		return fsm.FrozenCluster{}, err
	}
	return state.View(), nil
}

// Propose is Store.Propose. A handler uses the methods of its Context instead.
func (c Cluster) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	return c.state.Propose(ctx, command)
}

// Batches returns the Store's way to propose many commands at once, or nil.
func (c Cluster) Batches() BatchProposer { return c.state.batches }

// ProposedIndex returns the highest index among the results of this node's proposals, or 0 if the Store does
// not know it.
func (c Cluster) ProposedIndex() uint64 {
	if c.state.proposals == nil {
		return 0
	}
	return c.state.proposals.ProposedIndex()
}

// LostUsage is UsageCounter.LostUsage. counted is false if the Store does not count usage.
func (c Cluster) LostUsage() (requests uint64, counted bool) {
	if c.state.usage == nil {
		return 0, false
	}
	return c.state.usage.LostUsage(), true
}

// TryAuditDevice tests a device on the other members. A Store without members reports nothing.
func (c Cluster) TryAuditDevice(ctx context.Context, d table.Device, requestID string) (failed, untested []string) {
	if c.state.members == nil {
		return nil, nil
	}
	return c.state.members.TryAuditDevice(ctx, d, requestID)
}

// TryDisableAudit is TryAuditDevice for the devices that would remain without the one at path.
func (c Cluster) TryDisableAudit(ctx context.Context, path string) (failed, untested []string) {
	if c.state.members == nil {
		return nil, nil
	}
	return c.state.members.TryDisableAudit(ctx, path)
}

// MissingMethods lists the optional methods that the Store lacks, each with what the API does without it.
func (c Cluster) MissingMethods() []string { return c.state.missing }
