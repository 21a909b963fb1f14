package httpapi

import (
	"bytes"
	"io"
	"maps"
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// routeDryRun handles dry_run for an operation in the route table. It refuses the dry run if the
// operation does not declare that field. If the operation has a DryRun or a Preview, it replaces
// the route by one that only reads, so that the handler that writes cannot run. Below a mount, only
// a current replica knows the operation, so resolve decides there, except for a DELETE.
func (p *pipeline) routeDryRun() error {
	rq := p.rq
	var op request.Operation
	if p.route != nil {
		op = p.route.Ops[rq.Op]
	}
	p.scanUnreadBody()
	leftToResolve := p.route == nil && rq.Op != acl.Delete
	if leftToResolve || !mayWrite(rq, &op) {
		return nil
	}
	values, err := p.dryRunValues(&op)
	if err != nil || len(values) == 0 {
		return err
	}
	if !op.StoresBody {
		maps.DeleteFunc(rq.Input.Data, func(name string, _ any) bool { return field.IsDryRunName(name) })
	}
	if op.Fields["dry_run"] == 0 {
		return field.RefuseDryRun(values)
	}
	if dryRun, err := field.IsDryRun(values); err != nil || !dryRun {
		return err
	}
	if rq.Input.Data == nil {
		rq.Input.Data = map[string]any{}
	}
	rq.Input.Data["dry_run"] = true // for policies, audit devices and the idempotency digest
	if op.DryRun != nil || op.Preview != nil {
		readOnly := *p.route
		readOnly.Ops = request.Ops{rq.Op: request.Query(op.Fields, p.router.dryRunHandler(op))}
		p.route = &readOnly
	}
	return nil
}

// resolve is Route.Resolve, but it also refuses a dry run below a mount. The exception is an engine
// that declares the field dry_run, and receives it in the body.
func (p *pipeline) resolve(rt *request.Route) (request.Operation, error) {
	op, err := rt.Resolve(p.rq)
	if err != nil || p.rq.Mount == nil {
		return op, err
	}
	hasEffect := mayWrite(p.rq, &op) || rt.Enters(request.Login)
	if !hasEffect || p.rq.Fields.Boolean("dry_run") {
		return op, nil
	}
	values, err := p.dryRunValues(&op)
	if err != nil {
		return op, err
	}
	return op, field.RefuseDryRun(values)
}

// mayWrite reports whether a request may have an effect. It considers the HTTP method as well as
// op.Write, because a request can have an effect without a command. Reading a wrapped response
// counts too, because it spends the wrapping token.
func mayWrite(rq *request.Context, op *request.Operation) bool {
	return op.Write || !isReadMethod(rq.Op) || rq.Path == request.CubbyholeMount+fsm.WrappedResponseKey
}

// isReadMethod reports whether op is that of a GET, a LIST or a HEAD.
func isReadMethod(op acl.Operation) bool {
	return op == acl.Read || op == acl.List || op == request.Head
}

// dryRunValues returns all values that the request has for dry_run.
func (p *pipeline) dryRunValues(op *request.Operation) ([]any, error) {
	if p.bodyTooLong {
		return nil, apierror.BadRequest("the body of a %s may have at most %d bytes, and nothing was done: "+
			"send the parameters in the query", p.rq.Input.HTTP.Method, limit.SmallBody)
	}
	values, err := field.DryRunValuesInQuery(p.rq.Input.HTTP.URL.RawQuery)
	if op.StoresBody {
		return values, err
	}
	if p.dryRunInBody {
		values = append(values, true)
	}
	return append(values, field.DryRunValues(p.rq.Input.Data)...), err
}

// scanUnreadBody looks for dry_run in the body of a DELETE or a GET, which no handler reads. It
// reads only as much as a client may send before the gates. A longer body could hide a dry_run, so
// it sets bodyTooLong.
func (p *pipeline) scanUnreadBody() {
	r := p.rq.Input.HTTP
	ignoresBody := r.Method == http.MethodDelete || r.Method == http.MethodGet
	if !ignoresBody || r.ContentLength == 0 || r.Body == nil {
		return
	}
	text, _ := io.ReadAll(io.LimitReader(r.Body, limit.SmallBody+1)) // after an error, scan the part that has arrived
	p.bodyTooLong = len(text) > limit.SmallBody
	if data, err := field.ReadJSON(text); err == nil {
		p.dryRunInBody = field.DryRunInJSON(text, data)
	} else {
		p.dryRunInBody = bytes.Contains(bytes.ToLower(text), []byte("dry"))
	}
}

// dryRunHandler returns the dry run of op. A dry run scans all tokens, and any token
// may ask for one at revoke-self. Callers with sudo have separate slots, so other callers cannot
// starve them.
func (ro *router) dryRunHandler(op request.Operation) request.Handler {
	inSlot := func(rq *request.Context, h request.Handler) (*wire.Response, error) {
		release, err := rq.Pacer().AcquireSlot(ro.limits.dryRunSlots)
		if err != nil {
			return nil, err
		}
		defer release()
		return h(rq)
	}
	return func(rq *request.Context) (*wire.Response, error) {
		if op.Preview != nil {
			return inSlot(rq, op.Preview)
		}
		targets, err := op.DryRun(rq)
		if err != nil {
			return nil, err
		}
		return inSlot(rq, func(rq *request.Context) (*wire.Response, error) { return revocation.DryRun(rq, targets) })
	}
}
