// Package request connects the pipeline in httpapi with the handlers in its sub-packages. A Route
// declares handlers. A handler receives a Context, reads the local replica or proposes a command, and
// returns a response.
//
// A handler never gets the state machine. Context.Scope reads one scope through a view that cannot write,
// and Context.Propose changes it through the log. A route that is not Route.Scoped also gets
// Context.Cluster, and may propose the commands of the cluster.
//
// Context holds the state of a request, and has the methods that most handlers need. Each further
// concern has a type of its own, which the method of the same name returns without an allocation:
//
//	Gatekeeper   admits the caller, and other tokens, through the gates
//	Meter        decides what the request costs in uses and budgets
//	Pacer        gives costly work its turns and slots
//	KeyResolver  hashes the values of tokens, and follows rotations and imports
//	Tokens       finds tokens, and describes them to other systems
//	BatchTokens  decrypts and makes batch tokens
//	Selection    selects tokens by a filter
//	Entities     finds the entity of a login or a new token
//	Usage        counts the request for tokens that track their usage
//	Wrapper      wraps the response
//	Responder    writes the response
//
// A handler may run several times for one request: after apierror.ErrStale, or a refusal based on a
// replica that may lag, the pipeline passes a read barrier and starts over.
package request

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm"
	table "github.com/tokengrove/grove/fsm/audit"
	"github.com/tokengrove/grove/fsm/imported"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/idempotency"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/internal/phase"
)

// Context is the state of one request. It is not safe for concurrent use.
type Context struct {
	Ctx   context.Context
	Node  *Node
	Input Input

	Runner Runner

	// Namespace is the one in which the request reads and writes. Only its ID and its path are current.
	Namespace *namespace.Namespace

	Op     acl.Operation
	Path   string        // canonical form of Input.Path, used by policies and audit devices
	Fields engine.Values // Input.Data and the path variables, decoded for the operation
	Mount  *Mount        // nil unless the request uses a mounted engine

	Caller      token.Record // zero if the token is missing or unknown
	Auth        Authorization
	State       State
	Idempotency *idempotency.Request // nil without an Idempotency-Key
	Outcome     Outcome

	decoder decoder // see ACLRequest

	rareWrite bool // see AwaitOwnWrites
	ofCluster bool // the request has reached a route that is not Route.Scoped
}

// Input is the request as the client sent it.
type Input struct {
	HTTP   *http.Request
	Writer http.ResponseWriter // only for deadlines and body limits
	Path   string              // without /v1/; ends with a slash for a list
	Data   map[string]any      // body or query
	// Namespace is the one that header and path name. Path is relative to it.
	Namespace *namespace.Namespace
	Token     token.ID
	Part      Part          // nil for a single request
	WrapTTL   time.Duration // positive if the response must be wrapped
	// Exchange is nil unless the request is the creation or the login of a token exchange, or of
	// client credentials with an audience.
	Exchange *Exchange
	// EphemeralLogin makes a login issue a batch token that serves only this request, and never
	// reaches the client.
	EphemeralLogin bool
	// OAuthClient is the client ID that such a login has authenticated.
	OAuthClient string
	// StatedClient is the client_id that a caller with a bearer token has sent. Nothing has verified it.
	StatedClient string
}

// Header returns the first value of a header, or "". name must be canonical. http.Header.Get would spend most of its
// time on checking that.
func (in *Input) Header(name string) string {
	if values := in.HTTP.Header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// Authorization holds the inputs and the result of the admission.
type Authorization struct {
	RefusedBy   Gate
	Decision    acl.Decision
	Evaluations int // number of ACL checks so far
	// DecidedBy is the ACL behind Decision. It is nil if the entrance has consulted none.
	DecidedBy *acl.ACL
	// CaseInsensitiveFrom is the first path segment that rules match regardless of case; 0 means
	// none.
	CaseInsensitiveFrom int
	TargetExists        bool            // the write is an update, not a create
	Status              fsm.TokenStatus // of the caller
	InDoubt             bool            // see InspectedToken
	// ReportedClient is the address of the client for which a gateway asks, or zero.
	ReportedClient netip.Addr

	route   *Route     // of the last admission; may be nil
	rules   pendingACL // of the caller
	bound   acl.ACL    // holds DecidedBy, which then needs no allocation
	adopted token.ID   // the last token that this request has adopted
	// adoptionFailed reports that the last token that the cluster lacks may be one of the old server.
	adoptionFailed bool
	batch          *fsm.BatchToken // the caller's decrypted batch token
	named          *fsm.BatchToken // see openNamed
	trail          token.Trail     // see Origins.Caller
	entity         EntityValues    // for the templates of the caller's policies
	hash           token.Hash      // cached hash of Input.Token
	hashSalt       token.Salt      // salt of hash; an empty replica has none yet

	lookup       callerLookup
	limitCounted bool // see CountLimitRefusal
}

// State describes the local replica at the time the request was evaluated.
type State struct {
	Cluster    fsm.ClusterIdentity
	Now        token.Instant
	Index      uint64 // of the last entry that the admission of the caller has seen
	Epoch      uint64
	Version    revokedpath.Version
	AuditTable *table.Table
	Rates      fsm.RateView
	Rotations  fsm.Rotations
	Namespaces namespace.Table
	// ImportedKeys decides under which hash a key is stored.
	ImportedKeys imported.Set
	issued       []token.ID // see findIssued
	// BarrierPassed reports that the replica has passed a read barrier since the request arrived.
	BarrierPassed bool
	// Staleness is the maximum age of the state that served a stale read, and -1 otherwise.
	Staleness time.Duration
	// Local reports that a listener with stale_reads answers from the replica as it is. A handler that
	// would deny something without an error must return apierror.ErrStale instead.
	Local bool
}

// AuditedSecret describes the KV secret that a request has read or written, for its audit record.
type AuditedSecret struct {
	Version uint64 // 0 in KV version 1
	Old     bool   // a later version existed
	Value   []byte // the JSON that was read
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
	Secret           AuditedSecret
	// EngineMemo outlasts the attempts at the request.
	EngineMemo engine.Memo
	Existence  Existence
	// Undo is "" unless the request has ended something.
	Undo wire.UndoState
	// ArchivedRevocation also holds if no token has ended. Such a request holds against the undo of an earlier one.
	ArchivedRevocation bool

	// RateLimited reports that a rate limit quota has refused the request, which is not charged.
	RateLimited     bool
	RateCounted     bool // a rate limit quota has admitted the request
	Free            bool // the operation costs neither a use nor a unit of a budget
	OverTokenBudget bool // a token budget has refused the request
	// Waited is set if the client has asked the request to wait, such as for a change. Its time is no latency.
	Waited bool
	// AfterResponse, if set, runs once the response has left the process. delivered is false if an
	// error was sent instead, or if the client was gone.
	AfterResponse func(delivered bool)

	// RatesCounted holds the requests that Context.CountRates has counted, by the ID of the quota.
	RatesCounted map[uint64]uint64

	requestID string // generated on first use
	lastCall  string // the key of the latest call to another system
	wrapping  wrapState
	pacing    paceState
	response  responseState
	groups    groupMemory
	// Miss is set by a handler that finds nothing to end, if the path does not name its target; see RecordMiss.
	Miss *fsm.RecordMiss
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

// HasToken reports whether the request has a live token.
func (rq *Context) HasToken() bool { return !rq.Caller.Hash.IsZero() }

// ForgetCaller drops all that is known of the caller, before Input.Token changes.
func (rq *Context) ForgetCaller() {
	rq.Caller, rq.Auth = token.Record{}, Authorization{Evaluations: rq.Auth.Evaluations}
}

// ReadClock updates State.Now and the immutable tables of State from v.
func (rq *Context) ReadClock(v fsm.ScopeView) {
	v = fsm.AcrossNamespaces(v)
	rq.State.Cluster, rq.State.Now = v.ClusterIdentity(), v.Now(rq.Node.LocalInstant())
	rq.State.Rates, rq.State.Namespaces = v.Rates(), v.Namespaces()
	rq.State.Rotations = v.Rotations()
	if keys := v.ImportedKeys(); keys != rq.State.ImportedKeys {
		rq.State.ImportedKeys, rq.Auth.hash = keys, token.Hash{} // the caller may be among the new ones
	}
	if rq.State.ImportedKeys.Len() > 0 {
		rq.KeyResolver().findIssued(v)
	}
}

// Barrier waits until the local replica has applied every write that was committed before the call.
func (rq *Context) Barrier() error {
	rq.State.BarrierPassed, rq.State.Staleness, rq.State.Local = true, -1, false
	rq.Pacer().EndTurn()
	if rq.Input.Part != nil {
		wait := phase.Begin(rq.Ctx, phase.ReadIndex)
		passed, err := rq.Input.Part.SharedBarrier()
		if wait.End(); passed {
			return apierror.AsUnavailable(err)
		}
	}
	return apierror.AsUnavailable(rq.Node.Barrier(rq.Ctx))
}

// NeedsBarrier reports whether err is a refusal that a lagging replica may have caused. Such a
// refusal is final only after a read barrier, or if it comes from apply.
func (rq *Context) NeedsBarrier(err error) bool {
	return !rq.State.BarrierPassed && !rq.Outcome.Decided && (apierror.IsRefusal(err) || errors.Is(err, ErrInDoubt))
}

// RequireBarrier makes the request start over after a read barrier, unless it has passed one. A write
// needs it if the local replica decides its target, or that there is nothing to do.
func (rq *Context) RequireBarrier() error {
	if !rq.State.BarrierPassed {
		return apierror.ErrStale
	}
	return nil
}

// CallerIsRoot reports whether the caller is a root token without inline rules, uses or a budget. The routes
// that ask for one give keys or states with which a caller could shed such limits.
func (rq *Context) CallerIsRoot() bool { return rq.CallerHasAllRights() && !isConfined(&rq.Caller) }

// CallerHasAllRights is CallerIsRoot for a route whose result is no way around uses or a budget.
func (rq *Context) CallerHasAllRights() bool {
	return rq.Caller.HasPolicy(policy.Root) && rq.Caller.Limits == ""
}

// AllowTime lets the request take d from now on, whatever the timeouts of the listener are.
func (rq *Context) AllowTime(d time.Duration) error {
	c := http.NewResponseController(rq.Input.Writer)
	return cmp.Or(wire.ExtendDeadline(c.SetReadDeadline, d), wire.ExtendDeadline(c.SetWriteDeadline, d))
}

// IsAudited reports whether an audit device is enabled. Without a device, this check is the only
// cost of auditing.
func (rq *Context) IsAudited() bool {
	return rq.Node.Audit != nil && rq.State.AuditTable != nil && len(rq.State.AuditTable.Devices) > 0
}

// Warn adds a warning to the response.
func (rq *Context) Warn(format string, args ...any) {
	rq.Outcome.Warnings = append(rq.Outcome.Warnings, rq.Show(fmt.Sprintf(format, args...)))
}

// randomRequestID generates a request ID. The ID is not secret, so an error of the random source
// does not fail the request.
func (n *Node) randomRequestID() string {
	var b [16]byte
	if _, err := io.ReadFull(n.Rand, b[:]); err != nil {
		n.Log.Error("failed to generate a request ID", "error", err)
	}
	return tokencrypto.FormatUUID(b)
}
