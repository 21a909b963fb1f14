// Package pluginapi serves the catalog of external plugins below sys/plugins, and sys/grove/plugins.
//
// Contract: no route writes a file. A registration names a binary that an operator has put into the plugin
// directory, and the node that receives it starts that binary once, to learn its type and version. A change
// reaches the processes of all nodes through the replicated catalog; see catalog.Table.Generation.
package pluginapi

import (
	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	catalogPath = "sys/plugins/catalog"
	typeVar     = "{type:auth|database|secret}"
)

var (
	catalogFeature = request.Feature{Name: "plugins", Plural: true, Since: fsm.CatalogVersion}

	nameFields     = engine.Fields{"type": engine.Text, "name": engine.Text}
	refFields      = nameFields.With(engine.Fields{"version": engine.Text})
	registerFields = refFields.With(engine.Fields{
		"sha256": engine.Text, "sha_256": engine.Text, "command": engine.Text, "args": engine.Array, "env": engine.Array,
		"oci_image": engine.Text, "oci": engine.Boolean, "runtime": engine.Text, "download": engine.Boolean,
	})
	reloadFields = engine.Fields{"plugin": engine.Text, "mounts": engine.Strings, "scope": engine.Text}
)

// Routes returns the routes of this package. Those of single registrations need sudo, as in Vault.
func Routes() []request.Route {
	plain := []string{"version", "sha256"}
	return []request.Route{
		{Path: catalogPath, Ops: request.Ops{acl.Read: request.Read(listCatalog)}},
		{Path: catalogPath + "/" + typeVar + request.OptionalSlash, Entrance: request.BySudo, Ops: request.Ops{
			acl.List: request.Query(engine.Fields{"type": engine.Text}, listType),
		}},
		{Path: catalogPath + "/" + typeVar + "/{name}", Entrance: request.BySudo, PlainFields: plain, Ops: request.Ops{
			acl.Read:   request.Query(refFields, request.With(namedRef, readPlugin)),
			acl.Update: write(registerFields, request.With(namedRef, register)),
			acl.Delete: write(refFields, request.With(namedRef, deregister)),
		}},
		{Path: catalogPath + "/{name}", Entrance: request.BySudo, PlainFields: plain, Ops: request.Ops{
			acl.Read:   request.Query(refFields, request.With(registeredRef, readPlugin)),
			acl.Update: write(registerFields, request.With(namedRef, register)),
			acl.Delete: write(refFields, request.With(registeredRef, deregister)),
		}},
		{Path: "sys/plugins/pins", Ops: request.Ops{acl.Read: request.Read(listPins)}},
		{Path: "sys/plugins/pins/" + typeVar + "/{name}", PlainFields: plain, Ops: request.Ops{
			acl.Read:   request.Query(nameFields, request.With(namedRef, readPin)),
			acl.Update: write(refFields, request.With(namedRef, writePin)),
			acl.Delete: write(nameFields, request.With(namedRef, commitPin)),
		}},
		{Path: "sys/plugins/reload/backend", PlainFields: []string{"plugin", "mounts"}, Ops: request.Ops{
			acl.Update: write(reloadFields, reloadBackends),
		}},
		{Path: "sys/plugins/reload/" + typeVar + "/{name}", Ops: request.Ops{
			acl.Update: write(nameFields.With(engine.Fields{"scope": engine.Text}), request.With(namedRef, reloadPlugin)),
		}},
		{Path: "sys/grove/plugins", Entrance: request.BySudo, Ops: request.Ops{acl.Read: request.Read(listStates)}},
	}
}

// write declares a change of the catalog. Its handler reads the catalog and the mounts, and may start a binary,
// so it must see the current state, and must not run for a revoked token.
func write(fields engine.Fields, h request.Handler) request.Operation {
	op := request.Write(fields, h).Needs(catalogFeature)
	op.BarrierFirst = true
	return op
}

// namedRef returns the registration that a request names. Its type is "" on the route without one.
func namedRef(rq *request.Context) (catalog.Ref, error) {
	r := catalog.Ref{Type: catalog.Type(rq.Fields.Text("type")), Name: rq.Fields.Text("name")}
	if !r.Type.Valid() {
		switch r.Type {
		case "", "0", "unknown": // Vault's client sends the number of its type "unknown"
			r.Type = ""
		default:
			return r, apierror.BadRequest("%.40q is not a supported plugin type: auth, database and secret are", r.Type)
		}
	}
	var err error
	if r.Version, err = catalog.ParseVersion(rq.Fields.Text("version")); err != nil {
		return r, apierror.BadRequest("%v", err)
	}
	return r, nil
}

// registeredRef is namedRef for the route without a type, which it takes from the only matching registration.
func registeredRef(rq *request.Context) (catalog.Ref, error) {
	r, err := namedRef(rq)
	if err != nil || r.Type != "" {
		return r, err
	}
	table := rq.Scope().PluginCatalog()
	for _, typ := range catalog.Types() {
		if len(table.Versions(typ, r.Name)) == 0 {
			continue
		}
		if r.Type != "" {
			return r, apierror.BadRequest("%s is registered as %s and as %s plugin: name the type, as in %s/%s/%s",
				r.Name, r.Type, typ, catalogPath, typ, r.Name)
		}
		r.Type = typ
	}
	return r, nil
}
