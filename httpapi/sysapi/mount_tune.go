package sysapi

import (
	"cmp"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/internal/enginecall"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// showTuning adds the optional settings of a mount to data.
func showTuning(mt *mount.Mount, data map[string]any) {
	t := &mt.Tuning
	if mt.Auth() {
		data["token_type"] = mt.TokenType
	}
	if mt.Visibility != "" {
		data["listing_visibility"] = mt.Visibility
	}
	for name, keys := range map[string][]string{
		"audit_non_hmac_request_keys": t.AuditRequestKeys, "audit_non_hmac_response_keys": t.AuditResponseKeys,
		"passthrough_request_headers": t.PassthroughHeaders, "allowed_response_headers": t.AllowedHeaders,
		"delegated_auth_accessors": t.DelegatedAccessors, "allowed_managed_keys": t.ManagedKeys,
	} {
		if len(keys) > 0 {
			data[name] = keys
		}
	}
	if t.IdentityTokenKey != "" {
		data["identity_token_key"] = t.IdentityTokenKey
	}
	if t.TrimTrailingSlashes {
		data["trim_request_trailing_slashes"] = true
	}
}

// shownLockout returns the lockout that reads of a mount show. Plugins always show theirs, because its default
// depends on the age of the mount.
func shownLockout(e *request.Engines, mt *mount.Mount) (l mount.Lockout, shown bool) {
	if mt.Type == mount.PluginType && mt.Auth() {
		return e.LockoutOf(mt), true
	}
	return mt.Tuning.Lockout, mt.Tuning.Lockout != (mount.Lockout{})
}

func showLockout(l mount.Lockout) map[string]any {
	l = l.Resolved()
	return map[string]any{
		"user_lockout_counter_reset_duration": wire.Seconds(l.Reset), "user_lockout_disable": l.Disabled,
		"user_lockout_duration":  wire.Seconds(l.Duration),
		"user_lockout_threshold": l.Threshold,
	}
}

func (c *mountClass) showTune(rq *request.Context) (*wire.Response, error) {
	mt, ok := findNamedMount(rq, c)
	if !ok {
		return nil, apierror.BadRequest("cannot fetch sysview for path %q", mountPath(rq, c))
	}
	// The default is shown without its cap, so that tuning one TTL does not appear to change the other.
	defaultTTL := cmp.Or(mt.DefaultTTL, rq.Node.DefaultTTL)
	_, maxTTL := rq.Scope().TTLsOf(&mt)
	data := map[string]any{
		"default_lease_ttl": wire.Seconds(defaultTTL), "max_lease_ttl": wire.Seconds(maxTTL),
		"description":    mt.Description,
		"force_no_cache": mt.Tuning.ForceNoCache,
	}
	if len(mt.Tuning.Options) > 0 {
		data["options"] = mt.Tuning.Options
	}
	if version := mt.Tuning.Plugin.Version; version != "" {
		data["plugin_version"] = version
	}
	showTuning(&mt, data)
	if l, shown := shownLockout(&rq.Node.Engines, &mt); shown {
		maps.Copy(data, showLockout(l))
	}
	return wire.LegacySystem(data), nil
}

// tuneMount changes the settings of a mount.
func (c *mountClass) tuneMount(rq *request.Context) (*wire.Response, error) {
	path := mountPath(rq, c)
	config, _ := rq.Input.Data["config"].(map[string]any) // where a new mount has these fields
	if err := field.CheckNearMisses(tuneFields, config, slices.Sorted(maps.Keys(config))); err != nil {
		return nil, apierror.BadRequest("%v outside of config", err)
	}
	mt, ok := findNamedMount(rq, c)
	switch {
	case slices.Contains(mount.Reserved, path):
		return nil, tuneBuiltinMount(rq, mt)
	case !ok:
		return nil, apierror.BadRequest("tune of path %q failed: no mount entry found", path)
	}
	if err := tuneVersion(rq, &mt); err != nil {
		return nil, err
	}
	mt.Tuning.Lockout = rq.Node.Engines.LockoutOf(&mt)
	wasVersioned := request.IsVersionedKV(&mt)
	if err := tune(rq, &mt, rq.Fields); err != nil {
		return nil, err
	}
	if err := checkKVUpgrade(rq, wasVersioned, &mt); err != nil {
		return nil, err
	}
	if mt.MaxTTL != 0 && mt.DefaultTTL > mt.MaxTTL {
		return nil, apierror.BadRequest("backend max lease TTL of %d would be less than backend "+
			"default lease TTL of %d", wire.Seconds(mt.MaxTTL), wire.Seconds(mt.DefaultTTL))
	}
	_, err := rq.Propose(&fsm.TuneMount{Caller: rq.CommandCaller(), Mount: mt})
	if err == nil && request.IsVersionedKV(&mt) && !wasVersioned {
		adviseOfMissedSecrets(rq, mt.Path)
	} else if err == nil {
		enginecall.AwaitPlugin(rq, &mt)
	}
	return nil, err
}

// tuneBuiltinMount changes the keys that audit devices record in clear. It needs sudo, also for audit
// devices, because a rule for sys/mounts/* is meant for secrets engines.
func tuneBuiltinMount(rq *request.Context, mt mount.Mount) error {
	if !rq.Auth.Decision.Sudo || !rq.Scope().HasSudo(&rq.Caller, "sys/audit/") {
		return apierror.New(http.StatusForbidden,
			apierror.Multi("permission denied: tuning "+mt.Path+" needs sudo, also on sys/audit/*"))
	}
	return rq.TuneBuiltinMount(mt, func(tuned *mount.Mount) error {
		if err := tune(rq, tuned, rq.Fields); err != nil {
			return err
		}
		// Clients send the other fields with empty values, so the result is compared.
		mt.Tuning.AuditRequestKeys = tuned.Tuning.AuditRequestKeys
		mt.Tuning.AuditResponseKeys = tuned.Tuning.AuditResponseKeys
		if !reflect.DeepEqual(showMount(rq.Scope(), mt), showMount(rq.Scope(), *tuned)) || len(tuned.Tuning.Options) > 0 {
			return apierror.BadRequest("cannot tune %q: a built-in mount takes only "+
				"audit_non_hmac_request_keys and audit_non_hmac_response_keys", mt.Path)
		}
		return nil
	})
}

// tune applies the fields that were sent to mt.
func tune(rq *request.Context, mt *mount.Mount, v engine.Values) error {
	if err := tuneTTL("default", v.Text("default_lease_ttl"), &mt.DefaultTTL); err != nil {
		return err
	}
	if err := tuneTTL("max", v.Text("max_lease_ttl"), &mt.MaxTTL); err != nil {
		return err
	}
	engine.Set(v, "description", &mt.Description)
	if s := v.Text("listing_visibility"); v.Has("listing_visibility") {
		if s != "" && s != "unauth" && s != "hidden" {
			return apierror.BadRequest("invalid listing_visibility %s: \"\", unauth and hidden are allowed", s)
		}
		mt.Visibility = s
	}
	if v.Has("token_type") {
		if err := tuneType(mt, v.Text("token_type")); err != nil {
			return err
		}
	}
	if rq.Node.SupportsVersion(fsm.MigrationVersion) {
		engine.Set(v, "allowed_managed_keys", &mt.Tuning.ManagedKeys)
	} else if len(v.Strings("allowed_managed_keys")) > 0 {
		rq.Advise("allowed_managed_keys is not stored until all servers run this release")
	}
	if err := tuneListedType(rq, mt, v.Text(listedTypeField)); err != nil {
		return err
	}
	return tuneOtherFields(rq, mt, v)
}

// tuneTTL sets a TTL. "system" restores the system default. "" changes nothing, because clients
// send it when they tune other settings.
func tuneTTL(name, s string, to *time.Duration) error {
	switch s {
	case "":
		return nil
	case "system":
		*to = 0
		return nil
	}
	d, err := field.ToSeconds(s)
	if err != nil {
		return apierror.BadRequest("unable to parse %s TTL of %s: %v", name, s, err)
	}
	*to = d
	return nil
}

func tuneType(mt *mount.Mount, kind string) error {
	switch kind = cmp.Or(kind, "default-service"); {
	case !mt.Auth():
		return apierror.BadRequest("'token_type' can only be modified on auth mounts")
	case mt.Path == request.TokenMount:
		return apierror.BadRequest("'token_type' cannot be set for 'token' or 'ns_token' auth mounts")
	case !slices.Contains(request.TokenTypes, kind):
		return apierror.BadRequest("invalid value for 'token_type': %q: service, batch, "+
			"default-service and default-batch are allowed", kind)
	}
	mt.TokenType = kind
	return nil
}

// tuneOptions merges the sent options into t. An empty value deletes an option.
func tuneOptions(t *mount.Tuning, sent map[string]string) {
	if len(sent) == 0 {
		return
	}
	options := map[string]string{}
	maps.Copy(options, t.Options)
	maps.Copy(options, sent)
	maps.DeleteFunc(options, func(_, v string) bool { return v == "" })
	t.Options = options
}

func tuneOtherFields(rq *request.Context, mt *mount.Mount, v engine.Values) error {
	t := &mt.Tuning
	engine.Set(v, "audit_non_hmac_request_keys", &t.AuditRequestKeys)
	engine.Set(v, "audit_non_hmac_response_keys", &t.AuditResponseKeys)
	engine.Set(v, "passthrough_request_headers", &t.PassthroughHeaders)
	engine.Set(v, "allowed_response_headers", &t.AllowedHeaders)
	engine.Set(v, "delegated_auth_accessors", &t.DelegatedAccessors)
	tuneOptions(t, v.Pairs("options"))
	engine.Set(v, "identity_token_key", &t.IdentityTokenKey)
	engine.Set(v, "trim_request_trailing_slashes", &t.TrimTrailingSlashes)
	config, _ := v["user_lockout_config"].(map[string]any)
	switch {
	case len(config) == 0:
		return nil
	case !mt.Auth() || mt.Path == request.TokenMount:
		return apierror.BadRequest("tuning of user lockout configuration for auth type %q not allowed", mt.Type)
	}
	return tuneLockout(rq, &t.Lockout, config)
}

func tuneLockout(rq *request.Context, l *mount.Lockout, config map[string]any) error {
	const documentedReset = "lockout_counter_reset" // the name in OpenBao's manual
	fields := lockoutGroup.Kinds().With(engine.Fields{documentedReset: engine.Seconds})
	v, ignored, _, err := field.Decode(fields, config, nil)
	if err != nil {
		return err
	}
	if err := checkUnknownKeys(rq, "user_lockout_config", fields, config, ignored); err != nil {
		return err
	}
	if l.ByDefault && len(v) > 0 {
		*l = mount.Lockout{}
	}
	if v.Has("lockout_threshold") {
		n := v.Integer("lockout_threshold")
		if n < 0 || n > request.MaxNumUses {
			return apierror.BadRequest("lockout_threshold must be between 0 (the default, %d) and %d",
				mount.DefaultLockoutThreshold, request.MaxNumUses)
		}
		l.Threshold = uint32(n)
	}
	engine.Set(v, "lockout_duration", &l.Duration)
	engine.Set(v, documentedReset, &l.Reset)
	engine.Set(v, "lockout_counter_reset_duration", &l.Reset)
	engine.Set(v, "lockout_disable", &l.Disabled)
	return nil
}
