package sysapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// toolOps serves a handler that needs no mount and changes nothing.
func toolOps(fields engine.Fields, h engine.Handler) request.Ops {
	return request.Ops{acl.Update: request.Query(fields, func(rq *request.Context) (*wire.Response, error) {
		rs, err := h(rq.Ctx, &engine.Request{Values: rq.Fields, Rand: rq.Node.Rand})
		if err != nil {
			return nil, err
		}
		rq.Warnings = append(rq.Warnings, rs.Warnings...)
		return wire.System(rs.Data), nil
	})}
}
