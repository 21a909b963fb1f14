package core

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// RowKind is the kind of a snapshot row. Each area declares its own, and a snapshot holds the
// rows in the order of their kinds. The numbers are on disk: never reuse one.
type RowKind uint8

// RowHeader is the kind of the first row, a HeaderRow.
const RowHeader RowKind = 1

// HeaderRow is the first row. It holds the identity, time and counters.
type HeaderRow struct {
	Index       uint64        `cbor:"1,keyasint"`
	At          token.Instant `cbor:"2,keyasint"`
	Epoch       uint64        `cbor:"3,keyasint"`
	ClusterID   string        `cbor:"4,keyasint"`
	ClusterName string        `cbor:"5,keyasint"`
	Salt        token.Salt    `cbor:"6,keyasint"`
	Forest      forest.Header `cbor:"7,keyasint"`
	Floor       uint64        `cbor:"8,keyasint,omitempty"` // see change.Log
	// Version is the cluster version, omitted if 0. It is in the first row, so that a build that is
	// too old reports that instead of an unknown row.
	Version uint32 `cbor:"9,keyasint,omitempty"`
}

// RowType describes one kind of snapshot rows.
type RowType struct {
	kind RowKind
	name string // as `grove operator raft snapshot inspect` shows it
	// restore adds a row to the machine of a Restorer, given its CBOR body.
	restore func(body []byte) error
}

// RowNames returns the display name of each kind of snapshot rows.
func (r *Registry) RowNames() map[RowKind]string {
	names := map[RowKind]string{}
	for kind, t := range r.NewRestorer().types { // order: fills a map
		names[kind] = t.name
	}
	return names
}

// NewRowType describes rows that are decoded and passed to add.
func NewRowType[T any](kind RowKind, name string, add func(T) error) RowType {
	return RowType{kind, name, func(body []byte) error {
		var row T
		if err := DecMode.Unmarshal(body, &row); err != nil {
			return err
		}
		return add(row)
	}}
}

// RowSet holds all snapshot rows of one kind.
type RowSet struct {
	Kind RowKind
	// Each yields the rows in canonical order. It stops at the first error of yield and returns it.
	Each func(yield func(row any) error) error
}

// RowsFrom returns the rows that an iterator yields.
func RowsFrom[T any](kind RowKind, rows iter.Seq[T]) RowSet {
	return RowSet{kind, func(yield func(any) error) error {
		for row := range rows {
			if err := yield(row); err != nil {
				return err
			}
		}
		return nil
	}}
}

// RowsOf returns the rows in a list.
func RowsOf[T any](kind RowKind, rows []T) RowSet { return RowsFrom(kind, slices.Values(rows)) }

// Values yields the values of a sequence of keys and values.
func Values[V any](all func(yield func(string, V) bool)) iter.Seq[V] {
	return func(yield func(V) bool) { all(func(_ string, v V) bool { return yield(v) }) }
}

// RowIf returns one row if exists is true, and otherwise none.
func RowIf[T any](exists bool, kind RowKind, row T) RowSet {
	if !exists {
		return RowsOf[T](kind, nil)
	}
	return RowsOf(kind, []T{row})
}

// InsertUnique adds the row of a snapshot to a map, and refuses a duplicate.
func InsertUnique[K comparable, V any](dst map[K]V, k K, v V) error {
	if _, ok := dst[k]; ok {
		return fmt.Errorf("duplicate key %v", k)
	}
	dst[k] = v
	return nil
}

// PutUnique is InsertUnique for an ordered map.
func PutUnique[V any](dst *ordered.Tree[V], key string, v V, size func(V) int) error {
	if _, ok := ordered.Get(*dst, key); ok {
		return fmt.Errorf("duplicate key %v", key)
	}
	PutCounted(dst, key, v, size)
	return nil
}

// SortedValues returns the values of a map in the order of its keys.
func SortedValues[V any](src map[string]V) []V {
	vs := make([]V, 0, len(src))
	for _, k := range slices.Sorted(maps.Keys(src)) {
		vs = append(vs, src[k])
	}
	return vs
}
