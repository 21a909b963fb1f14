package kv

// AddRows stores rows whose keys ascend. They may end within a secret, so the table need not pass Check
// before it has the last of them. It returns false for a malformed key.
func (t Table) AddRows(rows func(yield func(Row) bool)) (Table, bool) {
	b := Builder{Config: t.Config, batch: batch{rows: t.rows}}
	for r := range rows {
		if b.Add(r) != nil {
			return t, false
		}
	}
	return b.Table(), true
}

// RowOf returns the row of a version of the named secret.
func RowOf(name string, v *Version) Row { return v.row(name) }

// ReturnVersion puts the row of a version back: over a deleted or destroyed copy of itself, or before the
// oldest version. oldest is Secret.Oldest of the complete history. It returns false if neither is possible.
func (t Table) ReturnVersion(name string, r Row, oldest uint64) (Table, bool) {
	if own, number := splitKey(r.Key); own != name || len(number) != numberBytes {
		return t, false
	}
	v := decodeVersion(&r)
	s, _ := t.Secret(name)
	switch present, stored := t.Version(name, v.Number); {
	case v.Number == CustomMetadata || !v.isCanonical(name, &r):
		return t, false
	case stored && present.Created == v.Created:
		t.rows.update(put(r))
	case v.Number+1 == s.first():
		if s.Oldest = v.Number; v.Number == 1 && oldest == 0 {
			s.Oldest = 0
		}
		t.rows.update(put(s.row(name)), put(r))
	default:
		return t, false
	}
	return t, true
}

// OlderVersions returns the versions of a secret that precede those of its partial copy, the newest first.
// It omits those that later writes to the copy would have dropped. mount has the settings at the copy.
func (t Table) OlderVersions(name string, partial Secret, mount Settings) (older []Version) {
	s, _ := t.Secret(name)
	if s.Created != partial.Created {
		return nil
	}
	for n := partial.first() - 1; n >= s.first(); n-- {
		v, stored := t.Version(name, n)
		if !stored || partial.Current != s.Current && partial.Current-n >= uint64(partial.Effective(mount).MaxVersions) {
			break
		}
		older = append(older, v)
	}
	return older
}
