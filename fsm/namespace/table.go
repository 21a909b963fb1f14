package namespace

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/unicode15"
	"github.com/tokengrove/grove/fsm/ordered"
)

// Bounds of the namespaces.
const (
	MaxCount         = 1 << 15
	MaxDepth         = 16
	MaxName          = 64       // bytes of one segment of a path
	MaxMetadataBytes = 16 << 10 // of all keys and values
)

// Reserved are the names that no namespace may have. All but "root" and "api-lock" start paths of the API.
var Reserved = []string{"api-lock", "audit", "auth", "cubbyhole", "identity", "root", "sys"}

// ValidName reports whether a namespace may have that name.
func ValidName(name string) bool {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-."
	return name != "" && len(name) <= MaxName && name[0] != '.' && strings.Trim(name, letters) == "" &&
		!slices.Contains(Reserved, unicode15.ToLower(name))
}

// LostKey is the key of the metadata that marks a namespace which Grove has made for content without one.
const LostKey = "grove_lost"

// KeyDigest is the SHA-256 of the key that opens a lock.
type KeyDigest [32]byte

// Namespace is one row of a Table. A stored row is immutable. The CBOR keys are on disk: never reuse one.
type Namespace struct {
	ID       ID                `cbor:"1,keyasint"`
	Parent   ID                `cbor:"2,keyasint"`
	Path     string            `cbor:"3,keyasint"` // such as "team/dev/"; "" for the root namespace
	Metadata map[string]string `cbor:"4,keyasint,omitempty"`
	Lock     KeyDigest         `cbor:"5,keyasint,omitzero"`
	// Deleted marks a namespace whose content is being removed. Its path is free.
	Deleted bool `cbor:"6,keyasint,omitempty"`
	// Returning marks a namespace whose content an undo is bringing back. It is locked meanwhile, so that no
	// request finds a login without its MFA, or a group without its denies.
	Returning bool `cbor:"20,keyasint,omitempty"`

	Limits       Limits   `cbor:"7,keyasint,omitzero"` // as the parent has configured them; see OwnLimits
	ReserveStart Reserves `cbor:"8,keyasint,omitzero"`
	// LockDepth is the Depth of the namespace whose token has set the lock.
	LockDepth uint8 `cbor:"9,keyasint,omitempty"`

	Allowance Allowance `cbor:"12,keyasint,omitzero"`
	// OnlyAllowance marks an element of Table.KeptAllowances, which is no namespace.
	OnlyAllowance bool `cbor:"13,keyasint,omitempty"`
}

// HasLock reports whether the namespace has a lock of its own.
func (n *Namespace) HasLock() bool { return n.Lock != KeyDigest{} || n.Returning }

// Name returns the last segment of the path.
func (n *Namespace) Name() string {
	path := strings.TrimSuffix(n.Path, "/")
	return path[strings.LastIndexByte(path, '/')+1:]
}

// Depth returns the number of segments of the path.
func (n *Namespace) Depth() int { return strings.Count(n.Path, "/") }

// Contains reports whether other is n or lies below it. Both must be of one Table, and not deleted.
func (n *Namespace) Contains(other *Namespace) bool { return strings.HasPrefix(other.Path, n.Path) }

// RootNamespace returns the row of Root, which no Table stores. Callers must not modify it.
func RootNamespace() *Namespace { return &rootNamespace }

var rootNamespace = Namespace{ID: Root}

// Table holds the namespaces. The zero Table has only the root namespace. A copy is immutable.
type Table struct {
	rows     ordered.Tree[*Namespace] // by ID, with the deleted ones
	children ordered.Tree[*Namespace] // by childKey
	deleted  ordered.Tree[*Namespace] // by ID
	kept     ordered.Tree[Allowance]  // by ID; see KeepAllowance
}

func childKey(parent ID, name string) string { return string(parent) + "/" + name }

// Len returns the number of rows.
func (t Table) Len() int { return ordered.Len(t.rows) }

// Footprint returns the estimated memory of the rows.
func (t Table) Footprint() int { return ordered.Weight(t.rows) + ordered.Weight(t.kept) }

// Rows returns all rows in the order of their IDs, with those of deleted namespaces.
func (t Table) Rows() []*Namespace { return ordered.Values(t.rows) }

// Row returns the row with that ID, also that of a deleted namespace, or nil.
func (t Table) Row(id ID) *Namespace { return ordered.At(t.rows, string(id)) }

// ByID returns all rows as an immutable map.
func (t Table) ByID() ordered.Tree[*Namespace] { return t.rows }

// Used reports whether a row has that ID.
func (t Table) Used(id ID) bool { return t.Row(id) != nil }

// Get returns a namespace, or nil if it does not exist or is deleted.
func (t Table) Get(id ID) *Namespace {
	if id == Root {
		return RootNamespace()
	}
	if n := ordered.At(t.rows, string(id)); n != nil && !n.Deleted {
		return n
	}
	return nil
}

// IsWhole reports whether a namespace exists, and is not Returning.
func (t Table) IsWhole(id ID) bool {
	n := t.Get(id)
	return n != nil && !n.Returning
}

// Child returns the child of a namespace that has the name, or nil.
func (t Table) Child(parent ID, name string) *Namespace {
	if t.Len() == 0 || name == "auth" || name == "sys" { // most requests end here
		return nil
	}
	return ordered.At(t.children, childKey(parent, name))
}

// Children yields the children of a namespace, sorted by name.
func (t Table) Children(parent ID, yield func(*Namespace) bool) {
	ordered.From(t.children, childKey(parent, ""), func(_ string, n *Namespace) bool {
		return n.Parent == parent && yield(n)
	})
}

// HasChildren reports whether a namespace has a child.
func (t Table) HasChildren(parent ID) (found bool) {
	t.Children(parent, func(*Namespace) bool { found = true; return false })
	return found
}

// Descend follows the segments of a path as long as they name namespaces below from. It returns the last
// one, and the rest of the path. A segment counts only with the slash behind it.
func (t Table) Descend(from *Namespace, path string) (*Namespace, string) {
	for {
		name, rest, ok := strings.Cut(path, "/")
		child := t.Child(from.ID, name)
		if !ok || child == nil {
			return from, path
		}
		from, path = child, rest
	}
}

// Find returns the namespace at a path below from, or nil. Slashes around the path do not matter.
func (t Table) Find(from *Namespace, path string) *Namespace {
	if path = strings.Trim(path, "/"); path == "" {
		return from
	}
	if n, rest := t.Descend(from, path+"/"); rest == "" {
		return n
	}
	return nil
}

// Reaches reports whether both namespaces exist, and inner is outer or lies below it.
func (t Table) Reaches(outer, inner ID) bool {
	a, b := t.Get(outer), t.Get(inner)
	return a != nil && b != nil && a.Contains(b)
}

// LockOver returns the outermost locked namespace among n and its ancestors, or nil.
func (t Table) LockOver(n *Namespace) (locked *Namespace) {
	for ; n != nil && n.ID != Root; n = t.Get(n.Parent) {
		if n.HasLock() {
			locked = n
		}
	}
	return locked
}

// IsAboveLocks reports whether a token of outer could open all locks on n and its ancestors without their keys: outer
// lies above each of them, and none was set from further up.
func (t Table) IsAboveLocks(outer ID, n *Namespace) bool {
	for ; n != nil && n.ID != Root; n = t.Get(n.Parent) {
		if n.HasLock() && (n.Returning || !t.Reaches(outer, n.Parent) || t.Get(outer).Depth() > int(n.LockDepth)) {
			return false
		}
	}
	return true
}

// LockAgainst returns a locked namespace among n and its ancestors whose lock a token from the given depth cannot
// take over, because a token from that depth or above has set it. The result is nil if there is none.
func (t Table) LockAgainst(n *Namespace, depth uint8) (locked *Namespace) {
	for ; n != nil && n.ID != Root; n = t.Get(n.Parent) {
		if n.HasLock() && n.LockDepth <= depth {
			locked = n
		}
	}
	return locked
}

// NextDeleted returns the deleted namespace whose content is removed first, or nil.
func (t Table) NextDeleted() (next *Namespace) {
	ordered.From(t.deleted, "", func(_ string, n *Namespace) bool { next = n; return false })
	return next
}

// rowBytes is the estimated memory of a row and its index entries, without their texts.
const rowBytes = 192 + 2*footprint.TreeEntry

// Put returns a Table with the row n.
func (t Table) Put(n Namespace) Table {
	id, child := string(n.ID), childKey(n.Parent, n.Name())
	size := rowBytes + footprint.Texts(id, string(n.Parent), n.Path, child) + footprint.Map(n.Metadata, footprint.Texts)
	t.rows = ordered.Put(t.rows, id, &n, size+n.Allowance.Footprint())
	if !n.Deleted {
		t.children = ordered.Put(t.children, child, &n, 0)
		return t
	}
	if old := ordered.At(t.children, child); old != nil && old.ID == n.ID {
		t.children = ordered.Delete(t.children, child)
	}
	t.deleted = ordered.Put(t.deleted, id, &n, 0)
	return t
}

// Remove returns a Table without the row of a deleted namespace.
func (t Table) Remove(id ID) Table {
	t.rows, t.deleted = ordered.Delete(t.rows, string(id)), ordered.Delete(t.deleted, string(id))
	return t
}

// Check verifies that the namespaces form a tree, and that each has a path of its own.
func (t Table) Check() error {
	for _, n := range t.Rows() {
		parent := t.Get(n.Parent)
		switch {
		case !n.ID.IsGenerated() || !ValidName(n.Name()) || n.Depth() > MaxDepth:
			return fmt.Errorf("namespace %q has the ID %q", n.Path, n.ID)
		case !n.Limits.Valid():
			return fmt.Errorf("namespace %q has the limits %+v", n.Path, n.Limits)
		case n.Deleted:
		case parent == nil || n.Path != parent.Path+n.Name()+"/":
			return fmt.Errorf("namespace %q is not below its parent %s", n.Path, n.Parent)
		case t.Child(n.Parent, n.Name()) != n:
			return fmt.Errorf("two namespaces have the path %q", n.Path)
		}
	}
	return nil
}
