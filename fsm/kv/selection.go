package kv

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"

	"github.com/tokengrove/grove/fsm/token"
)

// The bounds of a Selection that one command deletes, moves or copies.
const (
	MaxSelectedRows   = 50_000   // secrets plus versions
	MaxSelectedMemory = 12 << 20 // of a move or a copy
)

// Selection names all secrets below a folder if it is empty or ends in a slash, and otherwise one
// secret.
type Selection string

// IsFolder reports whether s names a folder.
func (s Selection) IsFolder() bool { return s == "" || s[len(s)-1] == '/' }

// prefix returns the start of the keys of all selected rows.
func (s Selection) prefix() string {
	if s.IsFolder() {
		return string(s)
	}
	return string(s) + endOfName
}

// Overlaps reports whether a secret can be in both selections.
func (s Selection) Overlaps(other Selection) bool {
	return strings.HasPrefix(s.prefix(), other.prefix()) || strings.HasPrefix(other.prefix(), s.prefix())
}

// Rename returns the name that a selected secret has at the destination to.
func (s Selection) Rename(name string, to Selection) string { return string(to) + name[len(s):] }

// Digest identifies the content of a Selection.
type Digest [sha256.Size]byte

// Summary describes the content of a Selection.
type Summary struct {
	Usage
	// Names changes if a secret is added or removed, and Content with every write.
	Names, Content Digest
	// TooLarge reports that the selection exceeds MaxSelectedRows. The other fields are then incomplete.
	TooLarge bool
}

func (t Table) selected(s Selection, yield func(Row) bool) {
	prefix := s.prefix()
	t.rows.from(prefix, func(r Row) bool { return strings.HasPrefix(r.Key, prefix) && yield(r) })
}

// Summarize returns the summary of a selection. It does not read the values: the binding in the
// header of a version identifies its value.
func (t Table) Summarize(s Selection) Summary {
	return t.SummarizeWhile(s, func() bool { return true })
}

// SummarizeWhile calls proceed after each row. The summary is incomplete if that returns false.
func (t Table) SummarizeWhile(s Selection, proceed func() bool) (sum Summary) {
	names, content := sha256.New(), sha256.New()
	var b []byte
	t.selected(s, func(r Row) bool {
		b = append(binary.AppendUvarint(b[:0], uint64(len(r.Key))), r.Key...)
		if _, number := splitKey(r.Key); number == "" {
			names.Write(b)
		}
		b = append(binary.AppendUvarint(b, uint64(len(r.Header))), r.Header...)
		content.Write(b)
		sum.add(&r, 1)
		sum.TooLarge = sum.Secrets+sum.Versions > MaxSelectedRows
		return !sum.TooLarge && proceed()
	})
	names.Sum(sum.Names[:0])
	content.Sum(sum.Content[:0])
	return sum
}

// Names yields the full names of the selected secrets, in order.
func (t Table) Names(s Selection, yield func(name string) bool) {
	t.selected(s, func(r Row) bool {
		name, number := splitKey(r.Key)
		return number != "" || yield(name)
	})
}

// Only returns a table with those of the selected secrets that keep accepts, and without settings.
func (t Table) Only(s Selection, keep func(name string) bool) Table {
	var b batch
	t.selected(s, func(r Row) bool {
		if name, _ := splitKey(r.Key); keep(name) {
			b.add(put(r))
		}
		return true
	})
	return Table{rows: b.finish()}
}

// RemoveAll deletes the selected secrets with all their versions.
func (t Table) RemoveAll(s Selection) Table {
	prefix := s.prefix()
	if prefix == "" {
		return Table{Config: t.Config}
	}
	last := len(prefix) - 1 // a slash, or the end of a name
	t.rows.removeRange(prefix, prefix[:last]+string(rune(prefix[last]+1)))
	return t
}

// CopyFrom adds the secrets that from selects in source, under the names that to gives them. None of
// these names may exist. bindings has the new binding of each sealed value: secret by secret, first
// the custom metadata, then the versions. It returns false if their number is wrong.
func (t Table) CopyFrom(source Table, from, to Selection, bindings string) (Table, bool) {
	return t.copyRows(source, from, to, bindings, func(*Secret, *Version) {})
}

// Writer names the token that writes a version. The CBOR keys are on disk: never reuse one.
type Writer struct {
	Accessor token.Accessor `cbor:"1,keyasint,omitempty"`
	Actor    string         `cbor:"2,keyasint,omitempty"`
}

// CopyAs is CopyFrom with the result of a write by w at now: each version records w, and is deleted
// no later than the settings of t demand.
func (t Table) CopyAs(w Writer, now token.Instant, source Table, from, to Selection, bindings string) (Table, bool) {
	return t.copyRows(source, from, to, bindings, func(s *Secret, v *Version) {
		v.Accessor, v.Actor = w.Accessor, w.Actor
		if due := s.Effective(t.Config).deletionTime(now); due != 0 && !v.Destroyed &&
			(v.Deletion == 0 || due < v.Deletion) {
			v.Deletion = due
		}
	})
}

// copyRows is CopyFrom, and lets edit change each version.
func (t Table) copyRows(source Table, from, to Selection, bindings string, edit func(*Secret, *Version)) (Table, bool) {
	b, complete := batch{rows: t.rows}, true
	var s Secret
	var v Version
	source.selected(from, func(r Row) bool {
		name, number := splitKey(r.Key)
		if number == "" {
			s, r.Key = decodeSecret(&r), from.Rename(r.Key, to)
		} else if complete = r.Payload == "" || len(bindings) >= BindingBytes; complete {
			if v = decodeVersion(&r); r.Payload != "" {
				v.Binding, bindings = bindings[:BindingBytes], bindings[BindingBytes:]
			}
			if v.Number != CustomMetadata {
				edit(&s, &v)
			}
			r = v.row(from.Rename(name, to))
		}
		b.add(put(r))
		return complete
	})
	if !complete || bindings != "" {
		return t, false
	}
	return Table{t.Config, b.finish()}, true
}
