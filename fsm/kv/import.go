package kv

import "github.com/tokengrove/grove/fsm/refusal"

// maxImportedNumber keeps the numbers of later versions from overflowing.
const maxImportedNumber = 1 << 53

// Import gives a secret the metadata s, and stores v unless it is nil. The settings have no effect on
// v. s.Current is ignored, and the versions before s.Oldest are erased, except for the current one.
//
// A history has no gaps, so v must lie in it or next to it, or start it anew as version s.Oldest.
func (t Table) Import(name string, s Secret, custom, v *Version) (Table, error) {
	present, _ := t.Secret(name)
	first, last := present.first(), present.Current
	if v != nil {
		switch n := v.Number; {
		case n < s.first() || n > maxImportedNumber:
			return t, refusal.New(refusal.SecretImportGap, n, MaxVersions)
		case n == s.first() && n > last:
			first, last = n, n
		case n+1 >= first && n <= last+1 && max(last, n)-max(min(first, n), s.first()) < MaxVersions:
			first, last = min(first, n), max(last, n)
		default:
			return t, refusal.New(refusal.SecretImportGap, n, MaxVersions)
		}
	}
	if first = max(first, min(s.first(), last)); first > present.first() {
		t.rows.removeRange(versionKey(name, 1), versionKey(name, first))
	}
	if s.Current = last; first != s.first() || last == 0 {
		s.Oldest = min(first, last)
	}
	t = t.PutMetadata(name, s, custom)
	if v != nil {
		t.rows.update(put(v.row(name)))
	}
	return t, nil
}
