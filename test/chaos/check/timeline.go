package check

import (
	"math"
	"sort"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// maxEffectDelay is the maximum time after which an operation without an answer may still take
// effect. It exceeds the request timeout of the servers.
const maxEffectDelay = time.Minute

// never is later than everything.
const never = time.Duration(math.MaxInt64)

// token holds a history's facts about one token.
type token struct {
	create *history.Operation
	parent history.Token // 0 if the parent is the root token or the token is an orphan
	ops    []*history.Operation
	// staleUses and checks are the operations StaleUse and Authorize. ops has their effects.
	staleUses, checks []*history.Operation
	requests          []gatewayRequest
	rows              []*history.Row
	dead              death         // the latest possible time of death
	mayDie            time.Duration // the earliest possible time of death
	// revoked and mayBeRevoked are dead and mayDie without the end of the token's own uses.
	revoked      death
	mayBeRevoked time.Duration
	// expires is the latest possible deadline, mayExpire the earliest.
	expires, mayExpire time.Duration
}

// death is a time from which a token is certainly dead, with its cause.
type death struct {
	at      time.Duration
	promise string // the promise that a later success breaks
	why     string
	by      *history.Operation
}

// earlier keeps the earlier of two deaths.
func (d *death) earlier(o death) {
	if o.at < d.at {
		*d = o
	}
}

// World is one branch of a history, indexed by tokens.
type World struct {
	run    *index
	h      *branch
	tokens []token // by number; 0 is the root token
	prefix map[string][]*history.Operation
}

// newWorld indexes a branch of a run.
func newWorld(run *index, h *branch) *World {
	w := &World{run: run, h: h, prefix: map[string][]*history.Operation{}, tokens: make([]token, len(run.parents))}
	for i := range w.tokens {
		w.tokens[i].revoked.at, w.tokens[i].mayBeRevoked = never, never
		w.tokens[i].dead.at, w.tokens[i].mayDie = never, never
		w.tokens[i].expires, w.tokens[i].mayExpire = never, never
	}
	for i := range h.Operations {
		w.add(&h.Operations[i])
	}
	for i := range w.tokens {
		w.tokens[i].addStaleUses()
		w.addChecks(&w.tokens[i])
	}
	if h.Audit != nil {
		for i := range h.Audit.Rows {
			if r := &h.Audit.Rows[i]; int(r.Token) < len(w.tokens) {
				w.tokens[r.Token].rows = append(w.tokens[r.Token].rows, r)
			}
		}
	}
	for _, ops := range w.prefix {
		sort.Slice(ops, func(i, j int) bool { return ops[i].Invoke < ops[j].Invoke })
	}
	w.deaths()
	return w
}

func (w *World) add(o *history.Operation) {
	if o.Kind.LacksToken() {
		return // it has a checker of its own
	}
	if o.Answer.Locked && o.Outcome == history.Refused {
		o = withOutcome(o, history.Not) // a locked token keeps its uses, and is not seen dead
	}
	switch o.Kind {
	case history.Attempt, history.Replay, history.Lock, history.Unlock, history.Save, history.Restore:
		return
	case history.StaleUse:
		w.tokens[o.Token].staleUses = append(w.tokens[o.Token].staleUses, o)
	case history.Authorize:
		w.tokens[o.Token].checks = append(w.tokens[o.Token].checks, o)
	case history.RevokePrefix:
		w.prefix[o.Request.Path] = append(w.prefix[o.Request.Path], o)
		return
	case history.Create:
		t := &w.tokens[o.Token]
		t.create = o
		if !o.Request.Orphan {
			t.parent = o.By
		}
	default:
		w.tokens[o.Token].ops = append(w.tokens[o.Token].ops, o)
	}
	if o.By != 0 && o.By != o.Token {
		w.tokens[o.By].ops = append(w.tokens[o.By].ops, o)
	}
}

// withOutcome returns a copy of o with another outcome.
func withOutcome(o *history.Operation, outcome history.Outcome) *history.Operation {
	changed := *o
	changed.Outcome = outcome
	return &changed
}

// created reports whether the creation was acknowledged.
func (t *token) created() bool { return t.create != nil && t.create.Outcome == history.Applied }

// limit returns num_uses of the token, or 0 for no limit.
func (t *token) limit() int {
	if t.create == nil {
		return 0
	}
	return int(t.create.Request.Uses)
}

// shows reports whether the success of o proves that token n was alive at some time during o.
func shows(o *history.Operation, n history.Token) bool {
	if o.Outcome != history.Applied {
		return false
	}
	return o.By == n || o.Kind == history.Lookup && o.Token == n
}

// denies reports whether o proves that token n was dead at some time during o.
func denies(o *history.Operation, n history.Token) bool {
	if o.Outcome != history.Refused || o.Answer.Status != 403 {
		return false
	}
	return o.By == n || o.Kind == history.Lookup && o.Token == n
}

// charges reports whether o may have consumed a use of token n.
func charges(o *history.Operation, n history.Token) bool {
	return o.By == n && o.Outcome != history.Not && !(o.Outcome == history.Refused && o.Answer.Status == 403)
}

// deaths computes the earliest and latest time of death of each token. Parents precede their
// children.
func (w *World) deaths() {
	for n := 1; n < len(w.tokens); n++ {
		t, id := &w.tokens[n], history.Token(n)
		if t.create == nil {
			continue
		}
		if restore := w.h.undone[id]; restore != nil {
			t.dead.earlier(death{0, "restore", "it was created after the backup that was restored", restore})
		}
		if o := t.create.Outcome; o == history.Refused || o == history.Not {
			t.dead.earlier(death{0, "P5", "its creation did not happen", t.create})
		}
		w.expiry(t)
		for _, o := range t.ops {
			t.deathByRevocation(id, o)
		}
		w.deathByPrefix(t)
		t.mayDie = min(t.mayDie, t.mayExpire)
		if t.parent != 0 {
			p := &w.tokens[t.parent]
			t.mayDie = min(t.mayDie, p.mayDie)
			d := p.dead
			if d.promise == "P6" {
				d.promise = "P4"
			}
			d.why = "an ancestor: " + d.why
			t.dead.earlier(d)
		}
		t.revoked, t.mayBeRevoked = t.dead, t.mayDie
		for _, o := range t.ops {
			t.deathByAnswer(id, o)
		}
		w.deathByExpiry(t, id)
		w.exhaustion(t, id)
	}
}

// deathByRevocation applies o if it revokes the token.
func (t *token) deathByRevocation(id history.Token, o *history.Operation) {
	if o.Kind == history.Revoke && o.Token == id && o.Outcome != history.Not && o.Outcome != history.Refused {
		t.mayDie = min(t.mayDie, o.Invoke)
		if o.Outcome == history.Applied {
			t.dead.earlier(death{o.Return, "P3", "it was revoked", o})
		}
	}
}

// deathByAnswer applies o if its answer shows that the token is dead.
func (t *token) deathByAnswer(id history.Token, o *history.Operation) {
	// Around its deadline, nodes may disagree about a token because of their clocks. P9 covers that
	// case.
	if denies(o, id) && o.Return < t.mayExpire {
		t.dead.earlier(death{o.Return, "P6", "it was seen dead", o})
	}
	if o.Kind == history.Use && o.Outcome == history.Applied && t.limit() > 0 && o.Answer.Left == 0 {
		t.dead.earlier(death{o.Return, "P1", "its last use was taken", o})
	}
}

// deathByPrefix applies the revocations of the token's path.
func (w *World) deathByPrefix(t *token) {
	ops := w.prefix[t.create.Request.Path]
	// Earlier revocations cannot affect the token: a client waits at most maxEffectDelay for an
	// answer, and a request without an answer takes effect within maxEffectDelay.
	first := sort.Search(len(ops), func(i int) bool { return ops[i].Invoke >= t.create.Invoke-2*maxEffectDelay })
	for _, o := range ops[first:] {
		if o.Outcome == history.Not || o.Outcome == history.Refused ||
			o.Outcome == history.Applied && o.Return < t.create.Invoke {
			continue
		}
		t.mayDie = min(t.mayDie, o.Invoke)
		if o.Outcome == history.Applied && t.created() && o.Invoke > t.create.Return {
			t.dead.earlier(death{o.Return, "P3", "its path was revoked", o})
			return // later revocations give no earlier bound
		}
	}
}

// expiry computes the bounds of the deadline. A renewal without an answer may take effect until
// maxEffectDelay after its return.
func (w *World) expiry(t *token) {
	ttl := t.create.Request.TTL
	if ttl == 0 {
		return
	}
	end := func(o *history.Operation) time.Duration {
		if o.Outcome == history.Unknown {
			return o.Return + maxEffectDelay
		}
		return o.Return
	}
	t.mayExpire, t.expires = w.run.earliestDeadline(t.create.Invoke, ttl), end(t.create)+ttl
	for _, o := range t.ops {
		if o.Kind != history.Renew || o.Outcome == history.Not || o.Outcome == history.Refused {
			continue
		}
		t.expires = max(t.expires, end(o)+o.Request.TTL)
		if o.Outcome == history.Applied {
			t.mayExpire = max(t.mayExpire, w.run.earliestDeadline(o.Invoke, o.Request.TTL)) // the token was alive
		}
	}
	if p := t.parent; p != 0 {
		t.mayExpire = min(t.mayExpire, w.tokens[p].mayExpire+w.run.deadlineTolerance())
	}
	t.mayExpire -= w.run.deadlineTolerance()
	t.expires += w.run.deadlineTolerance()
}

// exhaustion computes the earliest time at which all uses may be consumed.
func (w *World) exhaustion(t *token, id history.Token) {
	if t.limit() == 0 {
		return
	}
	var begun []time.Duration
	for _, o := range t.ops {
		if charges(o, id) {
			begun = append(begun, o.Invoke)
		}
	}
	if len(begun) >= t.limit() {
		sort.Slice(begun, func(i, j int) bool { return begun[i] < begun[j] })
		t.mayDie = min(t.mayDie, begun[t.limit()-1])
	}
}
