package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/forest"
)

// Restorer builds a Machine from the rows of a snapshot.
type Restorer struct {
	Machine *Machine
	forest  *forest.Builder
	types   map[RowKind]RowType
	last    RowKind
}

// NewRestorer returns an empty Restorer.
func (registry *Registry) NewRestorer() *Restorer {
	r := &Restorer{Machine: registry.NewMachine(), forest: forest.NewBuilder()}
	r.Machine.Tokens.Forest = nil // until Link
	r.types = map[RowKind]RowType{RowHeader: NewRowType(RowHeader, "header", r.addHeader)}
	for _, a := range r.Machine.Areas.All {
		for _, t := range a.RowTypes(r) {
			if err := InsertUnique(r.types, t.kind, t); err != nil {
				panic(fmt.Sprintf("two areas have rows of kind %d", t.kind))
			}
		}
	}
	return r
}

// Add adds the next row, given its kind and CBOR body. Rows must come in the order of Frozen.Rows.
// Unknown kinds and fields are errors.
func (r *Restorer) Add(kind RowKind, body []byte) error {
	if kind == RowToken {
		var row forest.TokenRow
		if err := DecodeTokenRow(string(body), &row); err != nil {
			return err
		}
		return r.AddTokens([]forest.TokenRow{row})
	}
	if err := r.checkOrder(kind); err != nil {
		return err
	}
	t, ok := r.types[kind]
	if !ok {
		return fmt.Errorf("snapshot row of kind %d: unknown kind", kind)
	}
	if err := t.restore(body); err != nil {
		return fmt.Errorf("snapshot row of kind %d: %w", kind, err)
	}
	return nil
}

// AddTokens adds decoded rows of kind RowToken. Their memory may be reused afterwards.
func (r *Restorer) AddTokens(rows []forest.TokenRow) error {
	return r.addTokens(func() error { return r.forest.Add(rows...) })
}

// AddTokenBatch is AddTokens for rows that another goroutine may have prepared. It empties the batch.
func (r *Restorer) AddTokenBatch(batch *forest.Batch) error {
	return r.addTokens(func() error { return r.forest.AddBatch(batch) })
}

func (r *Restorer) addTokens(add func() error) error {
	if err := r.checkOrder(RowToken); err != nil {
		return err
	}
	if err := add(); err != nil {
		return fmt.Errorf("snapshot row of kind %d: %w", RowToken, err)
	}
	return nil
}

// checkOrder returns an error if a row of that kind may not follow the last one.
func (r *Restorer) checkOrder(kind RowKind) error {
	isHeader, isFirst := kind == RowHeader, r.last == 0
	if kind < r.last || isHeader != isFirst {
		return fmt.Errorf("snapshot row of kind %d after one of kind %d", kind, r.last)
	}
	r.last = kind
	return nil
}

func (r *Restorer) addHeader(h HeaderRow) error {
	if err := checkClusterVersion(h.Version); err != nil {
		return err
	}
	m := r.Machine
	m.Meta.Index, m.Meta.At = h.Index, h.At
	m.Meta.Version = h.Version
	m.Rules.Epoch, m.Rules.Changes.Floor = h.Epoch, h.Floor
	m.Meta.Cluster = ClusterIdentity{ClusterID: h.ClusterID, ClusterName: h.ClusterName, Salt: h.Salt}
	return r.forest.Header(h.Forest)
}

// Finish returns the restored machine after verifying its invariants.
func (r *Restorer) Finish() (*Machine, error) {
	m, checks, err := r.Link()
	if err != nil {
		return nil, err
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// Link returns the restored machine and the checks of the invariants that rows can violate. The
// machine must not be used before all checks have passed. The checks only read, and may run
// concurrently.
func (r *Restorer) Link() (*Machine, []func() error, error) {
	if r.last == 0 {
		return nil, nil, fmt.Errorf("snapshot has no header row")
	}
	for _, a := range r.Machine.Areas.All {
		if l, ok := a.(Linker); ok {
			if err := l.Link(r); err != nil {
				return nil, nil, err
			}
		}
	}
	r.Machine.RecountUsage()
	checks := r.Machine.checksWith(r.Machine.Tokens.Forest.ContentChecks())
	for i, check := range checks {
		checks[i] = func() error {
			if err := check(); err != nil {
				return fmt.Errorf("restored state: %w", err)
			}
			return nil
		}
	}
	return r.Machine, checks, nil
}

// Thaw returns a machine with the state of f. It reads all rows.
func (f *Frozen) Thaw() (*Machine, error) {
	r := f.registry.NewRestorer()
	if err := f.Encoded(r.Add); err != nil {
		return nil, err
	}
	return r.Finish()
}
