package namespace

import (
	"regexp"
	"strings"
)

// keyStart matches the start of a key, also where Go's quotes have escaped Mark.
var keyStart = regexp.MustCompile(`/NS(?:\x7f|\\{1,2}x7f)[0-9a-f]{16}/?`)

// PathOf returns the path of a namespace, also of a deleted one whose content is still being removed.
func (t Table) PathOf(id ID) (path string, known bool) {
	if n := t.Row(id); n != nil {
		return n.Path, true
	}
	return "", id == Root
}

// WithFormer returns a Table that also knows the paths of the namespaces of another one, as deleted ones.
func (t Table) WithFormer(other Table) Table {
	for _, n := range other.Rows() {
		if !t.Used(n.ID) {
			t = t.Put(Namespace{ID: n.ID, Parent: n.Parent, Path: n.Path, Deleted: true})
		}
	}
	return t
}

// Show replaces the start of each key in a text by the path of its namespace, as in "red/dev/kv/app".
func (t Table) Show(text string) string { return t.ShowIn(Root, text) }

// ShowIn is Show for a reader in a namespace. Its own names get no path, and it learns no path that it does not reach.
func (t Table) ShowIn(reader ID, text string) string {
	if !strings.Contains(text, Mark[:len(Mark)-1]) {
		return text
	}
	return keyStart.ReplaceAllStringFunc(text, func(start string) string {
		start = strings.TrimSuffix(start, "/")
		id := ID(start[len(start)-idLength:])
		switch path, known := t.PathOf(id); {
		case id == reader:
			return ""
		case known && (reader == Root || reader == All):
			return path
		case t.Reaches(reader, id):
			return strings.TrimPrefix(path, t.Get(reader).Path)
		}
		return "(namespace " + string(id) + ")/"
	})
}
