package migrate

import (
	"maps"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/catalog"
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
	errDeletedNamespace = &objectError{kind: Conflict, text: "These namespaces were deleted in " +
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
	case kind == Namespaces:
		return errDeletedNamespace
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

// contentOf returns the kind of the secrets, roles, users or keys of a mount, and their folders.
func (m *migration) contentOf(mt mount) (kind Kind, folders []string) {
	kind, places := EngineEntries, []string{"roles/"}
	if mt.pluginType() == catalog.Auth {
		kind, places = LoginEntries, loginLayouts[mt.kind]
	}
	switch p, isPlugin := m.plugins[mt.path]; {
	case isPlugin:
		places = p.folders
	case mt.kvVersion() != "":
		return Secrets, []string{mt.secretFolder()}
	case mt.kind == "transit":
		places = []string{"keys/"}
	}
	for _, place := range places {
		if strings.HasSuffix(place, "/") {
			folders = append(folders, mt.path+place)
		}
	}
	return kind, folders
}

// checkDeletedContent names the objects of a deleted mount that the old server has changed or created since.
func (m *migration) checkDeletedContent(old mount) error {
	if m.KeepExisting {
		return nil
	}
	kind, folders := m.contentOf(old)
	for _, folder := range folders {
		paths, err := m.listTree(m.Old, folder)
		if err := m.ignoreRefusal(folder, err); err != nil {
			return err
		}
		m.inParallel(paths, func(path string) {
			err := error(errDeletedAndChanged)
			// Some objects never come along, such as a transit key that is not exportable. All secrets must.
			if wasCopied, wasSeen := m.inventory[path]; wasCopied || (wasSeen && kind != Secrets) {
				err = m.explainDeletion(kind, path)
			}
			if err != errDeletedInGrove {
				m.record(kind, path, unchanged, err)
			}
		})
	}
	return nil
}
