package kv

import "strings"

// longHistory is the number of versions above which a listing seeks the next secret instead of
// stepping over the rows.
const longHistory = 32

// List yields the sorted names directly in a folder that are greater than after: secrets, and
// folders with a final slash. folder is empty or ends in a slash.
func (t Table) List(folder, after string, yield func(name string) bool) {
	t.list(folder, after, false, yield)
}

// ListRecursively yields the sorted names of all secrets below a folder that are greater than after.
// The names are relative to the folder.
func (t Table) ListRecursively(folder, after string, yield func(name string) bool) {
	t.list(folder, after, true, yield)
}

func (t Table) list(folder, after string, recursive bool, yield func(string) bool) {
	for from, more := folder+after, true; more; {
		more = false
		t.rows.from(from, func(r Row) bool {
			full, number := splitKey(r.Key)
			name, inside := strings.CutPrefix(full, folder)
			if !inside || number != "" {
				return inside
			}
			if i := strings.IndexByte(name, '/'); i >= 0 && !recursive {
				from, more = folder+name[:i]+"0", name[:i+1] <= after || yield(name[:i+1]) // '0' follows '/'
				return false
			}
			if name > after && !yield(name) {
				return false
			}
			if s := decodeSecret(&r); s.Versions() > longHistory {
				from, more = full+"\x01", true
			}
			return !more
		})
	}
}
