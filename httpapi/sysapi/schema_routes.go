package sysapi

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// TypeSchemas holds the schemas of one type of mount.
type TypeSchemas struct {
	Tune  *engine.Schema `json:"tune"`
	Paths []PathSchema   `json:"paths"`
}

// PathSchema is the schema of a path below a mount.
type PathSchema struct {
	Pattern string         `json:"pattern"` // see engine.Path
	Schema  *engine.Schema `json:"schema"`
}

// Schemas returns the schemas from which the routes of this package take their fields.
func Schemas() map[string]*engine.Schema {
	return map[string]*engine.Schema{
		"auth": &authSchema, "mounts": &secretSchema, "tune": authTuneSchema, "audit": audit.Schema,
	}
}

// schemaRoutes publish the field definitions. These depend only on the release, so every valid
// token may read them.
func schemaRoutes(tokenRoles *engine.Schema) []request.Route {
	route := func(path string, find func(*request.Context) any) request.Route {
		read := func(rq *request.Context) (*wire.Response, error) { return showSchema(rq, find) }
		return request.Route{
			Path: "sys/grove/schema/" + path, Entrance: request.Schema,
			Ops: request.Ops{acl.Read: request.Read(read)},
		}
	}
	ofType := func(rq *request.Context) any { return findTypeSchemas(rq, tokenRoles) }
	return []request.Route{route("{table}", findTableSchema), route("{table}/{type}", ofType)}
}

func showSchema(rq *request.Context, find func(*request.Context) any) (*wire.Response, error) {
	if !rq.HasToken() {
		return nil, apierror.ErrMissingToken
	}
	data := find(rq)
	if data == nil {
		return nil, apierror.ErrNotFound
	}
	return wire.System(data), nil
}

// findTableSchema returns the schema of a new entry of sys/auth, sys/mounts or sys/audit.
func findTableSchema(rq *request.Context) any {
	switch rq.Fields.Text("table") {
	case "auth":
		return withVariants(authSchema, rq.Node.Engines.Methods)
	case "mounts":
		return withVariants(secretSchema, rq.Node.Engines.Secrets)
	case "audit":
		return audit.Schema
	}
	return nil
}

func withVariants(s engine.Schema, types map[string]*request.EngineType) *engine.Schema {
	for _, name := range slices.Sorted(maps.Keys(types)) {
		s.Variants = append(s.Variants, engine.Variant{Name: name, Help: types[name].Description})
	}
	return &s
}

func findTypeSchemas(rq *request.Context, tokenRoles *engine.Schema) any {
	engines := &rq.Node.Engines
	switch table, name := rq.Fields.Text("table"), rq.Fields.Text("type"); {
	case table == "auth" && name == "token":
		return TypeSchemas{plainTuneSchema, []PathSchema{{"roles/{role_name}", tokenRoles}}}
	case table == "auth" && name == mount.PluginType: // the paths of a plugin have no forms
		return TypeSchemas{authTuneSchema, []PathSchema{}}
	case table == "mounts" && name == mount.PluginType:
		return TypeSchemas{plainTuneSchema, []PathSchema{}}
	case table == "auth" && engines.Methods[name] != nil:
		return TypeSchemas{authTuneSchema, pathSchemas(engines.Methods[name])}
	case table == "mounts" && engines.Secrets[name] != nil:
		return TypeSchemas{plainTuneSchema, pathSchemas(engines.Secrets[name])}
	}
	return nil
}

func pathSchemas(t *request.EngineType) (all []PathSchema) {
	for _, p := range t.Paths {
		if p.Schema != nil {
			all = append(all, PathSchema{p.Route.Path, p.Schema})
		}
	}
	return all
}
