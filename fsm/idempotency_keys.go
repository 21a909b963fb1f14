package fsm

import (
	"cmp"
	"fmt"
	"iter"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/idempotency"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Deduplication holds the answers to requests with an idempotency key, so that a repeated request
// takes effect once.
type Deduplication struct {
	answers *idempotency.Table

	meta   *metadata
	tokens *Tokens
}

func (d *Deduplication) init(m *Machine) {
	*d = Deduplication{answers: idempotency.New(), meta: &m.meta, tokens: &m.tokens}
}

func (d *Deduplication) sweep(*Machine)           { d.answers.DropExpired(d.meta.at, sweepStep) }
func (d *Deduplication) removeToken(h token.Hash) { d.answers.CallerRemoved(h) }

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

func (*Once) Kind() Kind        { return KindOnce }
func (*Once) traits() traits    { return traits{layer: callerLayer} }
func (c *Once) unwrap() Command { return c.command }

// afterDecode decodes the wrapped command.
func (c *Once) afterDecode() (err error) {
	if c.command, err = decodeInside(callerLayer, c.Inner, c.Body); err != nil {
		return err
	}
	if _, ok := c.command.(authorized); !ok {
		return fmt.Errorf("a command of kind %d has no caller that could have an idempotency key", c.Inner)
	}
	return nil
}

// growth classifies the record of the key. The inner command passes the budget on its own.
func (c *Once) growth(m *Machine) growth {
	caller := callerOf(c.command).Token
	ref := m.tokens.findLive(Target{Token: caller})
	if ref == 0 || m.dedup.findAnswer(caller, c.Key, m.meta.at) != nil {
		return noGrowth
	}
	if t := traitsOf(c.command); t.revokesOthers || t.relievesBudget {
		return max(revocationGrowth, m.rules.growthOfHolder(m.tokens.forest.Token(ref).AnyPolicy))
	}
	return keyGrowth
}

// apply applies the wrapped command, unless the key was used before.
func (c *Once) apply(m *Machine, _ *applyContext) Result {
	caller := callerOf(c.command)
	if caller.Token.IsZero() {
		return refuse(Invalid, refusal.KeyWithoutCaller)
	}
	ref := m.tokens.forest.Find(caller.Token)
	var rec token.Record
	if ref != 0 && m.tokens.forest.Alive(ref, m.meta.at) {
		rec = m.tokens.forest.Record(ref)
	}
	if r := m.dedup.findAnswer(caller.Token, c.Key, m.meta.at); r != nil {
		if r.Request != c.Request {
			return refuse(KeyReused, refusal.KeyReused, idempotency.Lifetime)
		}
		return Result{Code: Replayed}
	}
	switch {
	case rec.Accessor == "":
		return refuse(Forbidden, refusal.PermissionDenied)
	case m.dedup.answers.CallerFull(caller.Token):
		return refuse(TooMany, refusal.TooManyKeysOfToken,
			idempotency.MaxKeys, idempotency.CallerBytes>>20, idempotency.Lifetime)
	case m.meta.supports(fairShareVersion) && m.dedup.answers.OverShare(caller.Token):
		return refuse(TooMany, refusal.KeysOverShare, idempotency.Lifetime)
	case m.dedup.answers.Full():
		return refuse(Unavailable, refusal.KeysFull, idempotency.TotalBytes>>20, idempotency.Lifetime)
	case m.rules.tokenPoliciesChanged(c.command, caller.Epoch):
		return Result{Stale: true}
	}
	return c.applyAndRemember(m, ref, &rec)
}

// applyAndRemember applies the inner command and remembers its result. rec is the caller, which is
// alive. Stale and unavailable results are not remembered, because nothing was applied.
func (c *Once) applyAndRemember(m *Machine, ref forest.Ref, rec *token.Record) Result {
	x := applyContext{index: m.meta.index, at: m.meta.at}
	charged, refused := m.authorizeCaller(c.command, &x)
	var r Result
	if refused != nil {
		r = *refused
	} else {
		r = m.applyEffect(c.command, &x)
	}
	if charged != nil && m.tokens.refund(c.command, ref, &r) {
		charged = nil
	}
	r.Index, r.At, r.Caller = m.meta.index, m.meta.at, cmp.Or(charged, r.Caller)
	m.meta.explain(&r)
	if r.Stale || r.retryable() {
		return r
	}
	encoded, err := AppendResults(nil, []Result{r.stored()})
	if err != nil {
		panic(fmt.Sprintf("a result that cannot be encoded: %v", err))
	}
	kept := idempotency.Record{
		Caller: rec.Hash, Accessor: rec.Accessor, Key: c.Key, Request: c.Request, At: m.meta.at,
		Memo: c.Memo, Result: encoded,
	}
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
	if left := r.AfterDeath; left != nil && left.Token != nil &&
		d.tokens.wouldBeSuspended(left.Token, left.Parent, d.meta.now(now)) {
		return Answer{}, false
	}
	rs, err := DecodeResults(r.Result)
	if err != nil || len(rs) != 1 {
		return Answer{}, false // Check reports this damage
	}
	a := Answer{Request: r.Request, Memo: r.Memo, Result: rs[0]}
	d.meta.explain(&a.Result)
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
	if d.meta.supports(ProofVersion) {
		left.Token = new(*rec)
	}
	if parent := d.tokens.forest.Parent(ref); parent != 0 {
		left.Parent = new(d.tokens.forest.Token(parent).Copy()).Accessor()
	}
	return left
}

// check verifies that all results can be decoded, and that the callers of records exist
// unless the records outlive them.
func (d *Deduplication) check(*Machine) error {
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

func (d *Deduplication) memory() []memoryCount {
	return []memoryCount{{"idempotency_keys", func() int { return footprint.Text(d.answers.Bytes()) }}}
}

// merge keeps the answers of the snapshot, which describe the restored state.
func (*Deduplication) merge(*restoreMerge) {}

// RowAnswer is the kind of the snapshot rows of remembered answers.
const RowAnswer RowKind = 90

func (d *Deduplication) rowTypes(*Restorer) []rowType {
	return []rowType{{RowAnswer, "idempotent_answers", decoding(d.answers.Restore)}}
}

// frozenAnswers is an immutable copy of the remembered answers.
type frozenAnswers iter.Seq[*idempotency.Record]

func (d *Deduplication) freeze(*Machine) frozenArea { return frozenAnswers(d.answers.Freeze()) }
func (f frozenAnswers) portable() frozenArea        { return f }

func (f frozenAnswers) rows() []rowSet {
	return []rowSet{rowsFrom(RowAnswer, func(yield func(idempotency.Record) bool) {
		f(func(r *idempotency.Record) bool { return yield(*r) })
	})}
}
