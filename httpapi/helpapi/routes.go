// Package helpapi serves the description of the API: the OpenAPI document, and the help for a path.
//
// Contract: a response reveals only the mounts that sys/internal/ui/mounts lists for its caller. The
// catalog is built by the first request, and responses are streamed from its cached parts, so a
// slow client holds little memory.
package helpapi

import (
	"strings"
	"sync"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apidoc"
	"github.com/tokengrove/grove/httpapi/request"
)

// Path is the path of the route that serves ?help=1. The path in question follows it.
const Path = "sys/grove/help/"

// api holds the dependencies of the handlers.
type api struct {
	describe Describe
	version  string

	once  sync.Once
	built *apidoc.Catalog
	err   error
}

// Describe builds the catalog of a server with the given engines.
type Describe func(*request.Engines) (*apidoc.Catalog, error)

func (a *api) catalog(rq *request.Context) (*apidoc.Catalog, error) {
	rq.Pacer().EndTurn() // the team that asks first does not pay for the node's catalog
	a.once.Do(func() { a.built, a.err = a.describe(&rq.Node.Engines) })
	return a.built, a.err
}

// Routes returns the routes of this package.
func Routes(describe Describe, version string) []request.Route {
	a := &api{describe: describe, version: version}
	help := request.Ops{acl.Read: request.Read(a.readHelp)}
	return []request.Route{
		{Path: "sys/internal/specs/openapi", Entrance: request.ByOptionalToken, Ops: request.Ops{
			acl.Read:   request.Query(documentFields, a.readDocument),
			acl.Update: request.Query(documentFields, a.readDocument),
		}},
		{Path: strings.TrimSuffix(Path, "/"), Entrance: request.ByOptionalToken, Ops: help},
		{Path: Path + "{path:.*}", Entrance: request.ByOptionalToken, Ops: help},
	}
}

var documentFields = engine.Fields{"generic_mount_paths": engine.Boolean}
