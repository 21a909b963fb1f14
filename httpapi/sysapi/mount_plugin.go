package sysapi

import (
	"cmp"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// awaitCatalog waits for the registrations that other nodes have just accepted. Otherwise the mount that follows
// one could get an earlier version, or the built-in engine.
func awaitCatalog(rq *request.Context) error {
	if rq.Scope().PluginCatalog() == (catalog.Table{}) && rq.Node.Engines.PluginDirectory() == "" {
		return nil
	}
	return rq.Barrier()
}

// selectPlugin returns the external plugin for a new mount of a type. It is zero for a built-in type.
func (c *mountClass) selectPlugin(rq *request.Context, kind string) (mount.Plugin, error) {
	if err := awaitCatalog(rq); err != nil {
		return mount.Plugin{}, err
	}
	engines, version := &rq.Node.Engines, requestedVersion(rq)
	builtin := engines.IsBuiltin(c.pluginType, kind) || c == &secretMounts && isKV(engines, kind)
	var blockErr error
	if !builtin || version != "" {
		blockErr = rq.Outbound().AwaitPluginBlocks(catalog.Ref{Type: c.pluginType, Name: kind, Version: version})
	}
	table := rq.Scope().PluginCatalog()
	p, external, err := table.Select(c.pluginType, kind, version, builtin)
	switch unregistered := len(table.Versions(c.pluginType, kind)) == 0; {
	case err != nil && blockErr != nil:
		return mount.Plugin{}, blockErr
	case errors.Is(err, catalog.ErrNotFound) && plugin.Source(c.pluginType, kind) != "":
		return mount.Plugin{}, apierror.BadRequest("%v. %s", err, plugin.RegistrationAdvice(c.pluginType, kind))
	case unregistered && builtin: // checkVersion refuses a version
		return mount.Plugin{}, nil
	case err != nil:
		return mount.Plugin{}, apierror.BadRequest("%v", err)
	case !external:
		return mount.Plugin{}, nil
	}
	return mount.Plugin{Name: p.Name, Version: p.Version}, rq.Outbound().CheckPluginFile(p)
}

// lookaheadMethods are the login methods that Vault asks for the user's name before a login.
var lookaheadMethods = []string{"approle", "ldap", "userpass"}

// defaultLockout returns the lockout of a new mount without settings. Other plugins than lookaheadMethods get none,
// because many answer the question for the name with a whole login, which spends a nonce or sends a push message.
func defaultLockout(rq *request.Context, mt *mount.Mount) mount.Lockout {
	isLoginPlugin := mt.Type == mount.PluginType && mt.Auth()
	if !isLoginPlugin || slices.Contains(lookaheadMethods, mt.ShownType()) || !rq.Node.SupportsVersion(fsm.OptionalLockoutVersion) {
		return mount.Lockout{}
	}
	return mount.Lockout{Disabled: true, ByDefault: true}
}

// requestedVersion returns the plugin_version of a new mount, which clients send in either of two places.
func requestedVersion(rq *request.Context) string {
	version, _ := rq.Fields.Object("config")["plugin_version"].(string)
	return cmp.Or(version, rq.Fields.Text("plugin_version"))
}

// tuneVersion moves a mount to another version of its plugin. Its UUID stays, and with it the storage, the
// leases and the tokens.
func tuneVersion(rq *request.Context, mt *mount.Mount) error {
	version := rq.Fields.Text("plugin_version")
	r, external := catalog.OfMount(mt)
	switch {
	case !external:
		return checkVersion(mt, version)
	case version == "" || version == r.Version: // clients send what they have read
		return nil
	case catalog.IsBuiltinVersion(version):
		return apierror.BadRequest("cannot select a built-in version for the mount of an external plugin, " +
			"because the two store their data differently: enable a new mount")
	}
	if err := awaitCatalog(rq); err != nil {
		return err
	}
	blockErr := rq.Outbound().AwaitPluginBlocks(catalog.Ref{Type: r.Type, Name: r.Name, Version: version})
	p, _, err := rq.Scope().PluginCatalog().Select(r.Type, r.Name, version, false)
	if err != nil {
		return cmp.Or(blockErr, apierror.BadRequest("%v", err))
	}
	mt.Tuning.Plugin.Version = p.Version
	return rq.Outbound().CheckPluginFile(p)
}

// checkVersion refuses the version of an external plugin for the mount of a built-in type. It accepts any built-in
// version, since a client may have read it from an earlier release, or from Vault.
func checkVersion(mt *mount.Mount, version string) error {
	switch {
	case version == "" || catalog.IsBuiltinVersion(version) || mt.Type == mount.PluginType:
		return nil
	case mt.Auth():
		return apierror.BadRequest("cannot select non-builtin version of auth plugin %s", mt.Type)
	}
	return apierror.BadRequest("cannot select non-builtin version of secrets plugin %s", mt.Type)
}

// showPlugin replaces the fields of a listed mount that describe an external plugin. Those of what runs are empty
// if the catalog lacks it.
func showPlugin(s request.ScopeReader, mt *mount.Mount, data map[string]any) {
	r, external := catalog.OfMount(mt)
	if !external {
		return
	}
	delete(data, "deprecation_status")
	data["plugin_version"], data["running_plugin_version"] = r.Version, ""
	if p, err := s.PluginCatalog().Resolve(r); err == nil {
		data["running_plugin_version"], data["running_sha256"] = p.Version, hex.EncodeToString(p.SHA256[:])
	}
}
