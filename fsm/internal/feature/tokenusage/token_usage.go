package tokenusage

import (
	"fmt"
	"time"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// MaxUsageReports is the largest number of reports in one RecordUsage.
const MaxUsageReports = 512

// Usage holds the request counts of the tokens with TrackUsage. A token gets its entry with its
// first request. A copy is immutable.
type Usage struct{ byToken ordered.Tree[usage.Packed] }

// Of returns the request counts of tokens.
func Of(m *core.Machine) *Usage { return core.AreaOf[*Usage](m) }

// Of returns the usage of a token, which is zero before its first request.
func (u Usage) Of(h token.Hash) usage.History { return ordered.At(u.byToken, string(h[:])).Unpack() }

// Len returns the number of tokens with recorded requests.
func (u Usage) Len() int { return ordered.Len(u.byToken) }

func (u *Usage) put(h token.Hash, history usage.History) {
	core.PutCounted(&u.byToken, string(h[:]), history.Pack(), usageFootprint)
}

func usageFootprint(p usage.Packed) int {
	return footprint.TreeEntry + len(token.Hash{}) + footprint.Text(len(p))
}

// RecordUsage adds the requests that one node has counted. It ignores tokens that are gone. While
// the memory budget is full, it skips the tokens without an entry; Result.Count is the number of
// their requests.
type RecordUsage struct {
	Reports []usage.Report `cbor:"1,keyasint"`
}

func (*RecordUsage) Kind() core.Kind                      { return KindRecordUsage }
func (*RecordUsage) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*RecordUsage) Traits() core.Traits                  { return core.Traits{OperatesCluster: true} }

func (*RecordUsage) Needs() core.Requirement {
	return core.Since(core.UsageVersion, refusal.UsageUnsupported)
}

func (c *RecordUsage) Apply(m *core.Machine, _ *core.ApplyContext) (result core.Result) {
	if len(c.Reports) > MaxUsageReports {
		return core.Refuse(core.Invalid, refusal.TooManyUsageReports, MaxUsageReports)
	}
	u, full := Of(m), m.MemoryFull()
	for _, r := range c.Reports {
		if !tracksUsage(&m.Tokens, r.Token) {
			continue
		}
		old, known := ordered.Get(u.byToken, string(r.Token[:]))
		if full && !known {
			result.Count += r.Counts.Allowed + r.Counts.Refused
			continue
		}
		r.Last = min(max(r.Last, 0), m.Date()) // a fast clock must not push days out of the history
		u.put(r.Token, old.Unpack().Add(&r))
	}
	return result
}

// tracksUsage reports whether a token is stored and has TrackUsage.
func tracksUsage(ts *core.Tokens, h token.Hash) bool {
	ref := ts.Forest.Find(h)
	return ref != 0 && ts.Forest.Token(ref).TracksUsage()
}

func (u *Usage) RemoveToken(h token.Hash) {
	if _, ok := ordered.Get(u.byToken, string(h[:])); ok {
		u.byToken = ordered.Delete(u.byToken, string(h[:]))
	}
}

func (u *Usage) ReturnTo(now token.Date) {
	var h usage.History
	for key, p := range ordered.All(u.byToken) {
		if p.UnpackInto(&h); h.Last > now.Add(time.Minute) { // a small lead passes by itself
			u.put(token.Hash([]byte(key)), h.ReturnTo(now))
		}
	}
}

func (u *Usage) Check(m *core.Machine) error {
	for row := range u.usageRows {
		if !tracksUsage(&m.Tokens, row.Token) {
			return fmt.Errorf("usage of token %s, which is missing or does not track it", row.Token)
		}
		if err := row.History.Check(); err != nil {
			return fmt.Errorf("usage of token %s: %w", row.Token, err)
		}
	}
	return core.CheckCounted("usage histories", u.byToken, usageFootprint)
}

func (*Usage) BelongsTo() core.Side { return core.Data }
func (*Usage) Scoped()              {}

// Merge keeps the present counts of the restored tokens, because a restore does not undo requests.
func (u *Usage) Merge(mg *core.RestoreMerge) {
	if !mg.Preview && len(mg.Restored.Calendar().Eras()) > 0 { // the snapshot may be from a wrong clock
		u.ReturnTo(mg.Restored.Date())
	}
	if mg.Preview || !mg.SameCluster {
		return
	}
	for key, p := range ordered.All(Of(mg.Present).byToken) {
		if tracksUsage(&mg.Restored.Tokens, token.Hash([]byte(key))) {
			core.PutCounted(&u.byToken, key, p, usageFootprint)
		}
	}
}

func (u *Usage) Memory() []core.MemoryCount {
	return core.CountedAs("usage", func() int { return ordered.Weight(u.byToken) })
}

// RowUsage is the kind of a UsageRow.
const RowUsage core.RowKind = 15

// UsageRow is the usage of one token in a snapshot.
type UsageRow struct {
	Token   token.Hash    `cbor:"1,keyasint"`
	History usage.History `cbor:"2,keyasint"`
}

func (u *Usage) RowTypes(*core.Restorer) []core.RowType {
	return []core.RowType{core.NewRowType(RowUsage, "token_usage", func(row UsageRow) error {
		if err := row.History.Check(); err != nil {
			return fmt.Errorf("usage of token %s: %w", row.Token, err)
		}
		return core.PutUnique(&u.byToken, string(row.Token[:]), row.History.Pack(), usageFootprint)
	})}
}

func (u *Usage) Freeze(*core.Machine) core.FrozenArea { return *u }
func (Usage) Portable() core.FrozenArea               { return nil }
func (u Usage) Rows() []core.RowSet                   { return []core.RowSet{core.RowsFrom(RowUsage, u.usageRows)} }

func (u Usage) usageRows(yield func(UsageRow) bool) {
	ordered.From(u.byToken, "", func(key string, p usage.Packed) bool {
		return yield(UsageRow{token.Hash([]byte(key)), p.Unpack()})
	})
}
