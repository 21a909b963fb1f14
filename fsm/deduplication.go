package fsm

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/token"
)

// Deduplication makes repeated requests take effect once: proposals of a node within its session,
// and requests of a client with the same idempotency key.
type Deduplication struct {
	sessions map[SessionID]*session
	answers  *idempotency.Table

	meta   *metadata
	tokens *Tokens
}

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

// session remembers the results of a node's proposals until that node has received them. A repeated
// proposal is applied once and returns the same result (P5). These are the client sessions of the
// Raft thesis (section 6.3); the client is the node that proposes.
//
// Results below low were received and are forgotten. A delayed copy of such a proposal is refused,
// because it cannot be distinguished from one that was never applied.
type session struct {
	node    string
	low     uint64
	used    token.Instant
	results map[uint64]Result
	large   map[uint64]int // sizes of results above largeResult
	bytes   int            // sum of large
}

// remember stores a result.
func (s *session) remember(seq uint64, r *Result) {
	s.results[seq] = *r
	if size := r.size(); size > largeResult {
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
	// The window is dense: iterating over the numbers is faster than over the map, unless low has
	// jumped far.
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
		return Result{Code: Invalid, Message: "sequence number was answered already", Index: m.meta.index, At: m.meta.at}
	}
	if r, ok := s.results[seq]; ok {
		return r
	}
	if len(s.results) >= MaxWindow || (m.meta.version >= 1 && s.bytes >= MaxWindowBytes) {
		return Result{Code: Unavailable, Message: "edge session window is full", Index: m.meta.index, At: m.meta.at}
	}
	r := m.applyCommand(c)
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

func (*OpenSession) Kind() Kind { return KindOpenSession }

// apply first drops the sessions that were idle for SessionIdle. Opening a session again is
// harmless.
func (c *OpenSession) apply(m *Machine, x *applyContext) Result {
	if c.Session == (SessionID{}) {
		return refuse(Invalid, "the zero session cannot be opened")
	}
	if s := m.dedup.sessions[c.Session]; s != nil {
		s.used = x.at
		return Result{}
	}
	for id, s := range m.dedup.sessions { // order: deletes only
		if x.at.Sub(s.used) >= SessionIdle {
			delete(m.dedup.sessions, id)
		}
	}
	if m.meta.version >= 1 {
		m.dedup.evictIdleSessions(c.Node)
	}
	if len(m.dedup.sessions) >= MaxSessions {
		return refuse(Unavailable, "more than %d edge sessions within %s", MaxSessions, SessionIdle)
	}
	m.dedup.sessions[c.Session] = &session{node: c.Node, used: x.at, results: map[uint64]Result{}}
	return Result{}
}

// evictIdleSessions makes room for another session of a node by dropping those that were idle for
// the longest time.
func (d *Deduplication) evictIdleSessions(node string) {
	var own []SessionID
	for id, s := range d.sessions { // order: sorted below
		if s.node == node {
			own = append(own, id)
		}
	}
	slices.SortFunc(own, func(a, b SessionID) int {
		if diff := d.sessions[a].used.Sub(d.sessions[b].used); diff != 0 {
			return int(min(max(diff, -1), 1))
		}
		return slices.Compare(a[:], b[:])
	})
	for _, id := range own[:max(0, len(own)-MaxNodeSessions+1)] {
		delete(d.sessions, id)
	}
}

// freezeSessions returns the sessions with their results, sorted by ID.
func (d *Deduplication) freezeSessions() []SessionRow {
	rows := make([]SessionRow, 0, len(d.sessions))
	for _, id := range slices.SortedFunc(maps.Keys(d.sessions), func(a, b SessionID) int { return slices.Compare(a[:], b[:]) }) {
		s := d.sessions[id]
		row := SessionRow{Session: id, Node: s.node, Low: s.low, Used: s.used}
		for seq, res := range s.results { // order: sorted below
			row.Results = append(row.Results, ResultRow{Seq: seq, Result: res})
		}
		slices.SortFunc(row.Results, func(a, b ResultRow) int { return cmp.Compare(a.Seq, b.Seq) })
		rows = append(rows, row)
	}
	return rows
}

// sessionRows yields the sessions. At cluster version 0, each row includes the results.
func (f *Frozen) sessionRows(yield func(RowKind, any) error) error {
	for _, s := range f.dedup.sessions {
		if f.header.Version >= 1 {
			s.Results = nil
		}
		if err := yield(RowSession, s); err != nil {
			return err
		}
	}
	return nil
}

// sessionResults yields the results, each as a row, from cluster version 1 on.
func (f *Frozen) sessionResults(yield func(RowKind, any) error) error {
	if f.header.Version < 1 {
		return nil
	}
	for _, s := range f.dedup.sessions {
		for _, r := range s.Results {
			if err := yield(RowSessionResult, SessionResultRow{Session: s.Session, Seq: r.Seq, Result: r.Result}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (d *Deduplication) restoreSession(row SessionRow) error {
	s := &session{node: row.Node, low: row.Low, used: row.Used, results: make(map[uint64]Result, len(row.Results))}
	for _, res := range row.Results {
		s.remember(res.Seq, &res.Result)
	}
	return insertUnique(d.sessions, row.Session, s)
}

func (d *Deduplication) restoreSessionResult(row SessionResultRow) error {
	s := d.sessions[row.Session]
	if s == nil {
		return fmt.Errorf("result %d of session %x, which is not there", row.Seq, row.Session)
	}
	if _, ok := s.results[row.Seq]; ok {
		return fmt.Errorf("result %d of session %x twice", row.Seq, row.Session)
	}
	s.remember(row.Seq, &row.Result)
	return nil
}

// Once is a command with an idempotency key. It is applied once per key, and its result is
// remembered in the same step. The wrapped command keeps its own kind and bytes, so commands
// without a key have no overhead.
type Once struct {
	Key     idempotency.Key    `cbor:"1,keyasint"`
	Request idempotency.Digest `cbor:"2,keyasint"`
	Memo    []byte             `cbor:"3,keyasint,omitempty"` // returned with the result
	Inner   Kind               `cbor:"4,keyasint"`
	Body    []byte             `cbor:"5,keyasint"`

	command Command // the decoded Inner and Body
}

// NewOnce wraps c, which must have a caller.
func NewOnce(k idempotency.Key, request idempotency.Digest, memo []byte, c Command) (*Once, error) {
	kind, body, err := EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	o := &Once{Key: k, Request: request, Memo: memo, Inner: kind, Body: body}
	return o, o.afterDecode()
}

func (*Once) Kind() Kind { return KindOnce }

// afterDecode decodes the wrapped command.
func (c *Once) afterDecode() error {
	if c.Inner == KindOnce || c.Inner == KindByBatch || c.Inner == KindWrap || c.Inner == KindForRequest {
		return fmt.Errorf("a command of kind %d inside of one of kind %d", c.Inner, KindOnce)
	}
	var err error
	if c.command, err = DecodeCommand(c.Inner, c.Body); err != nil {
		return err
	}
	if _, ok := c.command.(interface{ caller() Caller }); !ok {
		return fmt.Errorf("a command of kind %d has no caller that could have an idempotency key", c.Inner)
	}
	return nil
}

// apply applies the wrapped command, unless the key was used before.
func (c *Once) apply(m *Machine, _ *applyContext) Result {
	caller := callerOf(c.command)
	if caller.Token.IsZero() {
		return refuse(Invalid, "an idempotency key needs a caller")
	}
	ref := m.tokens.forest.Find(caller.Token)
	var rec token.Record
	if ref != 0 && m.tokens.forest.Alive(ref, m.meta.at) {
		rec = m.tokens.forest.Record(ref)
	}
	if r := m.dedup.findAnswer(caller.Token, c.Key, m.meta.at); r != nil {
		if r.Request != c.Request {
			return refuse(KeyReused, "this idempotency key was used for another request within the last %s: a new request needs a new key", idempotency.Lifetime)
		}
		return Result{Code: Replayed}
	}
	switch {
	case rec.Accessor == "":
		return refuse(Forbidden, "permission denied")
	case m.dedup.answers.CallerFull(caller.Token):
		return refuse(TooMany, "this token has used %d idempotency keys, or %d MiB of what is remembered for them, within the last %s: wait until the oldest is over, use another token, or send the request without a key",
			idempotency.MaxKeys, idempotency.CallerBytes>>20, idempotency.Lifetime)
	case m.meta.version >= 1 && m.dedup.answers.OverShare(caller.Token):
		return refuse(TooMany, "little room is left for what is remembered for idempotency keys, and this token has a large part of it: wait until its oldest key is over (%s), use another token, or send the request without a key", idempotency.Lifetime)
	case m.dedup.answers.Full():
		return refuse(Unavailable, "what is remembered for idempotency keys has %d MiB, which is all it may have, within the last %s: send the request without a key, or later", idempotency.TotalBytes>>20, idempotency.Lifetime)
	case m.rules.tokenPoliciesChanged(c.command, caller.Epoch):
		return Result{Stale: true}
	}
	return c.applyAndRemember(m, ref, &rec)
}

// applyAndRemember applies the inner command and remembers its result. rec is the caller, which is
// alive. Stale and unavailable results are not remembered, because nothing was applied.
func (c *Once) applyAndRemember(m *Machine, ref forest.Ref, rec *token.Record) Result {
	x := applyContext{index: m.meta.index, at: m.meta.at}
	charged, refusal := m.authorizeCaller(c.command, &x)
	var r Result
	if refusal != nil {
		r = *refusal
	} else {
		r = m.applyEffect(c.command, &x)
	}
	if charged != nil && m.tokens.refund(ref, &r) {
		charged = nil
	}
	r.Index, r.At, r.Caller = m.meta.index, m.meta.at, charged
	if r.Stale || r.Code == Unavailable {
		return r
	}
	encoded, err := AppendResults(nil, []Result{r})
	if err != nil {
		panic(fmt.Sprintf("a result that cannot be encoded: %v", err))
	}
	kept := idempotency.Record{Caller: rec.Hash, Accessor: rec.Accessor, Key: c.Key, Request: c.Request, At: m.meta.at, Memo: c.Memo, Result: encoded}
	if !m.tokens.forest.Alive(ref, m.meta.at) {
		m.dedup.answers.Drop(rec.Hash)
		kept.AfterDeath = &idempotency.AfterDeath{Final: true}
	}
	m.dedup.answers.Add(kept)
	if charged != nil {
		m.revokeIfUsedUp(ref, charged)
	}
	return r
}

// tokenPoliciesChanged reports whether a policy of a new token has changed since epoch. The memo
// contains warnings about policies that do not exist.
func (r *Rules) tokenPoliciesChanged(c Command, epoch uint64) bool {
	create, ok := c.(*CreateToken)
	return ok && r.PoliciesChanged(create.Token.Policies, epoch)
}

// Answer is the remembered answer to a request with an idempotency key.
type Answer struct {
	Request idempotency.Digest
	Memo    []byte
	Result  Result
	Caller  token.Record // complete only while the caller is alive
}

// Answer returns the remembered answer for a key of the caller. It returns false if there is none,
// or if the caller may no longer receive it.
func (d *Deduplication) Answer(caller token.Hash, k idempotency.Key, now token.Instant) (Answer, bool) {
	r := d.findAnswer(caller, k, d.meta.now(now))
	if r == nil {
		return Answer{}, false
	}
	rs, err := DecodeResults(r.Result)
	if err != nil || len(rs) != 1 {
		return Answer{}, false // Check reports this damage
	}
	a := Answer{Request: r.Request, Memo: r.Memo, Result: rs[0]}
	// a restored record may have a later index, from another log
	a.Result.Index = min(a.Result.Index, d.meta.index)
	if r.AfterDeath != nil {
		a.Caller.BoundCIDRs = r.AfterDeath.BoundCIDRs
	} else {
		a.Caller = d.tokens.forest.Record(d.tokens.forest.Find(caller))
	}
	return a, true
}

// AnswerUsage returns the number of remembered answers and their approximate size in memory.
func (d *Deduplication) AnswerUsage() (n, bytes int) { return d.answers.Len(), d.answers.Bytes() }

// findAnswer returns the record of a key if the caller may receive it at now. A dead caller may
// not, unless its own request ended it. Even then, a later revocation of the caller, an ancestor or
// its path, or its deadline, makes the record inaccessible.
func (d *Deduplication) findAnswer(caller token.Hash, k idempotency.Key, now token.Instant) *idempotency.Record {
	r := d.answers.Find(caller, k, now)
	if r == nil {
		return nil
	}
	ref := d.tokens.forest.Find(caller)
	alive := ref != 0 && d.tokens.forest.Alive(ref, now)
	if left := r.AfterDeath; left != nil {
		switch {
		case alive: // another token has taken the hash
			return nil
		case left.Final:
			return r
		case left.Deadline != 0 && left.Deadline <= now:
			return nil
		case left.Parent == "":
			return r
		}
		parent := d.tokens.forest.FindAccessor(left.Parent)
		alive = parent != 0 && d.tokens.forest.Alive(parent, now)
	} else if alive && d.tokens.forest.Record(ref).Accessor != r.Accessor {
		return nil
	}
	if !alive {
		return nil
	}
	return r
}

// afterDeathOf returns the conditions under which the answers to rec remain accessible after its
// last use.
func (d *Deduplication) afterDeathOf(ref forest.Ref, rec *token.Record) idempotency.AfterDeath {
	left := idempotency.AfterDeath{Deadline: rec.Deadline, Path: rec.Path, BoundCIDRs: rec.BoundCIDRs}
	if parent := d.tokens.forest.Parent(ref); parent != 0 {
		left.Parent = d.tokens.forest.Record(parent).Accessor
	}
	return left
}

// checkAnswers verifies that all results can be decoded, and that the callers of records exist
// unless the records outlive them.
func (d *Deduplication) checkAnswers() error {
	if err := d.answers.Check(d.meta.at); err != nil {
		return err
	}
	for r := range d.answers.All {
		if rs, err := DecodeResults(r.Result); err != nil || len(rs) != 1 {
			return fmt.Errorf("a remembered answer of %d results: %w", len(rs), err)
		}
		ref := d.tokens.forest.Find(r.Caller)
		if r.AfterDeath == nil && (ref == 0 || d.tokens.forest.Record(ref).Accessor != r.Accessor) {
			return fmt.Errorf("a remembered answer of token %s, which is gone", r.Caller)
		}
	}
	return nil
}

// frozenDeduplication is an immutable copy of Deduplication.
type frozenDeduplication struct {
	sessions []SessionRow
	answers  iter.Seq[*idempotency.Record]
}

func (d *frozenDeduplication) answerRows(yield func(RowKind, any) error) error {
	for r := range d.answers {
		if err := yield(RowAnswer, *r); err != nil {
			return err
		}
	}
	return nil
}
