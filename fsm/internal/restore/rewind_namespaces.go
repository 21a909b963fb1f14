package restore

import (
	"cmp"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/namespace"
)

// replacements has the namespaces of the history that have taken the path of one of the copy. Clients name a
// namespace by its path, so a request to the replacement also means the replaced one.
type replacements struct {
	former   map[namespace.ID]namespace.ID // by the ID of the replacement
	replaced map[namespace.ID]bool
}

// noteReplacement reads an EventNamespaceChanged of the history.
func (rw *Rewind) noteReplacement(changed *core.EventDetail) {
	old := rw.Past.Namespaces.Table.Find(namespace.RootNamespace(), changed.Namespace)
	if old != nil && old.ID != changed.NamespaceID {
		rw.namespaces.former[changed.NamespaceID] = old.ID
		rw.namespaces.replaced[old.ID] = true
	}
}

// IsReplaced reports whether another namespace has had the path of one of the copy.
func (rw *Rewind) IsReplaced(id namespace.ID) bool { return rw.namespaces.replaced[id] }

// pastNamespace returns the namespace of the copy that a request to one of the history means.
func (rw *Rewind) pastNamespace(id namespace.ID) namespace.ID {
	return cmp.Or(rw.namespaces.former[id], id)
}

// pastKey is pastNamespace for a path in the namespace of the step. The deletion of a replacement is a request
// to its parent, and so ends nothing of the replaced namespace.
func (rw *Rewind) pastKey(key string) string {
	if home, name := namespace.Split(key); home == rw.reach {
		return rw.pastNamespace(home).Key(name)
	}
	return key
}

// reaches reports whether the caller of the step could have revoked a token of the copy. The address of the request
// does not count, because the request would have run in the namespace of the token if the history had it.
func (rw *Rewind) reaches(ref forest.Ref) bool {
	home := namespace.Of(rw.Past.Tokens.Forest.Token(ref).Path())
	return rw.guardian == namespace.Root || rw.Past.Namespaces.Table.Reaches(rw.pastNamespace(rw.guardian), home)
}
