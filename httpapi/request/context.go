// Package request connects the pipeline in httpapi with the handlers in its sub-packages. A Route
// declares handlers. A handler receives a Context, reads the local replica through Node.Store or
// proposes a command, and returns a response.
//
// A handler may run several times for one request: after apierror.ErrStale, or a refusal based on a
// replica that may lag, the pipeline passes a read barrier and starts over.
package request

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/imported"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/idempotency"
	"github.com/tokengrove/grove/httpapi/limit"
)

// Context is the state of one request. It is not safe for concurrent use.
type Context struct {
	Ctx   context.Context
	Node  *Node
	Input Input

	Op     acl.Operation
	Path   string        // canonical form of Input.Path, used by policies and audit devices
	Fields engine.Values // Input.Data and the path variables, decoded for the operation
	Mount  *Mount        // nil unless the request uses a mounted engine

	Caller      token.Record // zero if the token is missing or unknown
	Auth        Authorization
	State       State
	Idempotency *idempotency.Request // nil without an Idempotency-Key
	Outcome     Outcome
}

// Input is the request as the client sent it.
type Input struct {
	HTTP    *http.Request
	Writer  http.ResponseWriter // only for deadlines and body limits
	Path    string              // without /v1/; ends with a slash for a list
	Data    map[string]any      // body or query
	Token   token.ID
	WrapTTL time.Duration // positive if the response must be wrapped
	// EphemeralLogin makes a login issue a batch token that serves only this request, and never
	// reaches the client.
	EphemeralLogin bool
}

// Authorization holds the inputs and the result of the ACL check.
type Authorization struct {
	Decision    acl.Decision
	Evaluations int // number of ACL checks so far
	// CaseInsensitiveFrom is the first path segment that rules match regardless of case; 0 means
	// none.
	CaseInsensitiveFrom int
	TargetExists        bool            // the write is an update, not a create
	Status              fsm.TokenStatus // of the caller
	// ReportedClient is the address of the client for which a gateway asks, or zero.
	ReportedClient netip.Addr

	adopted  token.ID        // the last token that this request has adopted
	batch    *fsm.BatchToken // the caller's decrypted batch token
	entity   EntityValues    // for the templates of the caller's policies
	hash     token.Hash      // cached hash of Input.Token
	hashSalt token.Salt      // salt of hash; an empty replica has none yet

	limitCounted bool // see CountLimitRefusal
}

// State describes the local replica at the time the request was evaluated.
type State struct {
	Identity   fsm.Identity
	Now        token.Instant
	Epoch      uint64
	Version    revokedpath.Version
	AuditTable *table.Table
	RateTable  *quota.RateTable // nil without rate limit quotas
	Rotations  fsm.Rotations
	// ImportedKeys decides under which hash a key is stored.
	ImportedKeys imported.Set
	// BarrierPassed reports that the replica has passed a read barrier since the request arrived.
	BarrierPassed bool
	// Staleness is the maximum age of the state that served a stale read, and -1 otherwise.
	Staleness time.Duration
}

// Outcome collects the effects of a request, and the parts of its response other than data.
type Outcome struct {
	// Decided reports that the request's command was applied. Its result is final, and the caller
	// has been charged.
	Decided          bool
	Index            uint64 // log index of the last command
	RevokedTokens    uint64 // tokens revoked directly, without their descendants
	Warnings         []string
	Advice           []string   // warnings for a header; see Context.Advise
	IgnoredFields    []string   // unknown to the operation
	OverriddenFields []string   // replaced by path variables
	UsedCPUSlot      bool       // an engine has done expensive work, such as hashing a password
	MFA              *audit.MFA // nil unless the request belongs to a login with a second factor

	// RateLimited reports that a rate limit quota has refused the request, which is not charged.
	RateLimited     bool
	Free            bool // the operation costs neither a use nor a unit of a budget
	OverTokenBudget bool // a token budget has refused the request
	// Waited is set if the client has asked the request to wait for a change.
	Waited bool

	requestID   string           // generated on first use
	pendingWrap *wrappedResponse // waits to be stored by the next command

	responseMemory  limit.Response
	responseRefused bool // for lack of memory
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

// ReadClock updates State.Now and the immutable tables of State from m.
func (rq *Context) ReadClock(m *fsm.Machine) {
	rq.State.Identity, rq.State.Now = m.Identity(), m.Now(rq.Node.LocalInstant())
	rq.State.RateTable = m.RateTable()
	rq.State.Rotations = m.Rotations()
	if keys := m.ImportedKeys(); keys != rq.State.ImportedKeys {
		rq.State.ImportedKeys, rq.Auth.hash = keys, token.Hash{} // the caller may be among the new ones
	}
}

// Barrier waits until the local replica has applied every write that was committed before the call.
func (rq *Context) Barrier() error {
	rq.State.BarrierPassed, rq.State.Staleness = true, -1
	return apierror.AsUnavailable(rq.Node.Store.Barrier(rq.Ctx))
}

// NeedsBarrier reports whether err is a refusal that a lagging replica may have caused. Such a
// refusal is final only after a read barrier, or if it comes from apply.
func (rq *Context) NeedsBarrier(err error) bool {
	return !rq.State.BarrierPassed && !rq.Outcome.Decided && apierror.IsRefusal(err)
}

// IsAudited reports whether an audit device is enabled. Without a device, this check is the only
// cost of auditing.
func (rq *Context) IsAudited() bool {
	return rq.Node.Audit != nil && rq.State.AuditTable != nil && len(rq.State.AuditTable.Devices) > 0
}

// Warn adds a warning to the response.
func (rq *Context) Warn(format string, args ...any) {
	rq.Outcome.Warnings = append(rq.Outcome.Warnings, fmt.Sprintf(format, args...))
}
