package migrate

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// The fingerprint of an object describes the values that a run has last written, or found at both servers.
// It tells which server has changed a field since. A run replaces an object only if Grove has changed
// none of the fields that differ, so it never builds a mixture that nobody has written.

// fingerprint has the digests of the fields that have a value. Its maps are never changed.
type fingerprint map[string]string

// digestBytes makes an accidental match impossible. Some digests are of secrets, so Grove encrypts them,
// and shows them only to a token that may migrate.
const digestBytes = 12

// digest is "" for an unset value. It is equal for the values that object.differences takes for equal.
func digest(field string, value any) string {
	if isUnset(value) {
		return ""
	}
	if names := elements[string](value); len(names) > 0 && slices.Contains(setFields, field) {
		value = sortedSet(names)
	}
	text, _ := json.Marshal(value) // it was decoded from JSON
	sum := sha256.Sum256(text)
	return base64.RawStdEncoding.EncodeToString(sum[:digestBytes])
}

// with returns a fingerprint that has the values of o in its fields.
func (f fingerprint) with(o object) fingerprint {
	next := fingerprint{}
	maps.Copy(next, f)
	for field, value := range o {
		if next[field] = digest(field, value); next[field] == "" {
			delete(next, field)
		}
	}
	return next
}

// matches reports whether o has the fingerprint's value in each of its fields.
func (f fingerprint) matches(o object) bool {
	for field, value := range o {
		if f[field] != digest(field, value) {
			return false
		}
	}
	return true
}

// comparison holds both sides of an object, or of a part that has a request of its own.
type comparison struct {
	name string // of the object in the report
	key  string // of the fingerprint, usually the route
	// want is the old server's side as Grove would show it. present is nil if Grove lacks the object.
	want, present object
	// derived names differences outside of want, such as the time of a secret's last change. They call for a write,
	// but do not tell which server has changed the object.
	derived []string
	// isNeverWithheld is true for a secret, which grants nothing.
	isNeverWithheld bool
}

func compare(path string, want, present object) comparison {
	return comparison{name: path, key: path, want: want, present: present}
}

// author says who has made an object differ.
type author int

const (
	byOldServer author = iota // the run updates the object
	byGrove
	byBoth // or no run has seen the servers agree
)

// authorOf returns the server that has changed an object. It also records the fields in which the servers agree.
func (m *migration) authorOf(c comparison) author {
	fields := c.want.differences(c.present)
	if len(fields) > 0 && m.isReplaceable(c.name) {
		m.assume(c.key, c.present)
	}
	m.noteAgreement(c, fields)
	last := m.fingerprintOf(c.key)
	switch {
	case m.KeepExisting:
		return byGrove
	case m.Overwrite || len(fields) == 0:
		return byOldServer
	case m.Verify && m.hasWritten(c.key): // a write that does not read back is no change of a client
		return byOldServer
	case last == nil:
		return byBoth
	case last.matches(c.present.only(fields...)):
		return byOldServer
	case last.matches(c.want.only(fields...)):
		return byGrove
	}
	return byBoth
}

// noteAgreement adds the equal fields of a comparison to the fingerprint. It adds none while grants are withheld,
// because want may then repeat a value of Grove.
func (m *migration) noteAgreement(c comparison, differing []string) {
	last := m.fingerprintOf(c.key)
	if (last == nil && len(differing) > 0) || (!c.isNeverWithheld && m.withholds()) {
		return
	}
	agreed := c.present.pick(slices.Collect(maps.Keys(c.want))...).without(differing...)
	for field := range last {
		if isUnset(c.want[field]) && isUnset(c.present[field]) {
			agreed[field] = nil
		}
	}
	m.setFingerprint(c.key, last.with(agreed))
}

// isReplaceable reports whether an object without a fingerprint can have no change since a run. That holds
// in the first run, for the defaults of a new mount, and for an object that a killed run was just creating.
func (m *migration) isReplaceable(name string) bool {
	if m.KeepExisting {
		return false
	}
	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	mount := ""
	for segment := range strings.SplitAfterSeq(name, "/") {
		if mount += segment; isMount(mount) && m.made[mount] {
			return true
		}
	}
	return !m.isRepeated || slices.Contains(m.uncertain, name)
}

// mayUpdate reports whether the run replaces an object that Grove has in another form. It is false if the
// sides agree.
func (m *migration) mayUpdate(c comparison) bool {
	fields, by := append(c.want.differences(c.present), c.derived...), m.authorOf(c)
	m.noteFields(c.name, by, fields...)
	return len(fields) > 0 && by == byOldServer
}

// keep reports fields of an object that stay as Grove has changed them.
func (m *migration) keep(name string, fields ...string) { m.noteFields(name, byGrove, fields...) }

func (m *migration) noteFields(name string, by author, fields ...string) {
	m.countsMu.Lock()
	defer m.countsMu.Unlock()
	differing := m.differing[name]
	differing[by] = append(differing[by], fields...)
	m.differing[name] = differing
	if by != byOldServer && len(fields) > 0 {
		m.kept[name] = append(m.kept[name], fields...)
	}
}

// changedInGrove reports whether fields of an object in Grove differ from its fingerprint.
func (m *migration) changedInGrove(key string, fields object) bool {
	last := m.fingerprintOf(key)
	return last != nil && !m.Overwrite && !last.matches(fields)
}

// writeCopy makes Grove's side of a comparison equal to the old server's. parts are as for write.
// A new object gets its fingerprint while it is still announced, so that a killed run leaves one of both.
func (m *migration) writeCopy(c comparison, path string, body object, parts ...string) error {
	return m.recordCreation(append(parts, c.name), func() error {
		if m.DryRun {
			return nil
		}
		if err := m.post(m.New, c.name, path, body); err != nil {
			return err
		}
		return m.saveCopy(c)
	})
}

// saveCopy stores the fingerprint of a write at once, because the run may be killed.
func (m *migration) saveCopy(c comparison) error {
	if m.DryRun {
		return nil
	}
	last, written := m.fingerprintOf(c.key), c.want
	if last != nil && c.present != nil {
		written = c.want.only(c.want.differences(c.present)...)
	} else {
		last = nil
	}
	next := last.with(written)
	m.mu.Lock()
	m.fingerprints[c.key], m.written[c.key] = next, true
	delete(m.unsaved, c.key)
	m.mu.Unlock()
	return m.writeInventoryField(fingerprintsField, inventoryChange{m.fingerprintPrefix() + c.key: next.encode()})
}

// assume makes o the fingerprint of an object that has none.
func (f *findings) assume(key string, o object) {
	if f.fingerprintOf(key) == nil {
		f.setFingerprint(key, fingerprint{}.with(o))
	}
}

// assumeDefaults is assume for an object that Grove has before anybody writes it. It must come before the
// rehearsal of that object.
func (m *migration) assumeDefaults(path string) error {
	if !m.isRepeated || m.fingerprintOf(path) != nil {
		return nil
	}
	defaults, err := m.readOptional(m.stage, path)
	if defaults != nil {
		m.assume(path, defaults)
	}
	return err
}

// fingerprintOf returns nil if no run has seen the servers agree.
func (f *findings) fingerprintOf(key string) fingerprint {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fingerprints[key]
}

func (f *findings) setFingerprint(key string, next fingerprint) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := f.fingerprints[key]; last == nil || !maps.Equal(last, next) {
		f.fingerprints[key], f.unsaved[key] = next, true
	}
}

// clearFingerprint unsets all fields of a fingerprint, if there is one.
func (f *findings) clearFingerprint(key string) {
	if f.fingerprintOf(key) != nil {
		f.setFingerprint(key, fingerprint{})
	}
}

func (f *findings) hasWritten(key string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.written[key]
}

// fingerprintPrefix precedes the keys in the inventory. It has the source, so a run from another old server treats
// the copied objects as Grove's own.
func (m *migration) fingerprintPrefix() string { return m.source + " " + m.namespacePath() + " " }

func (f fingerprint) encode() string {
	text, _ := json.Marshal(f) // it has only texts
	return string(text)
}

// loadFingerprints adds the stored fingerprints to those of this run.
func (m *migration) loadFingerprints(stored object) {
	for name := range stored {
		var f fingerprint
		key, isOwn := strings.CutPrefix(name, m.fingerprintPrefix())
		if isOwn && m.fingerprints[key] == nil && json.Unmarshal([]byte(stored.text(name)), &f) == nil {
			m.fingerprints[key] = f
		}
	}
}

// fingerprintChange returns the fingerprints to store. It removes those of the names that the inventory loses.
func (m *migration) fingerprintChange(names inventoryChange) inventoryChange {
	change := inventoryChange{}
	for key := range m.unsaved {
		change[m.fingerprintPrefix()+key] = m.fingerprints[key].encode()
	}
	for name, source := range names {
		if source != "" {
			continue
		}
		if m.fingerprints[name] != nil && !m.unsaved[name] {
			change[m.fingerprintPrefix()+name] = ""
		}
		if m.fingerprints[name+sourceSuffix] != nil {
			change[m.fingerprintPrefix()+name+sourceSuffix] = ""
		}
	}
	return change
}
