package check

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// simulatedCluster generates random histories of a correct cluster. Every operation takes effect at
// one moment between its start and its return. Some answers are lost.
type simulatedCluster struct {
	rand   *rand.Rand
	now    time.Duration // time of the current effect
	tokens []simulatedToken
	ops    []history.Operation
	lost   int // one in this number of answers is lost
}

// simulatedToken is a token of a simulatedCluster.
type simulatedToken struct {
	parent  history.Token
	limit   int32
	left    int32
	dead    bool
	revoked bool // dead for another reason than its last use
	known   bool // the creation was acknowledged
}

func (w *simulatedCluster) alive(t history.Token) bool {
	for t != 0 {
		if w.tokens[t].dead {
			return false
		}
		t = w.tokens[t].parent
	}
	return true
}

// step performs one random operation.
func (w *simulatedCluster) step() {
	w.now += time.Duration(w.rand.IntN(2000)) * time.Microsecond
	lag := func() time.Duration { return time.Duration(w.rand.IntN(8000)) * time.Microsecond }
	o := history.Operation{Number: uint64(len(w.ops) + 1), Outcome: yes, Invoke: w.now - lag(), Return: w.now + lag()}
	o.Token = history.Token(max(1, len(w.tokens)-1-w.rand.IntN(40)))
	if len(w.tokens) < 2 || w.rand.IntN(5) == 0 {
		w.create(&o)
	} else if w.tokens[o.Token].known {
		w.request(&o)
	} else {
		return
	}
	if w.rand.IntN(w.lost) == 0 {
		o.Outcome, o.Answer = maybe, history.Answer{}
	} else if o.Kind == history.Create && o.Outcome == yes {
		w.tokens[o.Token].known = true
	}
	w.ops = append(w.ops, o)
}

func (w *simulatedCluster) create(o *history.Operation) {
	o.Kind, o.Request = history.Create, history.Request{TTL: 3 * time.Hour, Path: "p"}
	if p := o.Token; len(w.tokens) > 1 && w.rand.IntN(4) != 0 && w.tokens[p].known && w.tokens[p].limit == 0 {
		o.By = p
		if w.rand.IntN(2) == 0 {
			o.Request.Uses = 1 + w.rand.Int32N(5)
		}
	}
	o.Token = history.Token(len(w.tokens))
	l := simulatedToken{parent: o.By, limit: o.Request.Uses, left: o.Request.Uses}
	if w.alive(o.By) {
		o.Answer = history.Answer{Status: 200, Accessor: accessor(o.Token)}
	} else {
		o.Outcome, o.Answer, l.dead = no, history.Answer{Status: 403}, true
	}
	w.tokens = append(w.tokens, l)
}

func (w *simulatedCluster) request(o *history.Operation) {
	t := &w.tokens[o.Token]
	o.By, o.Answer.Status = o.Token, 200
	switch n := w.rand.IntN(20); {
	case n < 12:
		o.Kind = history.Use
	case n < 14:
		o.Kind, o.Request.TTL = history.Renew, 3*time.Hour
	case n < 18:
		o.Kind, o.By = history.Lookup, 0
	default:
		o.Kind, o.By = history.Revoke, 0
	}
	switch {
	case o.Kind == history.Revoke:
		t.dead = true
		return
	case !w.alive(o.Token):
		o.Outcome, o.Answer.Status = no, 403
		return
	case o.Kind != history.Lookup && t.limit > 0:
		t.left--
		t.dead = t.left == 0
	}
	if o.Kind != history.Renew {
		o.Answer.Left = t.left
	}
}

// randomHistory returns a history of n steps with its audit.
func randomHistory(seed uint64, n, lost int) *history.History {
	w := &simulatedCluster{rand: rand.New(rand.NewPCG(seed, 1)), now: time.Second, tokens: make([]simulatedToken, 1), lost: lost}
	for range n {
		w.step()
	}
	s := newHistory()
	s.h.Operations = w.ops
	var rows []history.Row
	for i := 1; i < len(w.tokens); i++ {
		if w.alive(history.Token(i)) {
			rows = append(rows, history.Row{Token: history.Token(i), Left: w.tokens[i].left})
		}
	}
	s.audit(int((w.now+time.Minute)/time.Millisecond), rows...)
	s.fault(0, int((w.now+time.Hour)/time.Millisecond), 0)
	slices.SortFunc(s.h.Operations, func(a, b history.Operation) int { return int(a.Return - b.Return) })
	return &s.h
}

// TestRandom checks that no violation is reported for a correct cluster, with any number of
// overlapping operations and lost answers.
func TestRandom(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		h := randomHistory(seed, 4000, 5+int(seed)*10)
		r := Run(h, FromEvents(h.Events, 3), budget)
		for _, v := range r.Violations {
			t.Errorf("seed %d: %s", seed, v)
		}
		if r.Trees < 50 {
			t.Errorf("seed %d: porcupine has judged %d trees", seed, r.Trees)
		}
	}
}

// TestManyOperations checks half a million operations without porcupine.
func TestManyOperations(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds under the race detector")
	}
	t.Parallel()
	h := randomHistory(99, 500_000, 50)
	r := Run(h, FromEvents(h.Events, 3), 0)
	for _, v := range r.Violations {
		t.Error(v)
	}
}

// wrongAnswers change one answer so that no order explains it. Each reports whether it could change
// the given operation.
var wrongAnswers = map[string]func(h *history.History, o *history.Operation) bool{
	"one use less is left": func(h *history.History, o *history.Operation) bool {
		ok := o.Kind == history.Use && o.Outcome == yes && o.Answer.Left > 1
		if ok {
			o.Answer.Left--
		}
		return ok
	},
	"served long after it was revoked": func(h *history.History, o *history.Operation) bool {
		ok := o.Kind == history.Use && o.Outcome == no && revokedBefore(h, o)
		if ok {
			o.Outcome, o.Answer.Status = yes, 200
		}
		return ok
	},
	"a live one is refused": func(h *history.History, o *history.Operation) bool {
		ok := o.Kind == history.Lookup && o.Outcome == yes && liveAtEnd(h, o.Token)
		if ok {
			o.Outcome, o.Answer.Status = no, 403
		}
		return ok
	},
}

func revokedBefore(h *history.History, o *history.Operation) bool {
	return slices.ContainsFunc(h.Operations, func(r history.Operation) bool {
		return r.Kind == history.Revoke && r.Token == o.Token && r.Outcome == yes && r.Return < o.Invoke
	})
}

func liveAtEnd(h *history.History, t history.Token) bool {
	return slices.ContainsFunc(h.Audit.Rows, func(r history.Row) bool { return r.Token == t })
}

// TestWrongAnswers checks that one wrong answer among thousands is found by the linear checkers and
// by porcupine.
func TestWrongAnswers(t *testing.T) {
	t.Parallel()
	for name, lie := range wrongAnswers {
		t.Run(name, func(t *testing.T) {
			changed := 0
			for seed := range uint64(5) {
				h := randomHistory(seed, 3000, 200)
				i := slices.IndexFunc(h.Operations[1000:], func(o history.Operation) bool { return lie(h, &o) })
				if i < 0 {
					continue
				}
				changed++
				lie(h, &h.Operations[1000+i])
				if r := Run(h, FromEvents(h.Events, 3), budget); len(r.Violations) == 0 {
					t.Errorf("seed %d: operation %d has a wrong answer that was not found", seed, h.Operations[1000+i].Number)
				}
			}
			if changed < 3 {
				t.Errorf("answers were changed in %d of 5 histories", changed)
			}
		})
	}
}
