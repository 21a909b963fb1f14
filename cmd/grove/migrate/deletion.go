package migrate

import (
	"maps"
	"slices"
)

// An object that was deleted in Grove has no side to compare. A run therefore also keeps a fingerprint of the
// old server's whole answer, which tells whether that server has a change that never came along.

// sourceSuffix follows the name of an object in the key of that fingerprint.
const sourceSuffix = " source"

var (
	errDeletedInGrove = &objectError{
		kind: Kept, text: "These objects were deleted in Grove, and only -overwrite brings them back.",
	}
	errDeletedAndChanged = &objectError{kind: Conflict, text: "These objects, or their mount, were deleted in Grove, " +
		"and the old server has changed or created them since. Write them in Grove, or copy them with -overwrite."}
	errDeletedWithContent = &objectError{kind: Conflict, text: "These mounts or namespaces were deleted or moved in " +
		"Grove, so no run compares their content. Check that the old server has nothing there that you need."}
)

// sourceOf returns what the old server's answer says about an object, without the traces of its use.
func sourceOf(kind Kind, old object) object {
	switch kind {
	case Entities, Groups:
		keys := []string{"name", "policies", "metadata", "disabled"}
		if old["type"] != "external" {
			keys = append(keys, slices.Collect(maps.Keys(memberFolders))...)
		}
		old = old.pick(keys...)
	case EngineEntries:
		old = old.without(keyHistory...)
	}
	return object{"answer": map[string]any(old)}
}

// isAsCopied reports whether the old server has an object as it was when a run last brought all its changes.
func (m *migration) isAsCopied(name string, kind Kind, old object) bool {
	return m.fingerprintOf(name + sourceSuffix).matches(sourceOf(kind, old))
}

// explainDeletion returns the difference of an object that stays deleted in Grove.
func (m *migration) explainDeletion(kind Kind, name string) error {
	switch {
	case m.KeepExisting:
		return errDeletedInGrove
	case kind == Namespaces || isMount(name):
		return errDeletedWithContent
	case m.fingerprintOf(name+sourceSuffix) == nil:
		return errDeletedInGrove
	}
	old, err := m.read(m.Old, name, nil)
	switch {
	case err != nil:
		return err
	case old != nil && !m.isAsCopied(name, kind, old):
		return errDeletedAndChanged
	}
	return errDeletedInGrove
}

// reportDeletedKVMount names the secrets that the old server has changed or created since their copy.
func (m *migration) reportDeletedKVMount(old mount) error {
	m.record(KVMounts, old.path, unchanged, errDeletedInGrove)
	if m.KeepExisting {
		return nil
	}
	paths, err := m.listTree(m.Old, old.secretFolder())
	m.inParallel(paths, func(path string) {
		err := error(errDeletedAndChanged)
		if m.inventory[path] {
			err = m.explainDeletion(Secrets, path)
		}
		if err != errDeletedInGrove {
			m.record(Secrets, path, unchanged, err)
		}
	})
	return err
}
