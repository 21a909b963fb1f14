package migrate

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/catalog"
)

// pluginMount is a mount of the old server that a plugin of Grove's catalog will serve.
type pluginMount struct {
	pluginLayout
	version string // "" lets Grove choose
}

// readCatalog learns Grove's plugins. Earlier releases have none.
func (m *migration) readCatalog() error {
	data, err := m.readOptional(m.cluster, "sys/plugins/catalog")
	m.catalog = data.objects("detailed")
	return err
}

// catalogVersions returns the registered versions of a plugin in Grove, and whether it is built in.
func (m *migration) catalogVersions(typ catalog.Type, name string) (versions []string, builtin bool) {
	for _, entry := range m.catalog {
		switch p := object(entry); {
		case p.text("type") != string(typ) || p.text("name") != name:
		case p.flag("builtin"):
			builtin = true
		default:
			versions = append(versions, p.text("version"))
		}
	}
	return versions, builtin
}

func (mt mount) pluginType() catalog.Type {
	if strings.HasPrefix(mt.path, "auth/") {
		return catalog.Auth
	}
	return catalog.Secret
}

// choosePlugin reports whether a mount comes along as that of a plugin, and records it. A type that Grove has
// built in does so only if the old server runs a plugin for it too.
func (m *migration) choosePlugin(old mount) bool {
	versions, builtin := m.catalogVersions(old.pluginType(), old.kind)
	if len(versions) == 0 || builtin && old.text("running_sha256") == "" {
		return false
	}
	layouts := secretsPluginLayouts
	if old.pluginType() == catalog.Auth {
		layouts = loginPluginLayouts
	}
	layout, known := layouts[old.kind]
	if !known {
		layout = conventionalLayout
	}
	p, running := pluginMount{pluginLayout: layout}, old.text("running_plugin_version")
	if slices.Contains(versions, running) {
		p.version = running
	} else if builtin && !slices.Contains(versions, "") {
		p.version = slices.MaxFunc(versions, catalog.CompareVersions)
	}
	if wanted := old.text("plugin_version"); wanted != "" && wanted != p.version && !catalog.IsBuiltinVersion(wanted) {
		m.add(m.advice, old.path, "Grove's catalog lacks the version "+wanted+" of the plugin, so another one serves the mount.")
	}
	m.plugins[old.path] = p
	return true
}

// chooseSecretsPlugin is choosePlugin for a secrets engine.
func (m *migration) chooseSecretsPlugin(old mount) bool {
	return old.kvVersion() == "" && old.kind != "database" && m.choosePlugin(old)
}

// noteUnregistered names a mount whose type Grove lacks. fallback is the advice if no plugin is known for it.
func (m *migration) noteUnregistered(old mount, fallback string) {
	text := fallback
	if plugin.Source(old.pluginType(), old.kind) != "" || old.text("running_sha256") != "" {
		text = registrationAdvice(old.pluginType(), old.kind) + ". Then run grove migrate again."
	}
	m.note(old.path+" ("+old.kind+")", text)
}

// registrationAdvice returns the advice in one line, as the report needs it. A block stays valid that way.
func registrationAdvice(typ catalog.Type, name string) string {
	return strings.Join(strings.Fields(plugin.RegistrationAdvice(typ, name)), " ")
}

// pluginAt returns the plugin that serves a path.
func (m *migration) pluginAt(path string) (p pluginMount, found bool) {
	for mountPath, p := range m.plugins { // order: no mount lies below another
		if strings.HasPrefix(path, mountPath) {
			return p, true
		}
	}
	return p, false
}

// rehearsePluginMount is rehearseMount with a built-in type, because the server for rehearsals runs no plugins.
func (m *migration) rehearsePluginMount(route, path string, s object) (object, error) {
	standIn := maps.Clone(s)
	if standIn["type"] = "transit"; strings.HasPrefix(path, "auth/") {
		standIn["type"] = "userpass"
	}
	want, err := m.rehearseMount(route, path, standIn)
	if err == nil {
		maps.Copy(want, s.pick("type", "plugin_version"))
	}
	return want, err
}

// copyPluginContent copies the settings and roles of a mount in m.plugins, and names what stays behind.
func (m *migration) copyPluginContent(mountPath string) error {
	p, kind := m.plugins[mountPath], EngineEntries
	if strings.HasPrefix(mountPath, "auth/") {
		kind = LoginEntries
	}
	if p.guessed {
		m.note(mountPath, "Grove does not know the paths of this plugin, and copies only what config, role/ and roles/ "+
			"reveal. Write their passwords and keys again, and look for other data with path-help.")
	}
	for _, place := range slices.Sorted(maps.Keys(p.secrets)) {
		if err := m.compareSecretConfig(mountPath+place, p.secrets[place]); err != nil {
			return err
		}
	}
	for _, place := range p.settings {
		if err := m.copyPluginSetting(kind, mountPath+place, p.guessed); err != nil {
			return err
		}
	}
	for _, folder := range p.folders {
		paths, err := m.listBoth(mountPath + folder)
		if err := m.ignoreRefusal(mountPath+folder, err); err != nil {
			return err
		}
		if err != nil && !p.guessed && !hasStatus(err, http.StatusForbidden) {
			m.differ(NotCopied, mountPath+folder, err.Error())
		}
		m.copyEach(kind, paths, func(path string) (outcome, error) {
			old, present, err := m.readListed(path)
			if err != nil {
				return 0, err
			}
			return m.copyPluginObject(path, old, present)
		})
	}
	for folder, advice := range p.manual {
		paths, err := m.listOptional(mountPath + folder)
		if err != nil {
			return err
		}
		for _, path := range paths {
			m.note(path, advice)
		}
	}
	return nil
}

// compareSecretConfig names a configuration that is useless without its secret, and compares it once the operator
// has written it. Some plugins cannot read theirs at all.
func (m *migration) compareSecretConfig(path, secret string) error {
	old, err := m.read(m.Old, path, nil)
	if old == nil && !isRefusal(err) {
		return err
	}
	m.note(path, "The old server does not reveal "+secret+". Write this configuration in Grove; no run changes it. "+
		"Rotate its credentials only after the change-over, or the old server loses its access.")
	present, err := m.readOptional(m.New, path)
	m.checkUntouched(path, old, present)
	return err
}

// copyPluginSetting copies a single object. An unknown one may have a secret that an operator has added in Grove, so
// no run replaces it.
func (m *migration) copyPluginSetting(kind Kind, path string, unknown bool) error {
	old, present, err := m.readBoth(path)
	if old == nil || err != nil {
		return m.ignoreRefusal(path, err)
	}
	m.notePart(path, present != nil)
	m.copyEach(kind, []string{path}, func(string) (outcome, error) {
		if unknown && present != nil {
			m.checkUntouched(path, old, present)
			return unchanged, nil
		}
		o, err := m.copyPluginObject(path, old, present)
		if unknown && hasStatus(err, http.StatusBadRequest) {
			err = &objectError{kind: NotCopied, text: "The plugin may need a secret that it does not reveal, " +
				"so write this configuration yourself. " + err.Error()}
		}
		return o, err
	})
	return nil
}

// copyPluginObject writes an object without a rehearsal. The pass that verifies then sees the fields that Grove's
// plugin has dropped.
func (m *migration) copyPluginObject(path string, old, present object) (outcome, error) {
	want := writableFields(old)
	if present != nil {
		for _, key := range unknownFields(want, present.has) {
			if restrictingName.MatchString(key) {
				m.differ(Restriction, path, "Grove's version of the plugin does not show "+key+", so these objects may "+
					"allow more. Register the version of the old server, or delete them in Grove.")
			} else {
				m.differ(UnknownField, path, "Grove's version of the plugin does not show the field "+key+".")
			}
		}
	}
	switch {
	case strings.HasPrefix(path, "auth/"): // only here are the policies Grove's
		return m.copySettings(path, old, present, nil)
	case present == nil && m.withholdsNewObjects():
		return 0, m.refuseNewIssuer()
	}
	return m.copyCompared(compare(path, m.withholdEngineChanges(path, want, present), present), path, want.asWrite(present))
}

// encode converts the fields of a write that the plugin takes as texts.
func (p pluginLayout) encode(body object) object {
	body = maps.Clone(body)
	for key, value := range body.pick(p.encoded...) {
		text, _ := json.Marshal(value) // it was decoded from JSON
		body[key] = string(text)
	}
	return body
}

// noteConnections says which plugins the connections of a database mount need.
func (m *migration) noteConnections(mountPath string) error {
	paths, err := m.listOptional(mountPath + "config/")
	for _, path := range paths {
		config, err := m.readOptional(m.Old, path)
		if err != nil {
			return err
		}
		name := config.text("plugin_name")
		switch versions, builtin := m.catalogVersions(catalog.Database, name); {
		case name == "" || builtin || len(m.catalog) == 0:
		case len(versions) > 0:
			m.note(path, fmt.Sprintf("Grove's catalog has %s. Write these connections with their passwords.", name))
		default:
			m.note(path+" ("+name+")", registrationAdvice(catalog.Database, name)+
				". Then write these connections with their passwords.")
		}
	}
	return err
}
