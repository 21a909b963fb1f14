// Package namespace defines the namespaces, and the keys under which they store their names.
//
// Contract: all namespaces share the tables of the state. Each stores a name under a key that no name of
// another namespace has:
//
//	root      kv/app
//	another   /NS\x7f4f1c9a07be52d386/kv/app
//	          └Mark─┘└───── ID ─────┘ └name┘
//
// Snapshots, epochs, origins, revoked paths and restores treat keys as opaque texts, so they cannot confuse
// equal names of two namespaces. The keys of one namespace are one range of an ordered table. The root
// namespace cannot use a name that starts with Mark. Keys are not for people; see Table.Show.
package namespace

import (
	"encoding/binary"
	"encoding/hex"
	"io"
	"iter"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/fsm/ordered"
)

// ID identifies a namespace. It is random, so not even a restore leads to its reuse. The zero ID is
// invalid, and its methods panic: code that forgets the namespace must not act on the root namespace.
type ID string

const (
	// Root is the namespace that every cluster has.
	Root ID = "root"
	// All is no namespace. It reads the whole cluster, and its names are the keys.
	All ID = "*"
)

// Mark starts each key outside of the root namespace. AfterMark is the first text behind all of them.
//
// No name of an earlier release starts with Mark: those of policies have no capital letter, those of entities and
// groups have no control character, and no other starts with a slash. Origins can hold this one.
const (
	Mark      = "/NS\x7f"
	AfterMark = "/NS\x80"
)

const (
	idLength     = 16
	prefixLength = len(Mark) + idLength + 1
)

// NewID returns a random ID.
func NewID(random io.Reader) (ID, error) {
	var b [idLength / 2]byte
	_, err := io.ReadFull(random, b[:])
	return ID(hex.EncodeToString(b[:])), err
}

// IsGenerated reports whether NewID can return id.
func (id ID) IsGenerated() bool {
	return len(id) == idLength && strings.Trim(string(id), "0123456789abcdef") == ""
}

// Number returns a generated ID in 8 bytes, for tables without pointers. It is 0 for Root.
func (id ID) Number() uint64 {
	n, _ := strconv.ParseUint(string(id), 16, 64)
	return n
}

// IDOfNumber is the inverse of ID.Number.
func IDOfNumber(n uint64) ID {
	if n == 0 {
		return Root
	}
	return ID(hex.EncodeToString(binary.BigEndian.AppendUint64(nil, n)))
}

// Prefix returns the start of all keys of the namespace.
func (id ID) Prefix() string { return id.Key("") }

// Key returns the key of a name. For a name that the root namespace cannot use, it returns a key that
// nothing has.
func (id ID) Key(name string) string {
	switch {
	case id == All, id == Root && !strings.HasPrefix(name, Mark):
		return name
	case id == "":
		panic("namespace: the zero ID was used")
	}
	return Mark + string(id) + "/" + name
}

// Keys returns the keys of the names. The result may be names itself.
func (id ID) Keys(names []string) []string {
	if id == Root || id == All {
		return names
	}
	keys := make([]string, len(names))
	for i, name := range names {
		keys[i] = id.Key(name)
	}
	return keys
}

// Qualify replaces names by their keys, and leaves empty ones alone. It changes nothing in the root
// namespace, and reports false if that cannot use one of the names.
func (id ID) Qualify(names ...*string) bool {
	for _, name := range names {
		switch {
		case name == nil || *name == "":
		case id != Root:
			*name = id.Key(*name)
		case strings.HasPrefix(*name, Mark):
			return false
		}
	}
	return true
}

// Name is the inverse of Key. ok is false for a key of another namespace.
func (id ID) Name(key string) (name string, ok bool) {
	switch id {
	case All:
		return key, true
	case "":
		panic("namespace: the zero ID was used")
	}
	owner, name := Split(key)
	return name, owner == id
}

// Owns reports whether a key belongs to the namespace.
func (id ID) Owns(key string) bool {
	_, ok := id.Name(key)
	return ok
}

// Split returns the namespace of a key, and the name that it has there.
func Split(key string) (ID, string) {
	if len(key) < prefixLength || !strings.HasPrefix(key, Mark) || key[prefixLength-1] != '/' {
		return Root, key
	}
	return ID(key[len(Mark) : prefixLength-1]), key[prefixLength:]
}

// Of returns the namespace of a key.
func Of(key string) ID {
	id, _ := Split(key)
	return id
}

// NameOf returns a key without its namespace.
func NameOf(key string) string {
	_, name := Split(key)
	return name
}

// Entries yields the names and values that a namespace has in a table, in order. It does not visit the
// entries of other namespaces.
func Entries[V any](t ordered.Tree[V], id ID) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) { Walk(t, id, yield) }
}

// Walk is Entries without an allocation.
func Walk[V any](t ordered.Tree[V], id ID, yield func(name string, v V) bool) {
	prefix, skips := id.Prefix(), false
	ordered.From(t, prefix, func(key string, v V) bool {
		if skips = id == Root && strings.HasPrefix(key, Mark); skips {
			return false
		}
		name, ok := strings.CutPrefix(key, prefix)
		return ok && yield(name, v)
	})
	if skips {
		ordered.From(t, AfterMark, yield)
	}
}
