package quota

import (
	"slices"
	"strings"
)

// Index finds the most specific quota of one type. The zero value is empty. Readers may share an
// Index after the last call of Add.
type Index[Q any] struct {
	global  *Q
	byMount map[string]*mountIndex[Q]
	// longestMount bounds the search for the mount of a path.
	longestMount int
}

type mountIndex[Q any] struct {
	whole                    *Q
	byRole, byPath, byPrefix map[string]*Q
	prefixLengths            []int // of the keys of byPrefix, ascending
}

// Add enters a quota under its selector.
func (x *Index[Q]) Add(s Selector, q *Q) {
	if s = s.normalized(); s.Global() {
		x.global = q
		return
	}
	m := x.byMount[s.Mount]
	if m == nil {
		m = new(mountIndex[Q])
		put(&x.byMount, s.Mount, m)
		x.longestMount = max(x.longestMount, len(s.Mount))
	}
	switch prefix, isPrefix := strings.CutSuffix(s.Suffix, "*"); {
	case s.Role != "":
		put(&m.byRole, s.Role, q)
	case isPrefix:
		put(&m.byPrefix, prefix, q)
		if i, known := slices.BinarySearch(m.prefixLengths, len(prefix)); !known {
			m.prefixLengths = slices.Insert(m.prefixLengths, i, len(prefix))
		}
	case s.Suffix != "":
		put(&m.byPath, s.Suffix, q)
	default:
		m.whole = q
	}
}

func put[V any](m *map[string]V, key string, v V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[key] = v
}

// Find returns the quota of a request, or nil. role is that of a login, or "". The order is: role,
// exact path, longest prefix, mount, global.
func (x *Index[Q]) Find(path, role string) *Q {
	if q := x.FindInMount(path, role); q != nil {
		return q
	}
	return x.global
}

// FindInMount is Find without the global quota.
func (x *Index[Q]) FindInMount(path, role string) *Q {
	for end := min(len(path), x.longestMount); end > 0; end-- {
		if path[end-1] != '/' {
			continue
		}
		if m := x.byMount[path[:end]]; m != nil {
			if q := m.find(Selector{path[:end], path[end:], role}.normalized()); q != nil {
				return q
			}
		}
	}
	return nil
}

func (m *mountIndex[Q]) find(request Selector) *Q {
	if q := m.byRole[request.Role]; q != nil {
		return q
	}
	if q := m.byPath[strings.TrimRight(request.Suffix, "/")]; q != nil {
		return q
	}
	for _, n := range slices.Backward(m.prefixLengths) {
		if n <= len(request.Suffix) {
			if q := m.byPrefix[request.Suffix[:n]]; q != nil {
				return q
			}
		}
	}
	return m.whole
}

// HasRoles reports whether a quota names a role of the mount.
func (x *Index[Q]) HasRoles(mount string) bool {
	m := x.byMount[mount]
	return m != nil && len(m.byRole) > 0
}
