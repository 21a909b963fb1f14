package pluginapi

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/engine/pluginuse"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// probeTimeout bounds the trial start of a binary, within the time of a request.
const probeTimeout = 15 * time.Second

// register adds or replaces a registration. The type and the version of r may be missing.
func register(rq *request.Context, r catalog.Ref) (*wire.Response, error) {
	b, err := readBinary(rq, r)
	if err != nil {
		return nil, err
	}
	r, flaw, err := inspect(rq, r, b)
	if err != nil {
		return nil, err
	}
	table, uses := pluginuse.Read(rq.Cluster().View)
	old, _ := table.Get(r)
	switch uses = uses.Of(r); {
	case old.Declared:
		return nil, errDeclared(r)
	case flaw != nil && len(uses) > 0:
		return nil, apierror.BadRequest("this registration would stop %s: %v", uses, flaw)
	case flaw != nil:
		rq.Warn("The plugin is registered, but does not run on this node: %v", flaw)
	}
	if r.Version == "" && rq.Node.Engines.IsBuiltin(r.Type, r.Name) {
		rq.Advise("new mounts and connections of %s now use this plugin instead of the built-in one", request.QuoteName(r.Name))
	}
	p, err := plugin.Registration(table, r, b, rq.Node.Engines.Sealer)
	if err != nil {
		return nil, err
	}
	return nil, rq.Commit(&fsm.RegisterPlugin{Caller: rq.CommandCaller(), Plugin: p})
}

func errDeclared(r catalog.Ref) error {
	return apierror.BadRequest("the %s comes from a plugin block: change the configuration of the nodes, and reload them", r)
}

// readBinary decodes and validates the fields of a registration.
func readBinary(rq *request.Context, r catalog.Ref) (plugin.Binary, error) {
	const instead = "declare the image in a plugin block of the configuration, " +
		"or copy the binary into the plugin_directory of each node, and register it with command and sha256"
	f := rq.Fields
	b := plugin.Binary{
		Name: r.Name, Version: r.Version, Args: f.Strings("args"), Env: f.Strings("env"),
		SHA256: strings.ToLower(strings.TrimSpace(cmp.Or(f.Text("sha256"), f.Text("sha_256")))),
	}
	r.Type = cmp.Or(r.Type, catalog.Secret) // to check the name
	switch words := strings.Fields(f.Text("command")); {
	case f.Text("oci_image") != "" || f.Boolean("oci"):
		return b, apierror.BadRequest("the API registers no OCI images: %s", instead)
	case f.Text("runtime") != "":
		return b, apierror.BadRequest("Grove has no plugin runtimes, and runs a plugin as a child process: omit runtime")
	case f.Boolean("download"):
		return b, apierror.BadRequest("the API does not download plugins: %s", instead)
	case r.Check() != nil:
		return b, apierror.BadRequest("%v", r.Check())
	case catalog.IsBuiltinVersion(r.Version):
		return b, apierror.BadRequest("version %q is not allowed because 'builtin' is a reserved metadata identifier", r.Version)
	case b.SHA256 == "":
		return b, apierror.BadRequest("missing SHA-256 value: set sha256 to the output of sha256sum for the binary")
	case len(words) == 0:
		return b, apierror.BadRequest("missing command value: set command to the name of a file in plugin_directory")
	case len(words) > 1 && len(b.Args) > 0:
		return b, apierror.BadRequest("must not specify args in command and args field")
	case len(words) > 1:
		b.Command, b.Args = words[0], words[1:]
	default:
		b.Command = words[0]
	}
	if err := b.Validate(); err != nil {
		return b, apierror.BadRequest("%v", err)
	}
	return b, nil
}

// inspect starts the binary, and completes r with the type and the version that it reports. As in Vault, a file
// that exists can be registered although it has another hash or does not start, for example while the nodes
// receive a new one. flaw then has the reason.
func inspect(rq *request.Context, r catalog.Ref, b plugin.Binary) (_ catalog.Ref, flaw, err error) {
	ctx, cancel := context.WithTimeout(rq.Ctx, probeTimeout)
	defer cancel()
	info, flaw := rq.Node.Engines.Plugins.Probe(ctx, b)
	switch {
	case plugin.HasReason(flaw, plugin.NoDirectory) || plugin.HasReason(flaw, plugin.Missing):
		return r, nil, apierror.BadRequest("cannot register the plugin through this node: %v", flaw)
	case flaw != nil && r.Type == "":
		return r, nil, apierror.BadRequest("cannot learn the type of the plugin: %v", flaw)
	case flaw != nil:
		return r, flaw, nil
	case r.Type != "" && r.Type != catalog.Type(info.Kind):
		return r, nil, apierror.BadRequest("%s is a plugin of the type %s, and not %s", b.Command, info.Kind, r.Type)
	}
	r.Type = catalog.Type(info.Kind)
	// Vault's own engines report a built-in version even if they run as plugins.
	switch reported, err := catalog.ParseVersion(info.Version); {
	case err != nil || reported == "" || catalog.IsBuiltinVersion(reported):
	case r.Version == "":
		r.Version = reported
	case r.Version != reported:
		return r, nil, apierror.BadRequest("plugin version mismatch: %s reported version (%s) did not match "+
			"requested version (%s)", r.Name, reported, r.Version)
	}
	return r, nil, nil
}

// deregister removes a registration, unless leases need it for their revocation.
func deregister(rq *request.Context, r catalog.Ref) (*wire.Response, error) {
	table, uses := pluginuse.Read(rq.Cluster().View)
	p, registered := table.Get(r)
	switch uses = uses.Of(r); {
	case catalog.IsBuiltinVersion(r.Version):
		return nil, apierror.BadRequest("version %q cannot be deleted", r.Version)
	case !registered && len(table.Versions(r.Type, r.Name)) > 0:
		rq.Advise("nothing is deregistered: %s has only other versions", request.QuoteName(r.Name))
	case !registered:
	case p.Declared:
		return nil, errDeclared(r)
	case len(uses.WithLeases()) > 0:
		return nil, apierror.BadRequest("cannot deregister the %s, which must revoke the leases of %s: move them to "+
			"another version with plugin_version or a pin, or revoke the leases and wait until they are gone",
			r, uses.WithLeases())
	case len(uses) > 0:
		rq.Warn("The %s is still used by %s. Requests there fail until you register it again, or choose another "+
			"plugin_version.", r, uses)
	}
	return nil, rq.Commit(&fsm.DeregisterPlugin{Caller: rq.CommandCaller(), Plugin: r})
}
