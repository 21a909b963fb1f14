package migrate

import (
	"cmp"
	"maps"
	"slices"
)

// engineContents has the step that copies the content of each type of secrets engine other than KV.
var engineContents = map[string]func(m *migration, mountPath string) error{
	"pki":     (*migration).copyPKI,
	"ssh":     (*migration).copySSH,
	"transit": (*migration).copyTransit,
}

// copyEngine copies a mount of a type in engineContents or of a plugin, and then its content.
func (m *migration) copyEngine(old, present mount) error {
	kind, copyContent := Engines, engineContents[old.kind]
	if _, isPlugin := m.plugins[old.path]; isPlugin {
		kind, copyContent = PluginEngines, (*migration).copyPluginContent
	}
	if m.staysDeleted(old.path) {
		m.record(kind, old.path, unchanged, errDeletedInGrove)
		return m.checkDeletedContent(old)
	}
	if present.object != nil && present.kind != old.kind {
		m.record(kind, old.path, unchanged, conflict("Grove has a mount of another type at this path: move it away"))
		return nil
	}
	o, err := m.copyMount("sys/mounts/"+old.path, old, present)
	if m.record(kind, old.path, o, err); err != nil {
		return nil
	}
	return copyContent(m, old.path)
}

// copyFolder copies the entries of a folder of an engine, unless the old server hides them.
func (m *migration) copyFolder(folder string, copyOne func(path string) (outcome, error)) error {
	paths, err := m.listBoth(folder)
	if err != nil {
		return m.ignoreRefusal(folder, err)
	}
	m.copyEach(EngineEntries, paths, copyOne)
	return nil
}

// copyEngineConfig copies a configuration, which the old server may lack. omitted names the fields that
// have no meaning in Grove. A mount has its configurations from the start, so one with nothing but
// defaults counts as missing.
func (m *migration) copyEngineConfig(path string, omitted ...string) error {
	old, err := m.read(m.Old, path, nil)
	if old == nil {
		return m.ignoreRefusal(path, err)
	}
	present, presentErr := m.read(m.New, path, nil)
	defaults, err := m.read(m.stage, path, nil)
	if err := cmp.Or(presentErr, err); err != nil {
		return err
	}
	present = m.unlessDefault(path, present.without(omitted...), defaults, old)
	m.copyEach(EngineEntries, []string{path}, func(string) (outcome, error) {
		if m.isRepeated || present == nil {
			m.assume(path, defaults)
		}
		want, err := m.rehearseExactly(path, path, old.without(omitted...))
		if err != nil || present == nil && len(want.differences(defaults)) == 0 {
			return unchanged, err
		}
		if present == nil && m.withholdsNewObjects() {
			present = defaults.without(omitted...)
		}
		return m.replaceIfDifferent(path, path, m.withholdEngineChanges(path, want, present), present)
	})
	return nil
}

// unlessDefault records a configuration, and returns Grove's side of it. That is nil if it has only defaults,
// unless somebody has gone back to them in the fields of old.
func (m *migration) unlessDefault(path string, present, defaults, old object) object {
	isDefault := len(present.differences(defaults)) == 0
	m.notePart(path, !isDefault || m.fingerprintOf(path) != nil)
	if isDefault && !m.changedInGrove(path, present.pick(slices.Collect(maps.Keys(old))...)) {
		return nil
	}
	return present
}

// rehearseExactly returns the fields of old as Grove shows them. Unlike the write of a login method, its
// write keeps empty values, because an engine would replace a missing list of usages with its default.
// A restriction that Grove lacks or changes stops the object.
func (m *migration) rehearseExactly(name, stagePath string, old object) (object, error) {
	body := maps.Clone(old)
	maps.DeleteFunc(body, func(_ string, v any) bool { return v == nil })
	shown, err := m.rehearse(name, stagePath, body)
	if err != nil {
		return nil, err
	}
	lost := slices.Concat(unknownFields(old, shown.has), old.differences(shown))
	if lost = slices.DeleteFunc(lost, func(key string) bool { return !restrictingName.MatchString(key) }); len(lost) > 0 {
		return nil, unenforceable(lost)
	}
	m.checkFields(name, old, slices.Collect(maps.Keys(shown)))
	m.checkValues(name, old, shown)
	return shown.pick(slices.Collect(maps.Keys(old))...), nil
}

// replaceIfDifferent is writeIfDifferent for a write that resets the fields which it omits. It repeats
// the settings that only Grove has, such as revoke_with_token, because they may restrict something.
func (m *migration) replaceIfDifferent(name, path string, want, present object) (outcome, error) {
	c := compare(name, want, present)
	if present == nil {
		return created, m.writeCopy(c, path, want)
	}
	body := present.without("default")                                 // of config/issuers, which refuses an empty one
	if (want["key_type"] == "otp") != (present["key_type"] == "otp") { // the types of SSH roles have other fields
		clear(body)
	}
	maps.Copy(body, want)
	return m.copyCompared(c, path, body)
}
