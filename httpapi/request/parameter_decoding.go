package request

import (
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/field"
)

// decoder tells the ACL how a route reads the data of a request. It does its work on first use, so
// a token without constraints on parameters pays nothing.
type decoder struct {
	rq     *Context
	route  *Route
	result *acl.Decoding
}

func (d *decoder) Decoding() *acl.Decoding {
	if d.result != nil {
		return d.result
	}
	op, ok := d.route.Ops[d.rq.Op]
	if !ok && d.rq.Op == acl.Create {
		op = d.route.Ops[acl.Update]
	}
	updatesExisting := d.rq.Op == acl.Update && d.route.Exists != nil
	d.result = &acl.Decoding{
		Fields: op.Fields, Captured: d.rq.pathVariables(), Overwrites: d.rq.Op == acl.Patch || updatesExisting,
		MayForward: !op.StoresBody,
	}
	if op.Defaults == nil && op.Fields["dry_run"] != 0 {
		op.Defaults = func(*Context) map[string]any { return map[string]any{"dry_run": false} }
	}
	if op.Defaults != nil || op.Implied != nil || op.Indirect != nil {
		d.askOperation(&op)
	}
	return d.result
}

func (d *decoder) askOperation(op *Operation) {
	decoded := *d.rq
	var err error
	if decoded.Fields, _, _, err = field.Decode(op.Fields, d.rq.Input.Data, d.result.Captured); err != nil {
		return // the handler will not run
	}
	if op.Defaults != nil && d.rq.Node.Enforces(fsm.SwitchParameterDefaults) {
		d.result.Defaults = op.Defaults(&decoded)
	}
	if op.Implied != nil {
		d.result.Implied = op.Implied(&decoded)
	}
	if op.Indirect != nil {
		d.result.Indirect = op.Indirect(&decoded)
	}
}
