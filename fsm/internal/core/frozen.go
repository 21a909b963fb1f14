package core

import (
	"cmp"
	"slices"

	"github.com/tokengrove/grove/fsm/forest"
)

// Frozen is an immutable copy of a Machine at one log index. Any goroutine may read it while the
// machine continues.
type Frozen struct {
	registry *Registry
	header   HeaderRow
	areas    []FrozenArea
}

// Freeze returns an immutable copy. It must run on the machine's writer. It copies the page tables
// of the forest and of the idempotency records, the results and deaths that are under way, and the
// small tables of the cluster's membership. All other tables are shared.
func (m *Machine) Freeze() *Frozen {
	f := &Frozen{
		registry: m.Registry,
		header: HeaderRow{
			Index: m.Meta.Index, At: m.Meta.At, Epoch: m.Rules.Epoch,
			ClusterID: m.Meta.Cluster.ClusterID, ClusterName: m.Meta.Cluster.ClusterName, Salt: m.Meta.Cluster.Salt,
			Floor: m.Rules.Changes.Floor, Version: m.Meta.Version,
		},
		areas: make([]FrozenArea, len(m.Areas.All)),
	}
	for i, a := range m.Areas.All {
		f.areas[i] = a.Freeze(m)
	}
	f.header.Forest = f.Forest().Header()
	return f
}

// FrozenOf returns the frozen area of type T. It is zero if Portable has left the area out.
func FrozenOf[T FrozenArea](f *Frozen) (none T) {
	for _, a := range f.areas {
		if found, ok := a.(T); ok {
			return found
		}
	}
	return none
}

// Index returns the log index of the copy.
func (f *Frozen) Index() uint64 { return f.header.Index }

// Header returns the first snapshot row.
func (f *Frozen) Header() HeaderRow { return f.header }

// Portable returns the part of the state that restore.Merge takes from a snapshot. The index of the
// result is 0, so its storage entries have no versions.
//
// The hash of this part is the same before and after a restore, also in another cluster. It differs
// if the restore keeps locks, signing keys, failed logins, leases, certificates, disabled entities
// or storage entries, or if the snapshot is from before IdentityVersion.
func (f *Frozen) Portable() *Frozen {
	p := &Frozen{registry: f.registry, header: HeaderRow{Salt: f.header.Salt, Forest: f.header.Forest}}
	for _, a := range f.areas {
		if part := a.Portable(); part != nil {
			p.areas = append(p.areas, part)
		}
	}
	return p
}

// rowSets returns the rows of all areas in the order of a snapshot.
func (f *Frozen) rowSets() []RowSet {
	sets := []RowSet{RowsOf(RowHeader, []HeaderRow{f.header})}
	for _, a := range f.areas {
		sets = append(sets, a.Rows()...)
	}
	slices.SortFunc(sets, func(a, b RowSet) int { return cmp.Compare(a.Kind, b.Kind) })
	return sets
}

// Rows yields every row in canonical order: equal states yield equal rows on every replica. It
// stops at the first error of yield and returns it.
func (f *Frozen) Rows(yield func(RowKind, any) error) error {
	for _, set := range f.rowSets() {
		if err := set.Each(func(row any) error { return yield(set.Kind, row) }); err != nil {
			return err
		}
	}
	return nil
}

// Encoded yields the CBOR body of each row, in the order of Rows. A body is valid until the next
// one.
func (f *Frozen) Encoded(yield func(kind RowKind, body []byte) error) (err error) {
	var body []byte
	for _, set := range f.rowSets() {
		if set.Kind == RowToken { // there may be millions, so they avoid reflection
			err = f.Forest().Tokens(func(t forest.TokenRow) (err error) {
				if body, err = appendTokenRow(body[:0], &t); err != nil {
					return err
				}
				return yield(RowToken, body)
			})
		} else {
			err = set.Each(func(row any) (err error) {
				if body, err = appendRow(body[:0], set.Kind, row); err != nil {
					return err
				}
				return yield(set.Kind, body)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}
