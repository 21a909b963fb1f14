package fsm

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/notice"
	"github.com/tokengrove/grove/fsm/internal/view"
	"github.com/tokengrove/grove/fsm/token"
)

// Frozen is an immutable copy of a Machine at one log index. Any goroutine may read it while the
// machine continues. It has all queries of FrozenCluster and FrozenScope.
type Frozen struct {
	frozenCluster
	core *core.Frozen
}

func frozenOf(f *core.Frozen) *Frozen { return &Frozen{view.OfFrozen(f), f} }

// Freeze returns an immutable copy. It must run on the machine's writer.
func (m *Machine) Freeze() *Frozen { return frozenOf(m.core.Freeze()) }

// FrozenCovers is an immutable copy of the tokens that locks cover, and of the counts of tokens in budgets.
type FrozenCovers struct{ core *core.FrozenCovers }

// FreezeCovers adds the covers to f, which m.Freeze must have returned for the present index.
func (m *Machine) FreezeCovers(f *Frozen) FrozenCovers {
	return FrozenCovers{m.core.FreezeCovers(f.core)}
}

// Compare returns the differences from fresh, which was restored from the rows of the same index.
func (c FrozenCovers) Compare(fresh *Machine) error { return c.core.Compare(fresh.core) }

// Portable returns the part of the state that MergeClusterState takes from a snapshot.
func (f *Frozen) Portable() *Frozen { return frozenOf(f.core.Portable()) }

// Thaw returns a machine with the state of f. It reads all rows.
func (f *Frozen) Thaw() (*Machine, error) { return wrapMachine(f.core.Thaw()) }

// LastRestore returns the last restore, zero if there was none.
func (f *Frozen) LastRestore() LastRestore { return f.core.LastRestore() }

// Index returns the log index of the copy.
func (f *Frozen) Index() uint64 { return f.core.Index() }

// Rows yields every row in canonical order.
func (f *Frozen) Rows(yield func(RowKind, any) error) error { return f.core.Rows(yield) }

// Encoded yields the CBOR body of each row, in the order of Rows.
func (f *Frozen) Encoded(yield func(kind RowKind, body []byte) error) (err error) {
	return f.core.Encoded(yield)
}

// DueExpiries returns the expiries that a notice has to announce at now, earliest first.
func (f *Frozen) DueExpiries(n *NoticeState, now token.Instant) (due []Expiry, err error) {
	return notice.DueExpiries(f.core, n, now)
}
