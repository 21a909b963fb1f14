package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/catalog"
)

// mount is a login method or a secrets engine.
type mount struct {
	path string // as in requests, such as auth/ldap/
	kind string
	object
}

// The fields of a mount, including those of its configuration; see mount.settings.
var (
	// mountFlags are fixed when a mount is enabled, as is force_no_cache.
	mountFlags = []string{"type", "local", "seal_wrap", "external_entropy_access", anyCaseField}
	// mountTuning can be changed later, as can the description, the options and the lockout.
	mountTuning = []string{
		"default_lease_ttl", "max_lease_ttl", "listing_visibility", "token_type", "audit_non_hmac_request_keys",
		"audit_non_hmac_response_keys", "passthrough_request_headers", "allowed_response_headers",
		"delegated_auth_accessors",
		"allowed_managed_keys", "identity_token_key", "trim_request_trailing_slashes",
	}
	// lockoutFields lack the prefix user_ in a write.
	lockoutFields = []string{
		"user_lockout_threshold", "user_lockout_duration", "user_lockout_counter_reset_duration",
		"user_lockout_disable",
	}
	// mountDescription describes one server's instance of a mount.
	mountDescription = []string{"accessor", "uuid", "running_plugin_version", "running_sha256", "deprecation_status"}
)

const (
	anyCaseField = "case_insensitive_aliases"
	tokenMount   = "auth/token/"
)

// caseSensitiveMethods are the login methods whose users choose among spellings that Vault takes for
// one name, and Grove by default for several.
var caseSensitiveMethods = []string{"jwt", "oidc", "cert"}

// readMounts returns a table of mounts, sys/auth or sys/mounts, by the paths that requests use.
func (m *migration) readMounts(table string) (old, present map[string]mount, err error) {
	oldTable, presentTable, err := m.readBoth(table)
	if err != nil {
		return nil, nil, fmt.Errorf("reading %s: %w", table, err)
	}
	prefix := ""
	if table == "sys/auth" {
		prefix = "auth/"
	}
	byPath := func(entries object) map[string]mount {
		mounts := map[string]mount{}
		for path := range entries {
			kind := strings.TrimPrefix(entries.object(path).text("type"), "ns_") // the built-in mounts of a namespace
			mounts[prefix+path] = mount{prefix + path, kind, entries.object(path)}
		}
		return mounts
	}
	return byPath(oldTable), byPath(presentTable), nil
}

// settings returns the fields of a mount and of its configuration in one object.
func (mt mount) settings() object {
	s := object{}
	maps.Copy(s, mt.object)
	maps.Copy(s, mt.object.object("config"))
	for key, v := range s.object("user_lockout_config") {
		if !isUnset(v) || key == "user_lockout_disable" { // 0 stands for the default, which Grove shows as a number
			s[key] = v
		}
	}
	if s["type"] = mt.kind; s["token_type"] == "default" { // of the token store of a namespace
		s["token_type"] = "default-service"
	}
	return s.without(mountDescription...).without("config", "user_lockout_config")
}

// tuneBody returns the write that gives a mount those of the settings s that can change. present
// holds its present settings, and may be nil.
func tuneBody(path string, s, present object) object {
	body, lockout := s.pick(mountTuning...).asWrite(present), map[string]any{}
	for _, key := range []string{"default_lease_ttl", "max_lease_ttl"} {
		if v, ok := body[key]; ok && isUnset(v) {
			body[key] = "system"
		}
	}
	if path == tokenMount || !strings.HasPrefix(path, "auth/") {
		delete(body, "token_type")
	}
	for key, v := range s.pick(lockoutFields...).asWrite(present) {
		if !isUnset(v) || !isUnset(present[key]) {
			lockout[strings.TrimPrefix(key, "user_")] = v
		}
	}
	options := map[string]any{}
	for key := range present.object("options") {
		options[key] = "" // removes the option
	}
	maps.Copy(options, s.object("options"))
	body["description"], body["options"], body["user_lockout_config"] = s.text("description"), options, lockout
	return body
}

// enableBody returns the write that enables a mount with the settings s.
func enableBody(path string, s object) object {
	config, body := tuneBody(path, s, nil), s.pick(mountFlags...)
	maps.Copy(body, config.pick("description", "options"))
	config["force_no_cache"] = s.flag("force_no_cache")
	body["config"] = config.without("description", "options")
	return body
}

// rehearseMount returns the settings that Grove shows for a new mount with the settings s.
func (m *migration) rehearseMount(route, path string, s object) (object, error) {
	target, body := route, enableBody(path, s)
	if path == tokenMount {
		target, body = route+"/tune", tuneBody(path, s, nil)
	}
	if err := m.post(m.stage, path, target, body); err != nil {
		return nil, err
	}
	shown, err := m.read(m.stage, route, nil)
	return mount{path, shown.text("type"), shown}.settings(), err
}

// copyMount creates a mount at its route in a table, or tunes the present one.
func (m *migration) copyMount(route string, old, present mount) (outcome, error) {
	route, s := strings.TrimSuffix(route, "/"), old.settings()
	plugin, isPlugin := m.plugins[old.path]
	if !m.oldIsGrove && old.pluginType() == catalog.Auth && (isPlugin || slices.Contains(caseSensitiveMethods, old.kind)) {
		s[anyCaseField] = true
	}
	if old.path == tokenMount && m.isRepeated { // as in assumeDefaults
		defaults, err := m.read(m.stage, route, nil)
		if err != nil {
			return 0, err
		}
		m.assume(old.path, mount{old.path, old.kind, defaults}.settings())
	}
	rehearse := m.rehearseMount
	if isPlugin {
		rehearse = m.rehearsePluginMount
	}
	want, err := rehearse(route, old.path, s)
	if err != nil {
		return 0, err
	}
	m.checkFields(old.path, s, slices.Collect(maps.Keys(want)))
	m.checkValues(old.path, s, want)
	if present.object == nil {
		body := enableBody(old.path, s)
		if plugin.version != "" {
			body["plugin_version"] = plugin.version
		}
		return created, m.writeCopy(compare(old.path, want, nil), route, body)
	}
	have := present.settings()
	m.checkMountFlags(old.path, want, have)
	tunable := slices.Concat(mountTuning, []string{"description", "options", "type"})
	if s.has("user_lockout_disable") { // otherwise the configuration of each server decides
		tunable = append(tunable, lockoutFields...)
	}
	if want = want.only(tunable...); strings.HasPrefix(old.path, "auth/") {
		m.withholdChanges(old.path, want, have, tunable...)
	}
	body := tuneBody(old.path, want, have)
	if want["type"] != have["type"] { // kv and generic; the callers refuse other pairs
		body["listed_type"] = want["type"]
	}
	return m.copyCompared(compare(old.path, want, have.only(tunable...)), route+"/tune", body)
}

// checkMountFlags reports the differences that no write can mend.
func (m *migration) checkMountFlags(path string, want, have object) {
	const remedy = " Move Grove's mount away, and run the command again with -overwrite."
	fixed := append([]string{"force_no_cache"}, mountFlags...)
	for _, key := range want.only(fixed...).without("type").differences(have.only(fixed...)) {
		if key == anyCaseField {
			m.differ(AliasCase, path, "Only one of the servers takes names that differ in case for one user, "+
				"so a disabled user may log in with another spelling."+remedy)
		} else {
			m.differ(MountFlag, path,
				fmt.Sprintf("%s is %v at the old server, and %v in Grove, "+
					"so Terraform would replace the mount and erase it.%s", key, want[key], have[key], remedy))
		}
	}
}

// copyLoginMethods also finds the new accessors, which policies and aliases need.
func (m *migration) copyLoginMethods() error {
	old, present, err := m.readMounts("sys/auth")
	if err != nil {
		return err
	}
	m.oldVersion = old[tokenMount].text("running_plugin_version")
	m.oldIsGrove = strings.HasSuffix(m.oldVersion, "+builtin.grove")
	m.oldIsOpenBao = strings.HasSuffix(m.oldVersion, "+builtin.bao")
	for _, mt := range old {
		m.references.accessors = append(m.references.accessors, mt.text("accessor"))
	}
	m.source = cmp.Or(old[tokenMount].text("accessor"), "unknown")
	if err := m.readInventory(); err != nil {
		return err
	}
	var paths []string
	for _, path := range slices.Sorted(maps.Keys(old)) {
		if _, ok := loginLayouts[old[path].kind]; m.choosePlugin(old[path]) || ok {
			paths = append(paths, path)
		} else {
			m.noteUnregistered(old[path],
				"Grove lacks this type of login method. Move its clients to another one, such as JWT or AppRole.")
		}
	}
	m.noteNames(paths, slices.Collect(maps.Keys(present)))
	m.copyEach(LoginMethods, paths, func(path string) (outcome, error) {
		if p, exists := present[path]; exists && p.kind != old[path].kind {
			return 0, conflict("Grove has a login method of another type at this path: move it away")
		}
		return m.copyMount("sys/"+path, old[path], present[path])
	})
	if _, present, err = m.readMounts("sys/auth"); err != nil {
		return err
	}
	for _, path := range paths {
		if m.staysDeleted(path) {
			if err := m.checkDeletedContent(old[path]); err != nil {
				return err
			}
		}
		if p, exists := present[path]; p.kind == old[path].kind || m.DryRun && !exists && !m.hasFailed(path) {
			m.methods, m.accessors[old[path].text("accessor")] = append(m.methods, old[path]), p.text("accessor")
		}
	}
	return nil
}
