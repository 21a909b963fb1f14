package request

import (
	"cmp"
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Handler serves an authorized request.
type Handler func(rq *Context) (*wire.Response, error)

// With returns a handler that loads the object of a request, and passes it to handle.
func With[T any](load func(*Context) (T, error), handle func(*Context, T) (*wire.Response, error)) Handler {
	return func(rq *Context) (*wire.Response, error) {
		object, err := load(rq)
		if err != nil {
			return nil, err
		}
		return handle(rq, object)
	}
}

// Renderer builds a response from the result of a command. It may use the request and its
// idempotency memo, but not the current state, which may have changed since the command.
type Renderer func(rq *Context, r *fsm.Result, err error) (*wire.Response, error)

// Awaiter decides whether an admitted request, whose fields are decoded, has to wait. It returns nil
// if not. The pipeline calls wait at most once, after the request's audit record and without a
// request slot. It then admits the request again, charges it and runs its handler. wait must call
// Gatekeeper.Readmit whenever it wakes up, and end if that fails.
type Awaiter func(rq *Context) (wait func() error, err error)

// Operation is a handler with the properties that determine its read barrier and charging.
type Operation struct {
	Fields engine.Fields
	Run    Handler
	// Replay renders the stored result of a write for a retry with the same Idempotency-Key. If it
	// is nil, the response has only warnings.
	Replay Renderer
	// DryRun returns the targets of a revocation. With dry_run, the pipeline reports the effect on
	// them and does not call Run. It is nil for other operations.
	DryRun func(rq *Context) (fsm.RevocationTargets, error)
	// Preview replaces Run in the dry run of a write that is not a revocation. It may be nil.
	Preview Handler
	// Defaults and Implied return values that Run uses although the request does not state them, so
	// that the parameter constraints of policies apply to those values too; see acl.Decoding. They
	// run before the request is authorized, with its Fields decoded, and may be nil.
	Defaults, Implied func(rq *Context) map[string]any
	// Indirect supplies acl.Decoding.Indirect, on the same terms as Defaults and Implied.
	Indirect func(rq *Context) []map[string]any

	// Await delays a read until there is something to answer. It is nil for other operations.
	Await Awaiter

	TakesPost      bool // a read that also accepts a POST, which keeps its fields out of the URL
	Write          bool // Run proposes a command, which charges the caller
	BarrierFirst   bool // a Write that often proposes no command, and would then have to run again after a barrier
	Frequent       bool // a Write whose rate matters; see Context.AwaitOwnWrites
	IgnoresStale   bool // Run proposes no command, but has an effect that a revoked token must not cause
	Local          bool // a listener with stale_reads may answer it from the local replica; see State.Local
	CallerOnly     bool // Run reads no state but the caller's record
	IgnoresLocks   bool // a locked token may request it
	ChargeAfterRun bool // Run reads data that is deleted with the caller's last use
	Free           bool // a read that costs neither a use nor a unit of a budget, unless it is wrapped
	StoresBody     bool // every field of the body is the user's data, even one named dry_run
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

// WriteBody declares a write that stores its whole body.
func WriteBody(f Handler) Operation { return Operation{Run: f, Write: true, StoresBody: true} }

// WriteWithReplay declares a write whose response depends on the command's result.
func WriteWithReplay(s engine.Fields, f Handler, replay Renderer) Operation {
	return Operation{Fields: s, Run: f, Write: true, Replay: replay}
}

// AlsoByPost sets TakesPost.
func (op Operation) AlsoByPost() Operation {
	op.TakesPost = true
	return op
}

// AlsoLocally sets Local.
func (op Operation) AlsoLocally() Operation {
	op.Local = true
	return op
}

// AsFrequent sets Frequent.
func (op Operation) AsFrequent() Operation {
	op.Frequent = true
	return op
}

// Guarded returns an operation that runs only if check returns nil.
func (op Operation) Guarded(check func(rq *Context) error) Operation {
	run := op.Run
	op.Run = func(rq *Context) (*wire.Response, error) {
		if err := check(rq); err != nil {
			return nil, err
		}
		return run(rq)
	}
	return op
}

// WithDryRun adds the field dry_run to a revocation.
func (op Operation) WithDryRun(targets func(rq *Context) (fsm.RevocationTargets, error)) Operation {
	fields := engine.Fields{"dry_run": engine.Boolean}
	maps.Copy(fields, op.Fields)
	op.Fields, op.DryRun = fields, targets
	return op
}

// WithPreview adds the field dry_run to a write that is not a revocation.
func (op Operation) WithPreview(preview Handler) Operation {
	op.Fields, op.Preview = op.Fields.With(engine.Fields{"dry_run": engine.Boolean}), preview
	return op
}

// WithDefaults sets op.Defaults.
func (op Operation) WithDefaults(defaults func(rq *Context) map[string]any) Operation {
	op.Defaults = defaults
	return op
}

// WithImplied sets op.Implied.
func (op Operation) WithImplied(implied func(rq *Context) map[string]any) Operation {
	op.Implied = implied
	return op
}

// SchemaDefaults returns the Operation.Defaults for the numbers and flags of a new object. An update
// keeps the stored values instead.
func SchemaDefaults(s *engine.Schema) func(rq *Context) map[string]any {
	return func(rq *Context) map[string]any {
		if rq.Op != acl.Create {
			return nil
		}
		defaults := map[string]any{}
		for _, g := range s.GroupsOf(rq.Fields.Text(s.Selector)) {
			for _, f := range g.Fields {
				isNumberOrFlag := f.Kind == engine.Integer || f.Kind == engine.Boolean || f.Kind == engine.Seconds
				if g.Parent == "" && isNumberOrFlag {
					defaults[f.Name] = cmp.Or(f.Default, "0")
				}
			}
		}
		return defaults
	}
}
