package kv

import (
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// Table holds the secrets of a mount. The zero Table is empty.
type Table struct {
	Config Settings
	rows   pages
}

// Usage returns the counts of the whole table.
func (t Table) Usage() Usage { return t.rows.usage }

// Empty reports whether the table has neither secrets nor settings.
func (t Table) Empty() bool { return t.rows.usage.Secrets == 0 && t.Config == Settings{} }

// Secret returns the metadata of a name, or the zero Secret.
func (t Table) Secret(name string) (Secret, bool) {
	var key [128]byte
	r, ok := t.rows.get(appendSecretKey(key[:0], name))
	return decodeSecret(&r), ok
}

// Version returns one version of a secret, or its CustomMetadata.
func (t Table) Version(name string, number uint64) (Version, bool) {
	var key [128]byte
	r, ok := t.rows.get(appendVersionKey(key[:0], name, number))
	if !ok {
		return Version{}, false
	}
	return decodeVersion(&r), true
}

// Versions yields the versions of a secret, oldest first.
func (t Table) Versions(name string, yield func(Version) bool) {
	prefix := name + endOfName
	t.rows.from(versionKey(name, 1), func(r Row) bool {
		return strings.HasPrefix(r.Key, prefix) && yield(decodeVersion(&r))
	})
}

// VersionsWith yields the versions of all secrets whose Sealed is in a set.
func (t Table) VersionsWith(sealed map[string]bool, yield func(name string, v Version)) {
	for r := range t.Rows {
		if name, number := splitKey(r.Key); number != "" && sealed[r.Payload] {
			yield(name, decodeVersion(&r))
		}
	}
}

// DropOldest removes the oldest version of a secret that has several.
func (t Table) DropOldest(name string) Table {
	s, _ := t.Secret(name)
	oldest := s.first()
	s.Oldest = oldest + 1
	t.rows.update(put(s.row(name)), remove(versionKey(name, oldest)))
	return t
}

// AddVersion makes v the next version of a secret, and drops the versions beyond the limit. It sets
// the number and the time of deletion of v. s is the present metadata, and zero for a new secret.
func (t Table) AddVersion(name string, s Secret, v *Version) Table {
	settings := s.Effective(t.Config)
	if s.Created == 0 {
		s.Created = v.Created
	}
	s.Current, s.Updated = s.Current+1, v.Created
	v.Number, v.Deletion = s.Current, settings.deletionTime(v.Created)
	changes := make([]change, 1, 3)
	if limit := uint64(settings.MaxVersions); s.Current-s.Oldest >= limit {
		if last := s.Current - limit; last == s.first() {
			changes = append(changes, remove(versionKey(name, last)))
		} else if last > 0 { // the limit was lowered
			t.rows.removeRange(versionKey(name, 1), versionKey(name, last+1))
		}
		s.Oldest = s.Current - limit + 1
	}
	changes[0] = put(s.row(name))
	t.rows.update(append(changes, put(v.row(name)))...)
	return t
}

// Replace makes v the only version of a secret in a mount of KV version 1.
func (t Table) Replace(name string, v *Version) Table {
	v.Number = 1
	s := Secret{Created: v.Created, Updated: v.Created, Current: 1, Oldest: 1} // as Vault shows it after an upgrade
	t.rows.update(put(s.row(name)), put(v.row(name)))
	return t
}

// PutMetadata writes the metadata of a secret. custom is nil to keep the custom metadata, and has no
// Sealed to remove it.
func (t Table) PutMetadata(name string, s Secret, custom *Version) Table {
	changes := make([]change, 1, 2)
	if custom != nil {
		s.HasCustomMetadata = custom.Sealed != ""
		changes = append(changes, put(custom.row(name)))
		changes[1].Remove = !s.HasCustomMetadata
	}
	changes[0] = put(s.row(name))
	t.rows.update(changes...)
	return t
}

// Action is a change of the state of versions. The numbers are on disk: never reuse one.
type Action uint8

// The actions. None of them affects a destroyed version.
const (
	Delete   Action = 1 // hides the value
	Undelete Action = 2 // shows the value again, until Settings.DeleteAfter has passed anew
	Destroy  Action = 3 // removes the value
)

// ChangeVersions applies an action to those of the numbered versions that exist.
func (t Table) ChangeVersions(name string, a Action, numbers []uint64, now token.Instant) Table {
	s, _ := t.Secret(name)
	b := batch{rows: t.rows}
	for _, n := range slices.Compact(slices.Sorted(slices.Values(numbers))) {
		v, ok := t.Version(name, n)
		switch {
		case !ok || n == CustomMetadata || v.Destroyed:
			continue
		case a == Delete && !v.Deleted(now):
			v.Deletion = now
		case a == Undelete:
			v.Deletion = s.Effective(t.Config).deletionTime(now)
		case a == Destroy:
			v.Destroyed, v.Sealed, v.Binding = true, "", ""
		}
		b.add(put(v.row(name)))
	}
	return Table{t.Config, b.finish()}
}
