package request

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/fsm/token"
)

// Store is the replicated state machine. Its methods are safe for concurrent use and return
// *fsm.Error. They must time out on their own: the pipeline sets no deadline on ctx, because a
// timer for each request would cost more than all its other bookkeeping.
//
// Handlers never get the Store, but a ScopeReader or the Cluster. newReplica lists its optional methods.
type Store interface {
	// Propose replicates a command, applied at most once, and returns its result.
	Propose(ctx context.Context, c fsm.Command) (fsm.Result, error)
	// Barrier returns when View is linearizable for a read that starts now.
	Barrier(ctx context.Context) error
	// WaitIndex returns when the local machine has applied index.
	WaitIndex(ctx context.Context, index uint64) error
	// View runs f under the state machine's read lock. f must not block or retain m.
	View(f func(m *fsm.Machine))
	// Freeze returns an immutable copy of the local state, for long reads. It fails with
	// fsm.Unavailable.
	Freeze() (*fsm.Frozen, error)
}

// BatchProposer is implemented by a Store that takes many commands at once.
type BatchProposer interface {
	// ProposeAll returns a result and an error for each command, with the meanings of Propose.
	ProposeAll(ctx context.Context, commands []fsm.Command) ([]fsm.Result, []error)
}

// proposalTracker is implemented by a Store that knows the log indexes of its commands. Outcome.Index is not
// enough, because some requests propose further commands, or hide their index.
type proposalTracker interface{ ProposedIndex() uint64 }

// calendarKeeper is implemented by a Store whose cluster time can differ from real time.
type calendarKeeper interface{ Calendar() token.Calendar }

// auditTrier is implemented by a Store with other members.
type auditTrier interface {
	TryAuditDevice(ctx context.Context, d table.Device, requestID string) (failed, untested []string)
	TryDisableAudit(ctx context.Context, path string) (failed, untested []string)
}

// replica is a Store with its optional methods. A field is nil if the Store lacks one of its methods.
type replica struct {
	Store
	calendar  calendarKeeper
	clock     Timekeeper
	uses      UseRecorder
	usage     UsageCounter
	changes   changeWaiter
	proposals proposalTracker
	batches   BatchProposer
	members   auditTrier
	missing   []string
}

// newReplica looks up the optional methods of a Store. A program that wraps a Store can easily hide
// them by mistake, so each lookup has a text that says what is lost without the method.
func newReplica(store Store) *replica {
	r := &replica{Store: store}
	r.calendar = optional[calendarKeeper](r, "cluster time counts as real time")
	r.clock = optional[Timekeeper](r, "credentials that may have expired in an outage are accepted")
	r.uses = optional[UseRecorder](r, "the last uses of tokens are not recorded")
	r.usage = optional[UsageCounter](r, "the usage of tokens is not counted")
	r.changes = optional[changeWaiter](r, "a write does not wait for the earlier writes of its node")
	r.proposals = optional[proposalTracker](r, "a local answer can miss a write of its node")
	r.batches = optional[BatchProposer](r, "the writes of a combined request are proposed one by one")
	r.members = optional[auditTrier](r, "audit devices are not tested on the other nodes")
	// The Config of the API uses these two.
	optional[interface{ Now() time.Time }](r, "cluster time comes from Config.Now, or else from this machine")
	optional[interface{ SetLayouts(storage.Layouts) }](r, "the store does not learn the layouts of engines")
	return r
}

// optional returns the Store as the interface T. If the Store does not implement T, it returns nil,
// and adds the methods of T and the consequence to r.missing.
func optional[T any](r *replica, consequence string) T {
	found, ok := r.Store.(T)
	if !ok {
		var names []string
		for method := range reflect.TypeFor[T]().Methods() {
			names = append(names, method.Name)
		}
		r.missing = append(r.missing, fmt.Sprintf("%s (%s)", strings.Join(names, " with "), consequence))
	}
	return found
}

// viewCall adapts a function that takes a view to Store.View. A closure would cost an allocation for each call.
type viewCall struct {
	in        namespace.ID
	ofScope   func(fsm.ScopeView)
	ofCluster func(fsm.ClusterView)
	ofMachine func(*fsm.Machine) // calls the one that is set
}

var viewCalls = sync.Pool{New: func() any {
	call := new(viewCall)
	call.ofMachine = func(m *fsm.Machine) {
		if call.ofScope != nil {
			call.ofScope(m.View().In(call.in))
		} else {
			call.ofCluster(m.View())
		}
	}
	return call
}}

// view runs the function that is not nil under the read lock.
func (r *replica) view(in namespace.ID, ofScope func(fsm.ScopeView), ofCluster func(fsm.ClusterView)) {
	call := viewCalls.Get().(*viewCall)
	call.in, call.ofScope, call.ofCluster = in, ofScope, ofCluster
	r.View(call.ofMachine)
	call.ofScope, call.ofCluster = nil, nil
	viewCalls.Put(call)
}

// Barrier is Store.Barrier. Most handlers want Context.Barrier.
func (n *Node) Barrier(ctx context.Context) error { return n.store.Barrier(ctx) }

// WaitIndex returns when the local replica has applied index.
func (n *Node) WaitIndex(ctx context.Context, index uint64) error {
	return n.store.WaitIndex(ctx, index)
}
