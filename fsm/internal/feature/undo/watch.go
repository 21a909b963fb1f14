package undo

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/token"
)

// The bounds of a Watch. A full one forgets everything, which costs each undo one more round.
const (
	watchLifetime      = time.Minute // after the last command of an undo
	maxWatchedNames    = 1 << 16
	maxWatchedName     = 128 // longer names count by their start
	maxWatchConditions = 128 // of all filters; a step evaluates them for each token
)

// Watch notes what commands end while an undo runs. At other times it is zero. A copy is immutable.
type Watch struct {
	WatchHeader
	names   ordered.Tree[uint64] // the index of the last command for each name
	filters []watchedFilter
}

// WatchHeader holds the single values of a Watch. The CBOR keys are on disk: never reuse one.
type WatchHeader struct {
	Until token.Instant `cbor:"1,keyasint"`
	// Floor is the index after which the watch has seen every command.
	Floor uint64 `cbor:"2,keyasint"`
	// Run is the undo that has made the last step, at the index Stepped.
	Run     string `cbor:"3,keyasint,omitempty"`
	Stepped uint64 `cbor:"4,keyasint,omitempty"`
	// Inserted is Forest.Created at the opening. A later token that was created by the time LastEnded
	// counts as returned. Epoch is that of the last return.
	Inserted  uint64        `cbor:"5,keyasint,omitempty"`
	LastEnded token.Instant `cbor:"6,keyasint,omitempty"`
	Epoch     uint64        `cbor:"7,keyasint,omitempty"`
}

// watchedName is the snapshot row of a name.
type watchedName struct {
	Name  []byte `cbor:"1,keyasint"`
	Index uint64 `cbor:"2,keyasint"`
}

// watchedFilter is a revocation by filter, and its snapshot row.
type watchedFilter struct {
	Revocation core.RecentRevocation `cbor:"1,keyasint"`
	Index      uint64                `cbor:"2,keyasint"`
	Epoch      uint64                `cbor:"3,keyasint"`
}

func watchOf(m *core.Machine) *Watch { return core.AreaOf[*Watch](m) }

func (w *Watch) isOpen() bool { return w.Until != 0 }

func (w *Watch) keepOpen(m *core.Machine) {
	if !w.isOpen() {
		w.Floor, w.Inserted = m.Index(), m.Tokens.Forest.Created()
	}
	w.Until = m.Meta.At.Add(watchLifetime)
}

// forget invalidates all plans from before index.
func (w *Watch) forget(index uint64) {
	*w = Watch{WatchHeader: w.WatchHeader}
	w.Floor = index
}

func shortName(name string) string { return name[:min(len(name), maxWatchedName)] }

func (w *Watch) addNames(index uint64, names ...string) {
	for _, name := range names {
		w.names = ordered.Put(w.names, strings.Clone(shortName(name)), index, 0)
	}
	if ordered.Len(w.names) > maxWatchedNames {
		w.forget(index)
	}
}

func (w *Watch) addFilter(f watchedFilter) {
	if w.filters = append(w.filters, f); w.conditions() > maxWatchConditions {
		w.forget(f.Index)
	}
}

func (w *Watch) conditions() (n int) {
	for _, f := range w.filters {
		n += len(f.Revocation.Bounded.Conditions())
	}
	return n
}

// sawAfter reports whether a command after index has one of the names.
func (w *Watch) sawAfter(index uint64, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return ordered.At(w.names, shortName(name)) > index })
}

func (w *Watch) Sweep(m *core.Machine) {
	if w.isOpen() && w.Until <= m.Meta.At {
		*w = Watch{}
	}
}

func (w *Watch) Check(m *core.Machine) error {
	names, conditions := ordered.Len(w.names), w.conditions()
	if names > maxWatchedNames || conditions > maxWatchConditions || !w.isOpen() && names+conditions > 0 ||
		max(w.Floor, w.Stepped) > m.Index() {
		return fmt.Errorf("the undo watch %+v has %d names and %d conditions", w.WatchHeader, names, conditions)
	}
	return nil
}

// Merge closes the watch, because no plan outlasts a restore.
func (w *Watch) Merge(*core.RestoreMerge) { *w = Watch{} }

// Memory counts nothing: the watch is bounded and brief, and must not make the budget refuse other work.
func (*Watch) Memory() []core.MemoryCount { return nil }

func (*Watch) BelongsTo() core.Side                   { return core.Data }
func (w *Watch) Freeze(*core.Machine) core.FrozenArea { return *w }
func (Watch) Portable() core.FrozenArea               { return nil }

// The kinds of the snapshot rows of a Watch.
const (
	RowWatch         core.RowKind = 210
	RowWatchedName   core.RowKind = 211
	RowWatchedFilter core.RowKind = 212
)

func (w *Watch) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{
		core.NewRowType(RowWatch, "undo_watch", func(h WatchHeader) error { w.WatchHeader = h; return nil }),
		core.NewRowType(RowWatchedName, "undo_watch_names", func(n watchedName) error {
			w.names = ordered.Put(w.names, string(n.Name), n.Index, 0)
			return nil
		}),
		core.NewRowType(RowWatchedFilter, "undo_watch_filters", func(row watchedFilter) error {
			f, err := row.Revocation.Dialect.Parse(row.Revocation.Filter)
			if err == nil {
				row.Revocation.Bounded = f.Bounded()
				w.filters = append(w.filters, row)
			}
			return err
		}),
	}
}

func (w Watch) Rows() []core.RowSet {
	names := func(yield func(watchedName) bool) {
		ordered.From(w.names, "", func(name string, index uint64) bool { return yield(watchedName{[]byte(name), index}) })
	}
	return []core.RowSet{
		core.RowIf(w.isOpen(), RowWatch, w.WatchHeader), core.RowsFrom(RowWatchedName, names),
		core.RowsOf(RowWatchedFilter, w.filters),
	}
}
