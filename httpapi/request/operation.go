package request

import (
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/wire"
)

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
	Free           bool // a read that costs neither a use nor a unit of a budget, unless it is wrapped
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
