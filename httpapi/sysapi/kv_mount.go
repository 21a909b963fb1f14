package sysapi

import (
	"cmp"
	"maps"
	"strings"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// genericType is the old name of KV. Vault lists it as it was written, unlike kv-v1 and kv-v2.
const genericType = "generic"

const listedTypeField = "listed_type"

var listedTypeFeature = request.Feature{Name: listedTypeField, Since: fsm.MigrationVersion}

// shownType returns the type that the listings show. Terraform replaces a mount, with its secrets,
// if that is not the type that it has written.
func shownType(mt *mount.Mount) string {
	if mt.Type == request.KVType && strings.HasPrefix(mt.Accessor, genericType+"_") {
		return cmp.Or(mt.Tuning.ListedType, genericType)
	}
	return cmp.Or(mt.Tuning.ListedType, mt.ShownType())
}

// tuneListedType changes the type that the listings show, and keeps the secrets. Releases before 0.6.0
// did not record that a mount was enabled as generic.
func tuneListedType(rq *request.Context, mt *mount.Mount, kind string) error {
	switch {
	case kind == "":
		return nil
	case mt.Type != request.KVType || mt.Auth() || kind != request.KVType && kind != genericType:
		return apierror.BadRequest("%s is for KV mounts, and is kv or generic", listedTypeField)
	case listedTypeFeature.Missing(rq.Node):
		return listedTypeFeature.Refusal()
	}
	mt.Tuning.ListedType = kind
	return nil
}

// kvSpellings are the types that enable a KV mount, with the version that each implies.
var kvSpellings = map[string]string{request.KVType: "", genericType: "", "kv-v1": "1", request.VersionedKVType: "2"}

// isKV reports whether a type names the built-in KV engine, and not one of an embedding program.
func isKV(e *request.Engines, kind string) bool {
	_, spelled := kvSpellings[kind]
	builtIn := func(t *request.EngineType) bool { return t != nil && t.Match != nil }
	return spelled && builtIn(e.Secrets[request.KVType]) && (e.Secrets[kind] == nil || builtIn(e.Secrets[kind]))
}

// kvOptions returns the options of a new KV mount.
func kvOptions(rq *request.Context, kind string) (map[string]string, error) {
	if !rq.Node.SupportsVersion(fsm.SecretsVersion) {
		return nil, apierror.BadRequest("KV mounts are available once all servers run this release: finish the upgrade")
	}
	options := map[string]string{}
	maps.Copy(options, rq.Fields.Pairs("options"))
	if implied := kvSpellings[kind]; implied != "" {
		options["version"] = implied
	}
	return options, checkKVVersion(options["version"])
}

func checkKVVersion(version string) error {
	if version != "" && version != "1" && version != "2" {
		return apierror.BadRequest("invalid version provided: %.40s: KV has the versions 1 and 2", version)
	}
	return nil
}

// checkKVUpgrade refuses every change of the KV version but the one from 1 to 2.
func checkKVUpgrade(rq *request.Context, wasVersioned bool, tuned *mount.Mount) error {
	if !isKV(&rq.Node.Engines, tuned.Type) || tuned.Auth() {
		return nil
	}
	if err := checkKVVersion(tuned.Tuning.Options["version"]); err != nil {
		return err
	}
	switch isVersioned := request.IsVersionedKV(tuned); {
	case wasVersioned && !isVersioned:
		return apierror.BadRequest("cannot downgrade mount from version 2")
	case isVersioned && !wasVersioned:
		rq.Warn("Upgrading mount from version 1 to version 2. The upgrade is complete: "+
			"secrets are now below %[1]sdata/ and %[1]smetadata/, which policies must name.", tuned.Path)
	}
	return nil
}

// enableCommand returns the command that adds a mount. The unused KV mount of a development server
// gives way to an engine of another type.
func enableCommand(rq *request.Context, mt *mount.Mount) fsm.Command {
	c := &fsm.EnableMount{Caller: rq.CommandCaller(), Mount: *mt}
	if sample := rq.Node.Engines.SampleMount; sample != "" && rq.InRoot() && mt.Type != request.KVType &&
		mount.Conflict(sample, mt.Path) && rq.Node.SupportsVersion(fsm.SecretsVersion) {
		return &fsm.ReplaceUnusedMount{Enable: *c, Unused: sample}
	}
	return c
}
