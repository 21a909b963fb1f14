package request

import (
	"context"
	"fmt"

	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/idempotency"
	"github.com/tokengrove/grove/internal/phase"
)

// Context is the state of one request. It has four jobs:
//
//   - It holds what the request asks for, who asks, and what has come of it: the fields below.
//   - It reads the scope of the request: Scope, Cluster and Barrier.
//   - It proposes the commands of the request in that scope: Propose and Commit.
//   - It hands out helper types, such as Pacer, that do most other work; the package comment lists them.
//
// It is not safe for concurrent use. Some handlers copy a Context to judge a variant of their
// request. It therefore stores only the state of the helpers, which point to their Context, and
// makes the helpers anew for each use.
type Context struct {
	Ctx    context.Context
	Node   *Node
	Runner Runner

	Input Input // as the client has sent it
	// Namespace is the namespace in which the request reads and writes. Its fields other than the
	// ID and the path may be out of date.
	Namespace   *namespace.Namespace
	Action                           // Op, Path, Fields and Mount
	CallerState                      // Caller and Auth
	State       State                // of the replica
	Idempotency *idempotency.Request // nil without an Idempotency-Key

	Outcome Outcome
	Notices // the warnings of the response

	// Each of these fields is the state of the helper type that its comment names.
	wrapping wrapState     // Wrapper
	pacing   paceState     // Pacer
	memory   memoryState   // Memory
	outbound outboundState // Outbound
	undo     undoState     // UndoRecorder

	decoder   decoder // see ACLRequest
	rareWrite bool    // see AwaitOwnWrites
	ofCluster bool    // the request has reached a route that is not Route.Scoped
}

// ID returns the request ID for the response and the audit records.
func (rq *Context) ID() string {
	o := &rq.Outcome
	if o.requestID == "" && rq.Idempotency != nil {
		o.requestID = rq.Idempotency.RequestID()
	}
	if o.requestID == "" {
		o.requestID = rq.Node.randomRequestID()
	}
	return o.requestID
}

// ClientCtx is Ctx for a wait that ends when the client leaves.
func (rq *Context) ClientCtx() context.Context {
	if timeline := phase.Of(rq.Ctx); timeline != nil {
		return timeline.ClientContext()
	}
	return rq.Input.HTTP.Context()
}

// IsAudited reports whether an audit device is enabled. Without a device, this check is the only
// cost of auditing.
func (rq *Context) IsAudited() bool {
	return rq.Node.Audit != nil && rq.State.AuditTable != nil && len(rq.State.AuditTable.Devices) > 0
}

// Warn adds a warning to the response.
func (rq *Context) Warn(format string, args ...any) {
	rq.Warnings = append(rq.Warnings, rq.Names().Show(fmt.Sprintf(format, args...)))
}
