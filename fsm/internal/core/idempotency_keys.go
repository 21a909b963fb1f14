package core

import (
	"cmp"
	"fmt"
	"iter"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Deduplication holds the answers to requests with an idempotency key, so that a repeated request
// takes effect once.
type Deduplication struct {
	Answers *idempotency.Table

	meta   *Metadata
	tokens *Tokens
}

func (d *Deduplication) Init(m *Machine) {
	*d = Deduplication{Answers: idempotency.New(), meta: &m.Meta, tokens: &m.Tokens}
}

func (d *Deduplication) Sweep(*Machine)           { d.Answers.DropExpired(d.meta.At, sweepStep) }
func (d *Deduplication) RemoveToken(h token.Hash) { d.Answers.CallerRemoved(h) }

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

// NewOnce wraps c with the idempotency key k. c must have a caller.
func NewOnce(k idempotency.Key, request idempotency.Digest, memo []byte, c Command) (*Once, error) {
	o := &Once{Key: k, Request: request, Memo: memo}
	return o, Enclose(o, &o.Inner, &o.Body, c)
}

func (*Once) Kind() Kind                 { return KindOnce }
func (*Once) Scoped()                    {}
func (*Once) GoingBack(*Machine) Outcome { return AsInner }
func (*Once) Traits() Traits             { return Traits{Layer: callerLayer, Prechecks: true} }
func (c *Once) Wrapped() Command         { return c.command }

// AfterDecode decodes the wrapped command.
func (c *Once) AfterDecode(decode InnerDecoder) (err error) {
	if c.command, err = decode(callerLayer, c.Inner, c.Body); err != nil {
		return err
	}
	if _, ok := c.command.(Authorized); !ok {
		return fmt.Errorf("a command of kind %d has no caller that could have an idempotency key", c.Inner)
	}
	return nil
}

// Growth classifies only the record of the idempotency key. The inner command is checked against the
// memory budget separately.
func (c *Once) Growth(m *Machine) Growth {
	caller := CallerOf(c.command).Token
	ref := m.Tokens.FindLive(Target{Token: caller})
	if ref == 0 || m.Dedup.findAnswer(caller, c.Key, m.Meta.At) != nil {
		return NoGrowth
	}
	if t := TraitsOf(c.command); t.RevokesOthers || t.RelievesBudget {
		return max(RevocationGrowth, m.GrowthOfHolder(m.Tokens.Forest.Token(ref).AnyPolicy))
	}
	return keyGrowth
}

// Apply applies the wrapped command, unless the key was used before.
func (c *Once) Apply(m *Machine, _ *ApplyContext) Result {
	caller := CallerOf(c.command)
	if caller.Token.IsZero() {
		return Refuse(Invalid, refusal.KeyWithoutCaller)
	}
	ref := m.Tokens.Forest.Find(caller.Token)
	var rec token.Record
	if ref != 0 && m.Tokens.Forest.Alive(ref, m.Meta.At) {
		rec = m.Tokens.Forest.Record(ref)
	}
	if r := m.Dedup.findAnswer(caller.Token, c.Key, m.Meta.At); r != nil {
		if r.Request != c.Request {
			return Refuse(KeyReused, refusal.KeyReused, idempotency.Lifetime)
		}
		return Result{Code: Replayed}
	}
	mostKeys := Bound(&m.Meta, idempotency.EarlierKeys, idempotency.MaxKeys)
	switch {
	case rec.Accessor == "":
		return Refuse(Forbidden, refusal.PermissionDenied)
	case m.Dedup.Answers.CallerHasReached(caller.Token, mostKeys):
		return Refuse(TooMany, refusal.TooManyKeysOfToken,
			mostKeys, idempotency.CallerBytes>>20, idempotency.Lifetime)
	case m.Meta.Supports(fairShareVersion) && m.Dedup.Answers.OverShare(caller.Token):
		return Refuse(TooMany, refusal.KeysOverShare, idempotency.Lifetime)
	case m.Dedup.Answers.Full():
		return Refuse(Unavailable, refusal.KeysFull, idempotency.TotalBytes>>20, idempotency.Lifetime)
	case m.TokenPoliciesChanged(c.command, caller.Epoch):
		return Result{Stale: true}
	}
	return c.applyAndRemember(m, ref, &rec)
}

// applyAndRemember applies the inner command and remembers its result. rec is the caller, which is
// alive. Stale and retryable results are not remembered, because nothing was applied.
func (c *Once) applyAndRemember(m *Machine, ref forest.Ref, rec *token.Record) Result {
	x := ApplyContext{Index: m.Meta.Index, At: m.Meta.At}
	charged, refused := m.authorizeCaller(c.command, &x)
	var r Result
	if refused != nil {
		r = *refused
	} else {
		r = m.applyEffect(c.command, &x)
	}
	if charged != nil && m.Tokens.refund(c.command, ref, &r) {
		charged = nil
	}
	r.Index, r.At, r.Caller = m.Meta.Index, m.Meta.At, cmp.Or(charged, r.Caller)
	m.Meta.explain(&r)
	if r.Stale || r.retryable() || m.Meta.Prechecking {
		return r
	}
	encoded, err := AppendResults(nil, []Result{r.stored()})
	if err != nil {
		panic(fmt.Sprintf("a result that cannot be encoded: %v", err))
	}
	kept := idempotency.Record{
		Caller: rec.Hash, Accessor: rec.Accessor, Key: c.Key, Request: c.Request, At: m.Meta.At,
		Memo: c.Memo, Result: encoded,
	}
	if home := rec.Namespace(); home != namespace.Root {
		kept.Namespace = home
	}
	if !m.Tokens.Forest.Alive(ref, m.Meta.At) {
		m.Dedup.Answers.Drop(rec.Hash)
		kept.AfterDeath = &idempotency.AfterDeath{Final: true}
	}
	m.Dedup.Answers.Add(kept)
	if charged != nil {
		m.revokeIfUsedUp(ref, charged)
	}
	return r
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
	r := d.findAnswer(caller, k, d.meta.Now(now))
	if r == nil {
		return Answer{}, false
	}
	if left := r.AfterDeath; left != nil && left.Token != nil &&
		d.tokens.wouldBeSuspended(left.Token, left.Parent, d.meta.Now(now)) {
		return Answer{}, false
	}
	rs, err := DecodeResults(r.Result)
	if err != nil || len(rs) != 1 {
		return Answer{}, false // Check reports this damage
	}
	a := Answer{Request: r.Request, Memo: r.Memo, Result: rs[0]}
	d.meta.explain(&a.Result)
	// a restored record may have a later index, from another log
	a.Result.Index = min(a.Result.Index, d.meta.Index)
	if r.AfterDeath != nil {
		a.Caller.BoundCIDRs = r.AfterDeath.BoundCIDRs
		if usedUp := r.AfterDeath.Token; usedUp != nil {
			a.Caller.Constraints = usedUp.Constraints
		}
	} else {
		a.Caller = d.tokens.Forest.Record(d.tokens.Forest.Find(caller))
	}
	return a, true
}

// AnswerUsage returns the number of remembered answers and their approximate size in memory.
func (d *Deduplication) AnswerUsage() (n, bytes int) { return d.Answers.Len(), d.Answers.Bytes() }

// findAnswer returns the record of a key if the caller may receive it at now. A dead caller may not,
// unless its own request has ended it. Even a used-up caller loses the record at its deadline, or
// when it, an ancestor or its path is revoked later.
func (d *Deduplication) findAnswer(caller token.Hash, k idempotency.Key, now token.Instant) *idempotency.Record {
	r := d.Answers.Find(caller, k, now)
	if r == nil {
		return nil
	}
	ref := d.tokens.Forest.Find(caller)
	alive := ref != 0 && d.tokens.Forest.Alive(ref, now)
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
		parent := d.tokens.Forest.FindAccessor(left.Parent)
		alive = parent != 0 && d.tokens.Forest.Alive(parent, now)
	} else if alive && d.tokens.Forest.Record(ref).Accessor != r.Accessor {
		return nil
	}
	if !alive {
		return nil
	}
	return r
}

// countedOriginVersion is the cluster version from which the origin of a used-up token counts as memory.
const countedOriginVersion = 11

// afterDeathOf returns the conditions under which the answers to rec remain accessible after its
// last use.
func (d *Deduplication) afterDeathOf(ref forest.Ref, rec *token.Record) idempotency.AfterDeath {
	left := idempotency.AfterDeath{Deadline: rec.Deadline, Path: rec.Path, BoundCIDRs: rec.BoundCIDRs}
	if d.meta.Supports(ProofVersion) {
		left.Token = new(*rec)
	}
	if d.meta.Supports(countedOriginVersion) {
		left.OriginBytes = len(rec.Login.Origin)
	}
	if parent := d.tokens.Forest.Parent(ref); parent != 0 {
		left.Parent = new(d.tokens.Forest.Token(parent).Copy()).Accessor()
	}
	return left
}

// Check verifies that all results can be decoded, and that the callers of records exist
// unless the records outlive them.
func (d *Deduplication) Check(*Machine) error {
	if err := d.Answers.Check(d.meta.At); err != nil {
		return err
	}
	for r := range d.Answers.All {
		if rs, err := DecodeResults(r.Result); err != nil || len(rs) != 1 {
			return fmt.Errorf("a remembered answer of %d results: %w", len(rs), err)
		}
		ref := d.tokens.Forest.Find(r.Caller)
		if r.AfterDeath == nil && (ref == 0 || d.tokens.Forest.Record(ref).Accessor != r.Accessor) {
			return fmt.Errorf("a remembered answer of token %s, which is gone", r.Caller)
		}
	}
	return nil
}

func (d *Deduplication) Memory() []MemoryCount {
	return CountedAs("idempotency_keys", func() int { return footprint.Text(d.Answers.Bytes()) })
}

// BelongsTo lets a restore take the answers of the snapshot, which describe the restored state.
func (*Deduplication) BelongsTo() Side { return Data }
func (*Deduplication) Scoped()         {}

// RowAnswer is the kind of the snapshot rows of remembered answers.
const RowAnswer RowKind = 90

func (d *Deduplication) RowTypes(*Restorer) []RowType {
	return []RowType{NewRowType(RowAnswer, "idempotent_answers", d.Answers.Restore)}
}

// frozenAnswers is an immutable copy of the remembered answers.
type frozenAnswers iter.Seq[*idempotency.Record]

func (d *Deduplication) Freeze(*Machine) FrozenArea { return frozenAnswers(d.Answers.Freeze()) }
func (f frozenAnswers) Portable() FrozenArea        { return f }

func (f frozenAnswers) Rows() []RowSet {
	return []RowSet{RowsFrom(RowAnswer, func(yield func(idempotency.Record) bool) {
		f(func(r *idempotency.Record) bool { return yield(*r) })
	})}
}
