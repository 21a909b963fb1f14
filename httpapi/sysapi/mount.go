package sysapi

import (
	"cmp"
	"encoding/hex"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/authority"
	"github.com/tokengrove/grove/httpapi/internal/descendants"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/internal/revocation"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// showMount renders a mount as the listings do.
func showMount(n request.ScopeReader, mt mount.Mount) map[string]any {
	config := map[string]any{
		"default_lease_ttl": wire.Seconds(mt.DefaultTTL), "max_lease_ttl": wire.Seconds(mt.MaxTTL),
		"force_no_cache": mt.Tuning.ForceNoCache,
	}
	showTuning(&mt, config)
	if l, shown := shownLockout(&n.Engines, &mt); shown {
		config["user_lockout_config"] = showLockout(l)
	}
	data := map[string]any{
		"type": shownType(&mt), "description": mt.Description, "accessor": mt.Accessor, "uuid": mt.UUID,
		"local": mt.Path == request.CubbyholeMount || bool(mt.Local), "seal_wrap": mt.Tuning.SealWrap,
		"external_entropy_access": mt.Tuning.ExternalEntropy, "options": nil, "plugin_version": "",
		"running_plugin_version": n.Engines.Version,
		"running_sha256":         "", "config": config,
	}
	if strings.HasSuffix(mt.Accessor, identity.AnyCaseSuffix) {
		data[anyCaseField] = true
	}
	if n.Engines.Of(&mt) != nil {
		data["deprecation_status"] = "supported"
		data["options"] = orEmptyMap(mt.Tuning.Options)
	}
	showPlugin(n, &mt, data)
	return data
}

func orEmptyMap(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}

// mountClass holds the differences between the routes for auth methods and secrets engines.
type mountClass struct {
	prefix       string // common prefix of the mount paths
	notFoundText string // error format for a missing mount
	versionText  string // error format for a request with options.version
	types        func(*request.Engines) map[string]*request.EngineType
	pluginType   catalog.Type
}

var (
	authMounts = mountClass{
		"auth/", "No auth engine at %s", "auth method %q does not allow setting a version",
		func(e *request.Engines) map[string]*request.EngineType { return e.Methods }, catalog.Auth,
	}
	secretMounts = mountClass{
		"", "No secret engine mount at %s", "secrets engine %q does not allow setting a version",
		func(e *request.Engines) map[string]*request.EngineType { return e.Secrets }, catalog.Secret,
	}
)

// includes reports whether a mount is of the class.
func (c *mountClass) includes(mt *mount.Mount) bool { return mt.Auth() == (c.prefix == "auth/") }

func listAuth(rq *request.Context) (*wire.Response, error) {
	return wire.LegacySystem(showMounts(rq, &authMounts)), nil
}

// listMounts lists the secrets engines and the built-in mounts, which clients expect to find.
func listMounts(rq *request.Context) (*wire.Response, error) {
	data := showMounts(rq, &secretMounts)
	for _, mt := range rq.Scope().BuiltinMounts() {
		data[mt.Path] = showMount(rq.Scope(), mt)
	}
	return wire.LegacySystem(data), nil
}

// showMounts renders the mounts of a class, keyed by path.
func showMounts(rq *request.Context, c *mountClass) map[string]any {
	all := rq.Scope().Mounts()
	data := map[string]any{}
	for _, mt := range all {
		if c.includes(&mt) {
			data[strings.TrimPrefix(mt.Path, c.prefix)] = showMount(rq.Scope(), mt)
		}
	}
	return data
}

// mountPath returns the full path of the mount that the request names.
func mountPath(rq *request.Context, c *mountClass) string {
	return c.prefix + strings.Trim(rq.Fields.Text("path"), "/") + "/"
}

// findNamedMount looks up the mount that the request names. As in Vault, sys/mounts/auth/ also
// finds auth methods.
func findNamedMount(rq *request.Context, c *mountClass) (mt mount.Mount, ok bool) {
	path := mountPath(rq, c)
	for _, mt := range rq.Scope().BuiltinMounts() {
		if mt.Path == path {
			return mt, true
		}
	}
	rq.Scope().View(func(v fsm.ScopeView) { mt, ok = v.MountTable().Get(path) })
	return mt, ok
}

func (c *mountClass) readMount(rq *request.Context) (*wire.Response, error) {
	mt, ok := findNamedMount(rq, c)
	if !ok {
		return nil, apierror.BadRequest(c.notFoundText, strings.TrimPrefix(mountPath(rq, c), c.prefix))
	}
	return wire.LegacySystem(showMount(rq.Scope(), mt)), nil
}

// enableAuth mounts a login method.
func enableAuth(rq *request.Context) (*wire.Response, error) {
	switch kind := mountType(rq); {
	case kind == "token" && mountPath(rq, &authMounts) == request.TokenMount:
		return nil, apierror.BadRequest("path is already in use at token/")
	case kind == "token":
		return nil, apierror.BadRequest("token credential backend cannot be instantiated")
	}
	return enableMount(rq, &authMounts, "auth_")
}

// enableSecret mounts a secrets engine.
func enableSecret(rq *request.Context) (*wire.Response, error) {
	if strings.HasPrefix(mountPath(rq, &secretMounts), "auth/") {
		return nil, apierror.BadRequest("login methods are enabled at sys/auth, " +
			"and nothing else is mounted below auth/")
	}
	if strings.HasPrefix(mountPath(rq, &secretMounts), acl.ExternalPrefix) {
		rq.Warn("paths below %s describe resources outside Grove: policies for gateways also apply to this mount",
			acl.ExternalPrefix)
	}
	return enableMount(rq, &secretMounts, "")
}

// mountType returns the requested engine type.
func mountType(rq *request.Context) string {
	if kind := rq.Fields.Text("type"); kind != "plugin" {
		return kind
	}
	config, _ := rq.Fields["config"].(map[string]any)
	name, _ := config["plugin_name"].(string)
	return cmp.Or(name, rq.Fields.Text("plugin_name"))
}

// impliedType returns the type of the engine that would serve a new mount.
func impliedType(rq *request.Context) map[string]any {
	if isKV(&rq.Node.Engines, mountType(rq)) {
		return map[string]any{"type": request.KVType}
	}
	return map[string]any{"type": mountType(rq)}
}

// enableMount mounts an engine. The mount's accessor starts with accessor and the type.
func enableMount(rq *request.Context, c *mountClass, accessor string) (*wire.Response, error) {
	kind, options := mountType(rq), rq.Fields.Pairs("options")
	switch {
	case rq.Fields.Text("type") == "":
		return nil, apierror.BadRequest("backend type must be specified as a string")
	case kind == "":
		return nil, apierror.BadRequest("plugin_name must be provided for plugin backend")
	case rq.Fields.Boolean("local") && !rq.Node.SupportsVersion(1):
		return nil, apierror.BadRequest("local mounts are available once all servers run this release")
	case rq.Fields.Boolean(anyCaseField) && (c != &authMounts || !rq.Node.SupportsVersion(fsm.MigrationVersion)):
		return nil, apierror.BadRequest("%s is for login methods, once all servers run this release", anyCaseField)
	}
	external, err := c.selectPlugin(rq, kind)
	switch {
	case err != nil:
		return nil, err
	case external.Name != "":
		kind = mount.PluginType
	case c == &secretMounts && isKV(&rq.Node.Engines, kind):
		if options, err = kvOptions(rq, kind); err != nil {
			return nil, err
		}
		kind = request.KVType
	case options["version"] != "":
		return nil, apierror.BadRequest(c.versionText, kind)
	case !rq.Node.SupportsVersion(c.types(&rq.Node.Engines)[kind].MountType.ClusterVersion):
		return nil, apierror.BadRequest("the type %s is available once all servers run this release", kind)
	}
	m := tokencrypto.Random{Source: rq.Node.Rand}
	var suffix [4]byte
	m.Fill(suffix[:])
	mt := mount.Mount{
		Path: mountPath(rq, c), Type: kind, Accessor: newAccessor(rq, accessor, cmp.Or(external.Name, kind), suffix),
		UUID: m.UUID(), Description: rq.Fields.Text("description"), TokenType: "default-service",
		Local: mount.Local(rq.Fields.Boolean("local")),
		Tuning: mount.Tuning{
			Options: options, SealWrap: rq.Fields.Boolean("seal_wrap"),
			ExternalEntropy: rq.Fields.Boolean("external_entropy_access"), Plugin: external,
		},
	}
	if m.Err != nil {
		return nil, m.Err
	}
	if !rq.InRoot() && !rq.Node.Engines.WorksInNamespaces(&mt) {
		return nil, rq.RequireRoot("the type " + kind)
	}
	mt.Tuning.Lockout = defaultLockout(rq, &mt)
	mt.Tuning.Lockout = rq.Node.Engines.LockoutOf(&mt)
	if err := configureMount(rq, &mt); err != nil {
		return nil, err
	}
	_, err = rq.Propose(enableCommand(rq, &mt))
	if err == nil && mt.Type == request.KVType {
		adviseOfMissedSecrets(rq, mt.Path)
	} else if err == nil {
		enginecall.AwaitPlugin(rq, &mt)
	}
	return nil, err
}

// newAccessor returns the accessor of a new mount. Accessors never change, so they also record the
// type generic and the treatment of aliases.
func newAccessor(rq *request.Context, prefix, kind string, random [4]byte) string {
	if mountType(rq) == genericType {
		kind = genericType
	}
	accessor := prefix + kind + "_" + hex.EncodeToString(random[:])
	if rq.Fields.Boolean(anyCaseField) {
		accessor += identity.AnyCaseSuffix
	}
	return accessor
}

// configureMount applies the field "config" to a new mount.
func configureMount(rq *request.Context, mt *mount.Mount) error {
	config, _ := rq.Fields["config"].(map[string]any)
	tuned, ignored, _, err := field.Decode(configFields, config, nil)
	if err != nil {
		return err
	}
	if err := checkUnknownKeys(rq, "config", configFields, config, ignored); err != nil {
		return err
	}
	if err := field.CheckNearMisses(configFields, rq.Input.Data, rq.IgnoredFields); err != nil {
		return apierror.BadRequest("%v inside config", err)
	}
	if err := checkVersion(mt, requestedVersion(rq)); err != nil {
		return err
	}
	if err := tune(rq, mt, tuned); err != nil {
		return err
	}
	engine.Set(tuned, "force_no_cache", &mt.Tuning.ForceNoCache)
	switch limit := rq.Node.MaxTTL; {
	case mt.MaxTTL != 0 && mt.DefaultTTL > mt.MaxTTL:
		return apierror.BadRequest("given default lease TTL greater than given max lease TTL")
	case mt.MaxTTL == 0 && mt.DefaultTTL > limit:
		return apierror.BadRequest("given default lease TTL greater than system max lease TTL of %d",
			wire.Seconds(limit))
	}
	return nil
}

// disableAuth unmounts an auth method, which deletes its data and revokes its tokens.
func disableAuth(rq *request.Context) (*wire.Response, error) {
	path := mountPath(rq, &authMounts)
	method, plugins := descendants.OfMethod(rq, path), rq.Scope().PluginMountAt(path)
	err := rq.Commit(&fsm.DisableMount{Caller: rq.CommandCaller(), Path: path})
	if err == nil {
		revocation.AdviseOfMethodSurvivors(rq, method)
		rq.Outbound().AwaitDrain(plugins)
	}
	return nil, err
}

// disableSecret unmounts a secrets engine. Its leases end before the response; their external
// resources are revoked in the background.
func disableSecret(rq *request.Context) (*wire.Response, error) {
	path := mountPath(rq, &secretMounts)
	if strings.HasPrefix(path, "auth/") {
		return nil, apierror.BadRequest("login methods are disabled at sys/auth")
	}
	for _, p := range mount.Reserved {
		if strings.HasPrefix(path, p) {
			return nil, apierror.BadRequest("cannot unmount %q", path)
		}
	}
	authority.AdviseOfDisabling(rq, path)
	plugins := rq.Scope().PluginMountAt(path)
	r, err := rq.Propose(&fsm.DisableMount{Caller: rq.CommandCaller(), Path: path, Retention: rq.Undo().Retention()})
	if err == nil {
		rq.Outbound().AwaitDrain(plugins)
		retryFailedBelow(rq, strings.TrimSuffix(path, "/"), &r)
	}
	return nil, err
}

// checkUnknownKeys advises of the keys of a nested object that fields lacks, and refuses their near misses.
func checkUnknownKeys(rq *request.Context, object string, fields engine.Fields, sent map[string]any, keys []string) error {
	adviseOfUnknownKeys(rq, object, keys)
	return field.CheckNearMisses(fields, sent, keys)
}

func adviseOfUnknownKeys(rq *request.Context, object string, keys []string) {
	if len(keys) > 0 {
		rq.Advise("unknown keys in %s are ignored: %s", object, request.QuoteNames(keys))
	}
}
