package request

import (
	"maps"
	"net/http"
	"strings"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Route declares the operations on one path and the checks that precede them.
type Route struct {
	Path string // gorilla/mux pattern below /v1/; its variables become fields
	Ops  Ops

	Sudo               bool // requires the sudo capability
	Unauthenticated    bool // requires no token
	Login              bool // is a login path or an OAuth2 endpoint, and requires no token
	TakesWrappingToken bool // takes a wrapping token in the body or as the caller
	NotAudited         bool // bypasses the audit devices, as in Vault
	WithoutQuorum      bool // reads local state if no read barrier can be passed
	Streamed           bool // the body of an update is a file that the handler reads
	LargeList          bool // the response grows with the number of tokens

	// SingleFields are the fields that a form must not repeat. They may contain any bytes.
	SingleFields []string
	// Canonicalize normalizes the path variables before the ACL check. It may be nil.
	Canonicalize Canonicalizer
	// Exists distinguishes create from update. It is nil where Vault has no existence check.
	Exists func(rq *Context, m *fsm.Machine) bool
}

// Parts of route patterns.
const (
	OptionalSlash = `{_:/?}`
	PrefixVar     = `{prefix:.+}`
	WellKnown     = ".well-known/" // starts a path that is also served without /v1/
)

// Ops holds the operations of a route.
type Ops = map[acl.Operation]Operation

// Head is the operation of a HEAD request. No policy grants it, and only sys/health serves it.
const Head acl.Operation = 0

// Handler serves an authorized request.
type Handler func(rq *Context) (*wire.Response, error)

// Renderer builds a response from the result of a command. It may use the request and its
// idempotency memo, but not the current state, which may have changed since the command.
type Renderer func(rq *Context, r *fsm.Result, err error) (*wire.Response, error)

// Operation is a handler with the properties that determine its read barrier and charging.
type Operation struct {
	Fields engine.Fields
	Run    Handler
	// Replay renders the stored result of a write for a retry with the same Idempotency-Key. If it
	// is nil, the response has only warnings.
	Replay Renderer
	// DryRun returns the targets of a revocation. With dry_run, the pipeline reports the effect on
	// them and does not call Run. It is nil for other operations.
	DryRun func(rq *Context) (fsm.Scope, error)

	Write          bool // Run proposes a command, which charges the caller
	IgnoresStale   bool // Run proposes no command, but has an effect that a revoked token must not cause
	CallerOnly     bool // Run reads no state but the caller's record
	IgnoresLocks   bool // a locked token may request it
	ChargeAfterRun bool // Run reads data that is deleted with the caller's last use
}

// Read declares an operation that takes no fields and proposes no command.
func Read(f Handler) Operation { return Operation{Run: f} }

// Query declares an operation that takes fields and proposes no command, such as a lookup by POST.
func Query(s engine.Fields, f Handler) Operation {
	return Operation{Fields: s, Run: f}
}

// QueryCaller declares a query that reads only the caller's record.
func QueryCaller(s engine.Fields, f Handler) Operation {
	return Operation{Fields: s, Run: f, CallerOnly: true}
}

// ReadThenCharge declares a read of data that is deleted with the caller's last use.
func ReadThenCharge(f Handler) Operation {
	return Operation{Run: f, ChargeAfterRun: true}
}

// Write declares an operation that proposes a command. A handler that returns data must call
// Prerender before it proposes, or be declared with WriteWithReplay. Otherwise a retry with the
// same Idempotency-Key would not receive the data.
func Write(s engine.Fields, f Handler) Operation {
	return Operation{Fields: s, Run: f, Write: true}
}

// WriteWithReplay declares a write whose response depends on the command's result.
func WriteWithReplay(s engine.Fields, f Handler, replay Renderer) Operation {
	return Operation{Fields: s, Run: f, Write: true, Replay: replay}
}

// WithDryRun adds the field dry_run to a revocation.
func (op Operation) WithDryRun(scope func(rq *Context) (fsm.Scope, error)) Operation {
	fields := engine.Fields{"dry_run": engine.Boolean}
	maps.Copy(fields, op.Fields)
	op.Fields, op.DryRun = fields, scope
	return op
}

// Reads reports whether op is served from local state, without a command. rt may be nil.
func (rt *Route) Reads(op acl.Operation) bool {
	if rt == nil {
		return true
	}
	o, ok := rt.Ops[op]
	return !ok || !o.Write
}

// HasField reports whether an operation of the route takes that field. rt may be nil.
func (rt *Route) HasField(name string) bool {
	if rt == nil {
		return false
	}
	for _, op := range rt.Ops {
		if _, ok := op.Fields[name]; ok {
			return true
		}
	}
	return false
}

// TakesPrefix reports whether the path ends with PrefixVar, which may have a trailing slash.
func (rt *Route) TakesPrefix() bool { return rt != nil && strings.HasSuffix(rt.Path, PrefixVar) }

// ChargesFirst reports whether a limited token is charged before op runs.
func (rt *Route) ChargesFirst(op acl.Operation) bool {
	if rt == nil {
		return false
	}
	o, ok := rt.Ops[op]
	return ok && !o.Write && !o.ChargeAfterRun
}

// Resolve finds the operation for rq and decodes rq.Fields.
func (rt *Route) Resolve(rq *Context) (Operation, error) {
	op, ok := rt.Ops[rq.Op]
	switch {
	case ok:
	case rq.Op == acl.Create:
		op, ok = rt.Ops[acl.Update]
	case rt.Unauthenticated && rq.Input.HTTP.Method == http.MethodGet:
		op, ok = rt.Ops[acl.Read] // these routes ignore list=true
	}
	switch {
	case !ok && rt.Unauthenticated:
		return op, apierror.New(http.StatusMethodNotAllowed)
	case !ok:
		return op, apierror.ErrUnsupportedOperation
	}
	var err error
	rq.Fields, rq.Outcome.IgnoredFields, rq.Outcome.OverriddenFields, err = field.Decode(op.Fields, rq.Input.Data, pathVariables(rq))
	return op, err
}

func pathVariables(rq *Context) map[string]string {
	if rq.Mount != nil {
		return rq.Mount.Vars
	}
	return mux.Vars(rq.Input.HTTP)
}
