package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// SessionIdle is the time for which a session is kept after its last proposal. No node repeats a
// proposal for that long.
const SessionIdle = 24 * time.Hour

// MaxSessions is the largest number of sessions of all nodes.
const MaxSessions = 4096

// MaxNodeSessions is the largest number of sessions of one node, from cluster version 1 on. Opening
// another one drops the session that was idle for the longest time. A node uses only its latest
// session, and frequent restarts of one node must not prevent others from opening theirs.
const MaxNodeSessions = 8

// Bounds of the results that one session keeps. MaxWindowBytes applies to results larger than
// largeResult, from cluster version 1 on. The last result may exceed it.
const (
	MaxWindow      = 1 << 16
	MaxWindowBytes = 256 << 20
	largeResult    = 4 << 10
)

// sessionTable holds the open sessions of all nodes.
type sessionTable map[SessionID]*session

func (t *sessionTable) Init(*Machine) { *t = sessionTable{} }

// session remembers the results of a node's proposals until that node has received them. A repeated
// proposal is applied once and returns the same result (the guarantee "exactly once", P5). These are
// the client sessions of the Raft thesis (section 6.3); the client is the node that proposes.
//
// Results below low were received and are forgotten. A delayed copy of such a proposal is refused,
// because it cannot be distinguished from one that was never applied.
type session struct {
	node    string
	low     uint64            // lowest sequence number whose result the node may still need
	used    token.Instant     // time of the last use
	results map[uint64]Result // by sequence number
	large   map[uint64]int    // sizes of results above largeResult
	bytes   int               // sum of large
}

// remember stores a result.
func (s *session) remember(seq uint64, r *Result) {
	kept := r.stored()
	s.results[seq] = kept
	if size := kept.size(); size > largeResult {
		if s.large == nil {
			s.large = map[uint64]int{}
		}
		s.large[seq] = size
		s.bytes += size
	}
}

// drop deletes a result, if it exists.
func (s *session) drop(seq uint64) {
	delete(s.results, seq)
	if len(s.large) > 0 {
		s.bytes -= s.large[seq]
		delete(s.large, seq)
	}
}

// forget deletes the results below low, which the proposer has received.
func (s *session) forget(low uint64, at token.Instant) {
	s.used = at
	if low <= s.low {
		return
	}
	// Sequence numbers have few gaps, so counting up to low is faster than ranging over the map,
	// unless low has jumped far.
	if low-s.low <= uint64(2*len(s.results)) {
		for seq := s.low; seq < low; seq++ {
			s.drop(seq)
		}
	} else {
		for seq := range s.results { // order: deletes only
			if seq < low {
				s.drop(seq)
			}
		}
	}
	s.low = low
}

// applyDeduplicated applies c, or returns the earlier result if seq was applied before.
func (s *session) applyDeduplicated(seq uint64, m *Machine, c Command) Result {
	if seq < s.low {
		return m.Meta.RefuseProposal(Invalid, refusal.SequenceAnswered)
	}
	if r, ok := s.results[seq]; ok {
		m.Meta.explain(&r)
		return r
	}
	tooManyBytes := m.Meta.Supports(sessionBoundsVersion) && s.bytes >= MaxWindowBytes
	if len(s.results) >= MaxWindow || tooManyBytes {
		return m.Meta.RefuseProposal(Unavailable, refusal.SessionWindowFull)
	}
	r := m.applyProposal(c)
	s.remember(seq, &r)
	return r
}

func (s *session) check() error {
	if len(s.results) > MaxWindow {
		return fmt.Errorf("window of %d results, at most %d", len(s.results), MaxWindow)
	}
	bytes := 0
	for seq, r := range s.results { // order: any failure will do
		if seq < s.low {
			return fmt.Errorf("result %d is kept though everything below %d was answered", seq, s.low)
		}
		if size := r.size(); size > largeResult {
			bytes += size
		}
	}
	if bytes != s.bytes {
		return fmt.Errorf("large results of %d bytes, counted %d", bytes, s.bytes)
	}
	return nil
}

// OpenSession opens a session of a node. Its proposals in that session are applied at most once.
type OpenSession struct {
	Session SessionID `cbor:"1,keyasint"`
	Node    string    `cbor:"2,keyasint"`
}

func (*OpenSession) Kind() Kind                 { return KindOpenSession }
func (*OpenSession) GoingBack(*Machine) Outcome { return FromPresent }
func (*OpenSession) Traits() Traits             { return Traits{OperatesCluster: true} }

// Apply first drops the sessions that were idle for SessionIdle. Opening a session again is
// harmless.
func (c *OpenSession) Apply(m *Machine, x *ApplyContext) Result {
	if c.Session == (SessionID{}) {
		return Refuse(Invalid, refusal.ZeroSession)
	}
	if s := m.sessions[c.Session]; s != nil {
		s.used = x.At
		return Result{}
	}
	for id, s := range m.sessions { // order: deletes only
		if x.At.Sub(s.used) >= SessionIdle {
			delete(m.sessions, id)
		}
	}
	if m.Meta.Supports(sessionBoundsVersion) {
		m.sessions.evictIdle(c.Node)
	}
	if len(m.sessions) >= MaxSessions {
		return Refuse(Unavailable, refusal.TooManySessions, MaxSessions, SessionIdle)
	}
	m.sessions[c.Session] = &session{node: c.Node, used: x.At, results: map[uint64]Result{}}
	return Result{}
}

// evictIdle makes room for another session of a node by dropping those that were idle for
// the longest time.
func (t sessionTable) evictIdle(node string) {
	var own []SessionID
	for id, s := range t { // order: sorted below
		if s.node == node {
			own = append(own, id)
		}
	}
	slices.SortFunc(own, func(a, b SessionID) int {
		if diff := t[a].used.Sub(t[b].used); diff != 0 {
			return cmp.Compare(diff, 0)
		}
		return slices.Compare(a[:], b[:])
	})
	excess := max(0, len(own)+1-MaxNodeSessions) // the new session counts too
	for _, id := range own[:excess] {
		delete(t, id)
	}
}

func (t sessionTable) Check(m *Machine) error {
	if len(t) > MaxSessions {
		return fmt.Errorf("%d sessions, at most %d", len(t), MaxSessions)
	}
	for id, s := range t { // order: any failure will do
		if err := s.check(); err != nil {
			return fmt.Errorf("session %x: %w", id, err)
		}
		if s.used > m.Meta.At {
			return fmt.Errorf("session %x used after the machine's time", id)
		}
	}
	return nil
}

// Memory counts nothing: results belong to requests in progress, whose limits bound them.
func (*sessionTable) Memory() []MemoryCount { return nil }

func (*sessionTable) BelongsTo() Side { return Site }

// Merge keeps the present sessions with their results, so that no proposal is applied twice.
func (t *sessionTable) Merge(mg *RestoreMerge) {
	*t = maps.Clone(mg.Present.sessions)
	for id, s := range *t { // order: each session on its own
		kept := *s
		kept.used = mg.Moved(s.used)
		(*t)[id] = &kept
	}
}

// SessionRow is one session. At cluster version 0, Results holds its results, sorted by sequence
// number. From version 1 on, each result is a row of its own, which bounds the size of rows.
type SessionRow struct {
	Session SessionID     `cbor:"1,keyasint"`
	Node    string        `cbor:"2,keyasint"`
	Low     uint64        `cbor:"3,keyasint"`
	Used    token.Instant `cbor:"4,keyasint"`
	Results []ResultRow   `cbor:"5,keyasint,omitempty"`
}

// ResultRow is one result in a SessionRow.
type ResultRow struct {
	Seq    uint64 `cbor:"1,keyasint"`
	Result Result `cbor:"2,keyasint"`
}

// SessionResultRow is one result of a session, from cluster version 1 on.
type SessionResultRow struct {
	Session SessionID `cbor:"1,keyasint"`
	Seq     uint64    `cbor:"2,keyasint"`
	Result  Result    `cbor:"3,keyasint"`
}

// The kinds of the snapshot rows of sessions.
const (
	RowSession       RowKind = 2
	RowSessionResult RowKind = 120
)

func (t sessionTable) RowTypes(*Restorer) []RowType {
	return []RowType{
		NewRowType(RowSession, "edge_sessions", t.restoreSession),
		NewRowType(RowSessionResult, "session_results", t.restoreResult),
	}
}

func (t sessionTable) restoreSession(row SessionRow) error {
	s := &session{node: row.Node, low: row.Low, used: row.Used, results: make(map[uint64]Result, len(row.Results))}
	for _, res := range row.Results {
		s.remember(res.Seq, &res.Result)
	}
	return InsertUnique(t, row.Session, s)
}

func (t sessionTable) restoreResult(row SessionResultRow) error {
	s := t[row.Session]
	if s == nil {
		return fmt.Errorf("result %d of session %x, which is not there", row.Seq, row.Session)
	}
	if _, ok := s.results[row.Seq]; ok {
		return fmt.Errorf("result %d of session %x twice", row.Seq, row.Session)
	}
	s.remember(row.Seq, &row.Result)
	return nil
}

// frozenSessions is a copy of the sessions with their results, sorted by ID.
type frozenSessions struct {
	sessions   []SessionRow
	resultRows bool // each result is a row of its own
}

func (t sessionTable) Freeze(m *Machine) FrozenArea {
	rows := make([]SessionRow, 0, len(t))
	ids := slices.SortedFunc(maps.Keys(t), func(a, b SessionID) int { return slices.Compare(a[:], b[:]) })
	for _, id := range ids {
		s := t[id]
		row := SessionRow{Session: id, Node: s.node, Low: s.low, Used: s.used}
		for seq, res := range s.results { // order: sorted below
			row.Results = append(row.Results, ResultRow{Seq: seq, Result: res})
		}
		slices.SortFunc(row.Results, func(a, b ResultRow) int { return cmp.Compare(a.Seq, b.Seq) })
		rows = append(rows, row)
	}
	return frozenSessions{rows, m.Meta.Supports(sessionBoundsVersion)}
}

func (frozenSessions) Portable() FrozenArea { return nil }

// Rows includes the results in the rows of their sessions at cluster version 0.
func (f frozenSessions) Rows() []RowSet {
	if !f.resultRows {
		return []RowSet{RowsOf(RowSession, f.sessions)}
	}
	sessions := slices.Clone(f.sessions)
	for i := range sessions {
		sessions[i].Results = nil
	}
	return []RowSet{RowsOf(RowSession, sessions), RowsFrom(RowSessionResult, f.results)}
}

// results yields the results of all sessions, each as a row.
func (f frozenSessions) results(yield func(SessionResultRow) bool) {
	for _, s := range f.sessions {
		for _, r := range s.Results {
			if !yield(SessionResultRow{Session: s.Session, Seq: r.Seq, Result: r.Result}) {
				return
			}
		}
	}
}
