package migrate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// The inventory in Grove has the names of the objects that runs have found at the old server. It tells
// an object that was deleted there from one that was made in Grove, and an object that was
// deleted in Grove from a new one. The root namespace has it, with the path of any other before its names.
const (
	inventoryPath  = importPath + "inventory"
	inventoryBatch = 500 // names in one request
	// namesField and fingerprintsField are the fields of a write.
	namesField, fingerprintsField = "names", "fingerprints"
	// uncopiedSuffix follows the source of an object that no run has seen in Grove yet.
	uncopiedSuffix = " uncopied"
	// creatingSuffix follows the source of an object while a run creates it.
	creatingSuffix = " creating"
	// textSuffix follows the source of a textName.
	textSuffix = " text"
	// namespaceSourceFolder precedes a source that was copied into a namespace, whose path is the
	// value of the entry. Grove refuses to adopt the credentials of such a source.
	namespaceSourceFolder = importPath + "source/"
)

// builtInObjects exist on every server.
var builtInObjects = []string{tokenMount, policyFolder + "root", policyFolder + "default"}

// inventoryChange brings the inventory up to date. It has the source of each new name, and "" for the
// names to remove.
type inventoryChange map[string]string

// noteNames records the objects of one folder at both servers.
func (f *findings) noteNames(old, present []string) {
	old = slices.Sorted(slices.Values(old))
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range old {
		f.atOldServer[name] = true
	}
	for _, name := range present {
		f.inGrove[name] = true
		if _, found := slices.BinarySearch(old, name); !found && !slices.Contains(builtInObjects, name) {
			f.onlyInGrove[name] = true
		}
	}
}

// notePart records a part of an object that the old server has, such as an alias.
func (f *findings) notePart(name string, inGrove bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.atOldServer[name], f.inGrove[name] = true, f.inGrove[name] || inGrove
}

// textName stands for one text of a policy in the inventory. It tells an earlier copy from a text that
// an operator has written in Grove.
func textName(path, text string) string {
	return fmt.Sprintf("%s %x", path, sha256.Sum256([]byte(text)))
}

// noteText records the text with which a policy comes along.
func (f *findings) noteText(path, text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.texts = append(f.texts, textName(path, text))
}

// sides reports which servers have listed an object.
func (f *findings) sides(name string) (atOldServer, inGrove bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.atOldServer[name], f.inGrove[name]
}

// staysDeleted reports whether the run must not bring back an object that was deleted in Grove.
func (m *migration) staysDeleted(name string) bool {
	if _, inGrove := m.sides(name); inGrove || m.Overwrite {
		return false
	}
	if m.KeepExisting && !m.CopyUncertain && slices.Contains(m.uncertain, name) {
		m.abort(fmt.Errorf("a killed run was just creating these objects, so Grove cannot tell whether you have "+
			"deleted %s since: add -copy-uncertain, and delete the unwanted ones afterwards: %s",
			name, strings.Join(m.uncertain, ", ")))
		return true
	}
	return m.inventory[name]
}

// exists reports whether Grove has an object, or would have it after the writes of this pass so far.
func (m *migration) exists(name string) bool {
	_, inGrove := m.sides(name)
	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	return inGrove || m.made[name]
}

// recordCreation calls write, and records at once which of the named objects it has created, because the
// run may be killed. All but empty secrets engines are also announced, so that no creation stays unknown.
func (m *migration) recordCreation(names []string, write func() error) error {
	names = slices.DeleteFunc(names, func(name string) bool {
		atOldServer, _ := m.sides(name)
		return !atOldServer || m.exists(name)
	})
	announced := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return isMount(name) && !strings.HasPrefix(name, "auth/")
	})
	if err := m.setSources(announced, m.source+creatingSuffix); err != nil {
		return err
	}
	if err := write(); isRefusal(err) {
		return cmp.Or(m.restoreSources(announced), err)
	} else if err != nil {
		return err
	}
	m.countsMu.Lock()
	for _, name := range names {
		m.made[name] = true
	}
	m.countsMu.Unlock()
	return m.setSources(names, m.source)
}

func isMount(name string) bool { return strings.HasSuffix(name, "/") }

// restoreSources takes back the announcement of objects that Grove has refused.
func (m *migration) restoreSources(names []string) error {
	change := inventoryChange{}
	for _, name := range names {
		if change[name] = m.source; !m.inventory[name] {
			change[name] += uncopiedSuffix
		}
	}
	return m.writeInventory(m.withNamespace(change))
}

func (m *migration) setSources(names []string, source string) error {
	change := inventoryChange{}
	for _, name := range names {
		change[name] = source
	}
	if m.DryRun {
		return nil
	}
	return m.writeInventory(m.withNamespace(change))
}

// namespacePath returns the path of Grove's namespace with a final slash, or "" for the root namespace.
func (m *migration) namespacePath() string { return strings.TrimPrefix(m.New.Namespace()+"/", "/") }

func (m *migration) withNamespace(change inventoryChange) inventoryChange {
	paths := inventoryChange{}
	for name, source := range change {
		paths[m.namespacePath()+name] = source
	}
	return paths
}

func (m *migration) readInventory() error {
	data, err := m.read(m.cluster, inventoryPath, nil)
	if err != nil {
		return fmt.Errorf("reading %s: %w", inventoryPath, err)
	}
	namesFrom := func(source string) (names []string) {
		for _, path := range data.object("sources").texts(source) {
			if name, ok := strings.CutPrefix(path, m.namespacePath()); ok {
				names = append(names, name)
			}
		}
		return names
	}
	m.inventory, m.earlierTexts = map[string]bool{}, map[string]bool{}
	for _, name := range namesFrom(m.source + textSuffix) {
		m.earlierTexts[name] = true
	}
	m.uncertain = namesFrom(m.source + creatingSuffix)
	for _, source := range []string{m.source, m.source + uncopiedSuffix, m.source + creatingSuffix} {
		for _, name := range namesFrom(source) {
			m.inventory[name] = source == m.source
		}
	}
	m.isRepeated = m.isRepeated || slices.Contains(slices.Collect(maps.Values(m.inventory)), true)
	m.loadFingerprints(data.object(fingerprintsField))
	return nil
}

// compareInventory follows the last pass. It reports the objects that were deleted at the old server,
// and returns the others that only Grove has.
func (m *migration) compareInventory() (own []string, change inventoryChange) {
	for _, name := range slices.Sorted(maps.Keys(m.onlyInGrove)) {
		if _, recorded := m.inventory[name]; recorded || m.atOldServer[name] {
			m.differ(Deleted, name, "These objects were deleted at the old server. Delete them in Grove, too.")
		} else {
			own = append(own, name)
		}
	}
	change = inventoryChange{}
	for name := range m.atOldServer {
		isGrovesOwn := m.failed[name] || m.conflicts[name] // its deletion makes room for the copy
		if copied, recorded := m.inventory[name]; !copied && m.inGrove[name] && (m.made[name] || !isGrovesOwn) {
			change[name] = m.source
		} else if !recorded {
			change[name] = m.source + uncopiedSuffix
		}
	}
	for name := range m.inventory {
		if !m.atOldServer[name] && !m.onlyInGrove[name] && !m.inUnlistedMount(name) {
			change[name] = ""
		}
	}
	for _, name := range m.texts {
		if !m.earlierTexts[name] {
			change[name] = m.source + textSuffix
		}
	}
	return own, change
}

// inUnlistedMount reports whether an object lies in a mount whose content the run has not listed.
func (m *migration) inUnlistedMount(name string) bool {
	mount := ""
	for segment := range strings.SplitAfterSeq(name, "/") {
		if mount += segment; m.onlyInGrove[mount] || m.failed[mount] {
			return true
		}
	}
	return false
}

// UpdateInventory stores the names and fingerprints of the report's objects. A real run does that at its end.
// A caller does it for a plan that is accepted, because the run may be killed, or have nothing to copy.
func UpdateInventory(ctx context.Context, c Config, r *Report) error {
	m := &migration{Config: c, ctx: ctx, cluster: inNamespace(c.New, "")}
	if err := m.writeInventoryField(fingerprintsField, r.fingerprints); err != nil {
		return err
	}
	return m.writeInventory(r.inventory)
}

func (m *migration) writeInventory(change inventoryChange) error {
	return m.writeInventoryField(namesField, change)
}

// writeInventoryField returns no *objectError, so that a failure ends the run.
func (m *migration) writeInventoryField(field string, change inventoryChange) error {
	for names := range slices.Chunk(slices.Sorted(maps.Keys(change)), inventoryBatch) {
		batch := inventoryChange{}
		for _, name := range names {
			batch[name] = change[name]
		}
		if _, err := m.call(m.cluster, http.MethodPost, inventoryPath, nil, object{field: batch}); err != nil {
			return fmt.Errorf("writing %s: %v", inventoryPath, err)
		}
	}
	return nil
}
