package fsm

import (
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/internal/core"
)

// Restorer builds a Machine from the rows of a snapshot.
type Restorer struct{ core *core.Restorer }

// NewRestorer returns an empty Restorer.
func NewRestorer() *Restorer { return &Restorer{registry.NewRestorer()} }

// Finish returns the restored machine after verifying its invariants.
func (r *Restorer) Finish() (*Machine, error) { return wrapMachine(r.core.Finish()) }

// Link returns the restored machine, and the checks that must pass before it is used.
func (r *Restorer) Link() (*Machine, []func() error, error) {
	linked, checks, err := r.core.Link()
	m, err := wrapMachine(linked, err)
	return m, checks, err
}

// Add adds the next row, given its kind and CBOR body.
func (r *Restorer) Add(kind RowKind, body []byte) error { return r.core.Add(kind, body) }

// AddTokens adds decoded rows of kind RowToken.
func (r *Restorer) AddTokens(rows []forest.TokenRow) error { return r.core.AddTokens(rows) }

// AddTokenBatch is AddTokens for rows that another goroutine may have prepared.
func (r *Restorer) AddTokenBatch(batch *forest.Batch) error { return r.core.AddTokenBatch(batch) }
