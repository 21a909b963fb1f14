package migrate

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/kv"
)

// kvSettings are the settings of a mount or a secret in KV version 2.
var kvSettings = []string{"max_versions", "cas_required", "delete_version_after", "metadata_cas_required"}

var builtInEngines = []string{"system", "identity", "cubbyhole"}

// kvVersion returns "1" or "2" for a KV mount, and "" for any other.
func (mt mount) kvVersion() string {
	if mt.kind != "kv" && mt.kind != "generic" {
		return ""
	}
	return cmp.Or(mt.object.object("options").text("version"), "1")
}

// secretFolder returns the folder that lists the secrets of a KV mount.
func (mt mount) secretFolder() string {
	if mt.kvVersion() == "2" {
		return mt.path + "metadata/"
	}
	return mt.path
}

func (m *migration) copyKV() error {
	old, present, err := m.readMounts("sys/mounts")
	if err != nil {
		return err
	}
	builtIn := maps.Clone(present)
	isPlugin := map[string]bool{}
	for path, mt := range old {
		isPlugin[path] = m.chooseSecretsPlugin(mt)
	}
	uncopied := func(path string) bool {
		return old[path].object != nil && old[path].kvVersion() == "" && engineContents[old[path].kind] == nil && !isPlugin[path]
	}
	maps.DeleteFunc(present, func(_ string, mt mount) bool { return slices.Contains(builtInEngines, mt.kind) })
	oldPaths := slices.DeleteFunc(slices.Collect(maps.Keys(old)), uncopied)
	m.noteNames(oldPaths, slices.DeleteFunc(slices.Collect(maps.Keys(present)), uncopied))
	for _, path := range slices.Sorted(maps.Keys(old)) {
		switch mt := old[path]; {
		case mt.kvVersion() != "":
			if err := m.copyKVMount(mt, present[path]); err != nil {
				return err
			}
		case engineContents[mt.kind] != nil || isPlugin[path]:
			if err := m.copyEngine(mt, present[path]); err != nil {
				return err
			}
		case mt.kind == "database":
			m.note(path, "The old server does not reveal database passwords. Configure the engine in Grove; "+
				"the old leases stay with the old server.")
			if err := m.noteConnections(path); err != nil {
				return err
			}
		case slices.Contains(builtInEngines, mt.kind):
			audit := mt.settings().pick("audit_non_hmac_request_keys", "audit_non_hmac_response_keys")
			m.checkValues(path, audit, builtIn[path].settings().only(slices.Collect(maps.Keys(audit))...))
		default:
			m.noteUnregistered(mt,
				"Grove lacks this type of secrets engine. Keep the old server for it, or replace it.")
		}
	}
	return nil
}

func (m *migration) copyKVMount(old, present mount) error {
	if m.staysDeleted(old.path) {
		m.record(KVMounts, old.path, unchanged, errDeletedInGrove)
		return m.checkDeletedContent(old)
	}
	if present.object != nil && present.kvVersion() != old.kvVersion() {
		m.record(KVMounts, old.path, 0,
			conflict("Grove has a mount of another type or KV version at this path: move it away"))
		return nil
	}
	o, err := m.copyMount("sys/mounts/"+old.path, old, present)
	exists := err == nil || present.object != nil // secrets do not depend on the settings of their mount
	if err == nil && old.kvVersion() == "2" {
		var config outcome
		config, err = m.copyKVConfig(old.path, o == created)
		o = max(o, config)
	}
	if m.record(KVMounts, old.path, o, err); !exists {
		return nil
	}
	folder, copyOne := old.secretFolder(), m.copyUnversioned
	if old.kvVersion() == "2" {
		copyOne = func(path string) (outcome, error) {
			return (&secret{migration: m, mount: old.path, name: strings.TrimPrefix(path, folder)}).copy()
		}
	}
	paths, err := m.listBoth(folder)
	m.copyEach(Secrets, paths, copyOne)
	return err
}

func (m *migration) copyKVConfig(mountPath string, isNew bool) (outcome, error) {
	old, present, err := m.readBoth(mountPath + "config")
	if old == nil || err != nil {
		return unchanged, err
	}
	if isNew {
		present = nil
	}
	if err := m.assumeDefaults(mountPath + "config"); err != nil {
		return 0, err
	}
	m.checkFields(mountPath, old, kvSettings)
	return m.writeIfDifferent(mountPath, mountPath+"config",
		m.withinKVLimits(mountPath, old.pick(kvSettings...)), present)
}

// withinKVLimits lowers the settings that exceed Grove's limits, and reports them.
func (m *migration) withinKVLimits(name string, settings object) object {
	lowered := maps.Clone(settings)
	if settings.integer("max_versions") > kv.MaxVersions {
		lowered["max_versions"] = number(kv.MaxVersions)
	}
	if d, _ := time.ParseDuration(settings.text("delete_version_after")); d > kv.MaxDeleteAfter {
		lowered["delete_version_after"] = kv.MaxDeleteAfter.String()
	}
	m.checkValues(name, settings, lowered)
	return lowered
}

func (m *migration) copyUnversioned(path string) (outcome, error) {
	old, present, err := m.readListed(path)
	if err != nil {
		return 0, err
	}
	c := compare(path, object{"data": map[string]any(old)}, nil)
	c.isNeverWithheld = true
	if present != nil {
		c.present = object{"data": map[string]any(present)}
		m.assume(path, nil) // version 1 keeps no history, so not even a first run replaces a value of Grove
	}
	return m.copyCompared(c, path, old)
}
