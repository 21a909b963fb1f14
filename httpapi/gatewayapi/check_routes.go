package gatewayapi

import (
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
)

// CheckRoutes declares the authorization checks for the reference. They have no handlers, because a
// Check serves them outside of the route table.
func CheckRoutes() []request.Route {
	return []request.Route{
		{
			Path: policycheck.Route, Entrance: request.Check,
			Ops: request.Ops{acl.Read: {Fields: checkFields}, acl.Update: {Fields: checkFields}},
		},
		{Path: policycheck.Route + "/{name}", Entrance: request.Check, Ops: request.Ops{acl.Read: {}}},
	}
}
