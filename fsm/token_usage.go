package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/fsm/usage"
)

// UsageVersion is the cluster version from which tokens and roles may have TrackUsage, and from
// which RecordUsage is accepted.
const UsageVersion = 6

// MaxUsageReports is the largest number of reports in one RecordUsage.
const MaxUsageReports = 512

// Usage holds the request counts of the tokens with TrackUsage. A token gets its entry with its
// first request. A copy is immutable.
type Usage struct{ byToken ordered.Tree[usage.Packed] }

// Usage returns the request counts of tokens.
func (m *Machine) Usage() Usage { return *areaOf[*Usage](m) }

// Of returns the usage of a token, which is zero before its first request.
func (u Usage) Of(h token.Hash) usage.History { return ordered.At(u.byToken, string(h[:])).Unpack() }

// Len returns the number of tokens with recorded requests.
func (u Usage) Len() int { return ordered.Len(u.byToken) }

func (u *Usage) put(h token.Hash, history usage.History) {
	putCounted(&u.byToken, string(h[:]), history.Pack(), usageFootprint)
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

func (*RecordUsage) Kind() Kind { return KindRecordUsage }

func (*RecordUsage) needs() requirement { return requirement{UsageVersion, refusal.UsageUnsupported} }

func (c *RecordUsage) apply(m *Machine, x *applyContext) (result Result) {
	if len(c.Reports) > MaxUsageReports {
		return refuse(Invalid, refusal.TooManyUsageReports, MaxUsageReports)
	}
	u, full := areaOf[*Usage](m), m.memoryFull()
	for _, r := range c.Reports {
		if !m.tokens.tracksUsage(r.Token) {
			continue
		}
		old, known := ordered.Get(u.byToken, string(r.Token[:]))
		if full && !known {
			result.Count += r.Counts.Allowed + r.Counts.Refused
			continue
		}
		r.Last = min(max(r.Last, 0), x.at) // a fast clock must not push days out of the history
		u.put(r.Token, old.Unpack().Add(&r))
	}
	return result
}

// tracksUsage reports whether a token is stored and has TrackUsage.
func (ts *Tokens) tracksUsage(h token.Hash) bool {
	ref := ts.forest.Find(h)
	return ref != 0 && ts.forest.Token(ref).TracksUsage()
}

func (u *Usage) removeToken(h token.Hash) {
	if _, ok := ordered.Get(u.byToken, string(h[:])); ok {
		u.byToken = ordered.Delete(u.byToken, string(h[:]))
	}
}

func (u *Usage) check(m *Machine) error {
	for row := range u.usageRows {
		if !m.tokens.tracksUsage(row.Token) {
			return fmt.Errorf("usage of token %s, which is missing or does not track it", row.Token)
		}
		if err := row.History.Check(); err != nil {
			return fmt.Errorf("usage of token %s: %w", row.Token, err)
		}
	}
	return checkCounted("usage histories", u.byToken, usageFootprint)
}

// merge keeps the present counts of the restored tokens, because a restore does not undo requests.
func (u *Usage) merge(mg *restoreMerge) {
	if mg.preview || !mg.sameCluster {
		return
	}
	for key, p := range ordered.All(mg.present.Usage().byToken) {
		if mg.restored.tokens.tracksUsage(token.Hash([]byte(key))) {
			putCounted(&u.byToken, key, p, usageFootprint)
		}
	}
}

func (u *Usage) memory() []memoryCount {
	return []memoryCount{{"usage", func() int { return ordered.Weight(u.byToken) }}}
}

// RowUsage is the kind of a UsageRow.
const RowUsage RowKind = 15

// UsageRow is the usage of one token in a snapshot.
type UsageRow struct {
	Token   token.Hash    `cbor:"1,keyasint"`
	History usage.History `cbor:"2,keyasint"`
}

func (u *Usage) rowTypes(*Restorer) []rowType {
	return []rowType{{RowUsage, "token_usage", decoding(func(row UsageRow) error {
		if err := row.History.Check(); err != nil {
			return fmt.Errorf("usage of token %s: %w", row.Token, err)
		}
		return putUnique(&u.byToken, string(row.Token[:]), row.History.Pack(), usageFootprint)
	})}}
}

func (u *Usage) freeze(*Machine) frozenArea { return *u }
func (Usage) portable() frozenArea          { return nil }
func (u Usage) rows() []rowSet              { return []rowSet{rowsFrom(RowUsage, u.usageRows)} }

func (u Usage) usageRows(yield func(UsageRow) bool) {
	ordered.From(u.byToken, "", func(key string, p usage.Packed) bool {
		return yield(UsageRow{token.Hash([]byte(key)), p.Unpack()})
	})
}
