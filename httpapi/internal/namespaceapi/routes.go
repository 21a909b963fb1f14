// Package namespaceapi serves sys/namespaces: the children of the request's namespace, their locks and their limits.
package namespaceapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/request"
)

const pathVar = "/{path:.+}"

// Routes returns the routes of this package. The first match wins.
func Routes() []request.Route {
	lockOps := request.Ops{acl.Update: write(nil, request.With(findLockTarget, lock))}
	unlockOps := request.Ops{
		acl.Update: write(engine.Fields{"unlock_key": engine.Text}, request.With(findLockTarget, unlock)),
	}
	return append(limitRoutes(), []request.Route{
		{Path: "sys/namespaces/api-lock/lock", Ops: lockOps},
		{Path: "sys/namespaces/api-lock/lock" + pathVar, Ops: lockOps},
		{Path: "sys/namespaces/api-lock/unlock", Ops: unlockOps},
		{Path: "sys/namespaces/api-lock/unlock" + pathVar, Ops: unlockOps},
		{Path: "sys/namespaces" + request.OptionalSlash, Ops: request.Ops{acl.List: request.Query(scanFields, listOrScan)}},
		{Path: "sys/namespaces" + pathVar, Canonicalize: withoutSlashes, Ops: request.Ops{
			acl.Read:   request.Read(read),
			acl.Update: write(engine.Fields{"custom_metadata": engine.Object, "seal": engine.Text}, put),
			acl.Patch:  write(engine.Fields{"custom_metadata": engine.Object}, patch),
			acl.Delete: write(nil, remove),
		}},
	}...)
}

func write(fields engine.Fields, h request.Handler) request.Operation {
	return request.Write(fields, h).Needs(request.Feature{Name: "namespaces", Plural: true, Since: fsm.NamespaceVersion})
}
