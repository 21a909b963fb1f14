package fsm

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

// rowType describes one kind of snapshot rows.
type rowType struct {
	kind RowKind
	name string // as `grove operator raft snapshot inspect` shows it
	// restore adds a row to the machine of a Restorer, given its CBOR body.
	restore func(body []byte) error
}

// RowNames returns the display name of each kind of snapshot rows.
func RowNames() map[RowKind]string {
	names := map[RowKind]string{}
	for kind, t := range NewRestorer().types { // order: fills a map
		names[kind] = t.name
	}
	return names
}

// decoding returns a rowType.restore that decodes the body and passes it to add.
func decoding[T any](add func(T) error) func(body []byte) error {
	return func(body []byte) error {
		var row T
		if err := decMode.Unmarshal(body, &row); err != nil {
			return err
		}
		return add(row)
	}
}

// rowSet holds all snapshot rows of one kind.
type rowSet struct {
	kind RowKind
	// each yields the rows in canonical order. It stops at the first error of yield and returns it.
	each func(yield func(row any) error) error
}

// rowsFrom returns the rows that an iterator yields.
func rowsFrom[T any](kind RowKind, rows iter.Seq[T]) rowSet {
	return rowSet{kind, func(yield func(any) error) error {
		for row := range rows {
			if err := yield(row); err != nil {
				return err
			}
		}
		return nil
	}}
}

// rowsOf returns the rows in a list.
func rowsOf[T any](kind RowKind, rows []T) rowSet { return rowsFrom(kind, slices.Values(rows)) }

// values yields the values of a sequence of keys and values.
func values[V any](all func(yield func(string, V) bool)) iter.Seq[V] {
	return func(yield func(V) bool) { all(func(_ string, v V) bool { return yield(v) }) }
}

// rowIf returns one row if exists is true, and otherwise none.
func rowIf[T any](exists bool, kind RowKind, row T) rowSet {
	if !exists {
		return rowsOf[T](kind, nil)
	}
	return rowsOf(kind, []T{row})
}

func insertUnique[K comparable, V any](dst map[K]V, k K, v V) error {
	if _, ok := dst[k]; ok {
		return fmt.Errorf("duplicate key %v", k)
	}
	dst[k] = v
	return nil
}

// putUnique is insertUnique for an ordered map.
func putUnique[V any](dst *ordered.Tree[V], key string, v V, size func(V) int) error {
	if _, ok := ordered.Get(*dst, key); ok {
		return fmt.Errorf("duplicate key %v", key)
	}
	putCounted(dst, key, v, size)
	return nil
}

// sortedValues returns the values of a map in the order of its keys.
func sortedValues[V any](src map[string]V) []V {
	vs := make([]V, 0, len(src))
	for _, k := range slices.Sorted(maps.Keys(src)) {
		vs = append(vs, src[k])
	}
	return vs
}
