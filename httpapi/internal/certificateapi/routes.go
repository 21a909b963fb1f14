// Package certificateapi serves the search and the revocation of certificates across all mounts.
//
// Contract: both routes require the sudo capability, because they bypass the policies for the paths of
// the mounts. A search reads a frozen copy, so it delays no other request.
package certificateapi

import (
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// Routes returns the routes of this package.
func Routes() []request.Route {
	return []request.Route{
		{Path: "sys/grove/certificates", Entrance: request.BySudo, Workload: request.LargeList, Ops: request.Ops{
			acl.Read: request.Query(searchFields, search).Strict(),
		}},
		{Path: "sys/grove/certificates/revoke", Entrance: request.BySudo, EndsCredentials: true, Ops: request.Ops{
			acl.Update: request.Write(engine.Fields{"mount": engine.Text, "serial_number": engine.Text}, revoke),
		}},
	}
}

// findMount returns the secrets engine that the field "mount" names.
func findMount(rq *request.Context) (mt mount.Mount, err error) {
	path, found := strings.Trim(rq.Fields.Text("mount"), "/")+"/", false
	rq.Scope().View(func(v fsm.ScopeView) { mt, found = v.MountTable().Get(path) })
	if !found || mt.Auth() {
		return mt, apierror.BadRequest("mount %.128q: want the path of a secrets engine, such as pki",
			rq.Fields.Text("mount"))
	}
	return mt, nil
}
