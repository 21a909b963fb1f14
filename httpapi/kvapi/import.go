package kvapi

import (
	"cmp"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var importFeature = request.Feature{Name: "importing secrets", Since: fsm.MigrationVersion}

var importFields = configFields.With(engine.Fields{
	"path": engine.Text, "current_version": engine.Integer, "oldest_version": engine.Integer,
	"current_metadata_version": engine.Integer,
	"created_time":             engine.Text, "updated_time": engine.Text, "custom_metadata": engine.Object,
	"delete_version_after": engine.Seconds,

	"version": engine.Integer, "data": engine.Object, "destroyed": engine.Boolean,
	"version_created_time": engine.Text, "deletion_time": engine.Text, "created_by": engine.Pairs,
})

// importRoute returns the route by which a migration copies secrets with their numbers and times.
func importRoute() request.Route {
	return request.Route{
		Path: "sys/grove/migration/secret", Entrance: request.BySudo, PlainFields: []string{"path"}, Scoped: true,
		Ops: request.Ops{acl.Update: request.Write(importFields, importSecret).Needs(importFeature)},
	}
}

func importSecret(rq *request.Context) (*wire.Response, error) {
	c, err := decodeImport(rq)
	if err == nil && rq.Fields.Has("version") {
		c.Version, err = decodeImportedVersion(rq, &c.Path)
	}
	if err == nil {
		_, err = rq.Propose(c)
	}
	return nil, err
}

// decodeImport returns the command without its version.
func decodeImport(rq *request.Context) (c *fsm.ImportSecret, err error) {
	f, path := rq.Fields, rq.Fields.Text("path")
	mt := rq.Scope().MountOf(path)
	switch err := checkSelection("path", path); {
	case err != nil:
		return nil, err
	case rq.Node.Engines.TypeName(&mt) != request.VersionedKVType:
		return nil, apierror.BadRequest("path: %.200q is not in a mount of KV version 2", path)
	case min(f.Integer("current_version"), f.Integer("oldest_version"), f.Integer("current_metadata_version"),
		f.Integer("version")) < 0:
		return nil, apierror.BadRequest("the numbers of versions cannot be negative")
	case !f.Has("version") && f.Has("data"):
		return nil, apierror.BadRequest("data needs the number of its version in the field version")
	}
	c = &fsm.ImportSecret{
		Caller:  rq.CommandCaller(),
		Path:    fsm.SecretPath{Mount: mt.Path, UUID: mt.UUID, Name: strings.TrimPrefix(path, mt.Path)},
		Current: uint64(f.Integer("current_version")), Oldest: uint64(f.Integer("oldest_version")),
		MetadataVersion: uint64(f.Integer("current_metadata_version")),
	}
	if c.Settings, err = settingsChange(f); err != nil {
		return nil, err
	}
	custom, err := sealCustomMetadata(rq.Node, &c.Path, f.Object("custom_metadata"))
	if err != nil {
		return nil, err
	}
	c.Custom = *custom
	return c, cmp.Or(parseTime(rq, "created_time", &c.Created), parseTime(rq, "updated_time", &c.Updated))
}

func decodeImportedVersion(rq *request.Context, p *fsm.SecretPath) (*fsm.ImportedVersion, error) {
	f, writer := rq.Fields, rq.Fields.Pairs("created_by")
	v := &fsm.ImportedVersion{
		Number: uint64(f.Integer("version")), Destroyed: f.Boolean("destroyed"),
		Accessor: token.Accessor(writer["accessor"]), Actor: writer["actor"],
	}
	if max(len(v.Accessor), len(v.Actor)) > maxActor {
		return nil, apierror.BadRequest("created_by: accessor and actor have at most %d bytes", maxActor)
	}
	if sent, ok := rq.Input.Data["data"]; ok {
		data := f.Object("data")
		if sent == nil { // Vault stores null as a value
			data = nil
		}
		sealed, key, err := seal(rq.Node, data)
		if err != nil {
			return nil, err
		}
		v.Sealed, v.Binding = sealed, key.appendBindings(nil, p, v.Number, 1)
	}
	return v, cmp.Or(parseTime(rq, "version_created_time", &v.Created), parseTime(rq, "deletion_time", &v.Deletion))
}

// parseTime sets to from a field, unless the field is empty.
func parseTime(rq *request.Context, name string, to *token.Instant) error {
	if rq.Fields.Text(name) == "" {
		return nil
	}
	t, err := time.Parse(time.RFC3339Nano, rq.Fields.Text(name))
	date := token.DateOf(t)
	if *to = rq.Clock().Calendar().InstantOfDate(date); err != nil || date <= 0 || !date.Time().Equal(t) {
		return apierror.BadRequest("%s: want a time in RFC 3339 between 1970 and 2262, such as 2040-01-01T00:00:00Z",
			name)
	}
	return nil
}
