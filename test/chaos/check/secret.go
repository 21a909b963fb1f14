package check

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/tokengrove/grove/test/chaos/history"
)

// linearizeSecrets checks each group of secrets with porcupine. Saves and restores are steps of the
// model, so one search covers a group through all restores.
func (x *index) linearizeSecrets(r *Report, deadline time.Time) {
	groups := map[uint32][]*history.Operation{}
	for i := range x.h.Operations {
		if o := &x.h.Operations[i]; o.Request.Secret.Group != 0 {
			groups[o.Request.Secret.Group] = append(groups[o.Request.Secret.Group], o)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(groups)) {
		ops, steps := groups[number], x.secretSteps(groups[number])
		result := porcupine.Unknown
		if left := time.Until(deadline); left > 0 {
			result = porcupine.CheckOperationsTimeout(secretModel, steps, min(treeTimeout, left))
		}
		if result == porcupine.Unknown {
			r.UndecidedGroups++
			continue
		}
		r.Groups++
		x.countSecretCases(ops)
		if result == porcupine.Illegal {
			text := fmt.Sprintf("no order of the %d operations on group %d of secrets explains its answers",
				len(ops), number)
			r.Violations = append(r.Violations, Violation{"kv", 0, text, proof(ops...)})
		}
	}
}

// secretSteps converts the operations of a group, and adds the saves and restores. A restore may
// take several attempts, each of which may take effect, so answers during it are not judged.
func (x *index) secretSteps(ops []*history.Operation) []porcupine.Operation {
	var steps []porcupine.Operation
	add := func(s secretStep, from, to time.Duration) {
		steps = append(steps, porcupine.Operation{Input: s, Call: int64(from), Return: int64(to)})
	}
	for _, o := range ops {
		switch writes := !o.Kind.ReadsSecrets(); {
		case o.Outcome == history.Unknown && writes:
			add(secretStep{o, true}, o.Invoke, math.MaxInt64) // taking effect last is like never
		case o.Failed():
		case !x.duringRestore(o):
			add(secretStep{o, false}, o.Invoke, o.Return)
		case o.Outcome == history.Applied && writes:
			add(secretStep{o, true}, o.Invoke, o.Return)
		}
	}
	for _, r := range x.restores {
		if r.to != never {
			add(secretStep{op: r.save}, r.save.Invoke, r.save.Return)
			add(secretStep{op: r.last}, r.from, r.to)
		}
	}
	return steps
}

func (x *index) duringRestore(o *history.Operation) bool {
	return slices.ContainsFunc(x.restores, func(r *restore) bool { return o.Return >= r.from && o.Invoke <= r.to })
}

// countSecretCases counts the operations of a group that porcupine has decided.
func (x *index) countSecretCases(ops []*history.Operation) {
	for _, o := range ops {
		if o.Kind == history.MoveFolder && o.Outcome == history.Unknown {
			x.judged.add(caseMoveUnknown, o.Number)
		}
		if o.Failed() || x.duringRestore(o) {
			continue
		}
		x.judged.add(caseSecret, o.Number)
		if o.Kind == history.MoveFolder && o.Answer.Secret.Count > 1 {
			x.judged.add(caseMove, o.Number)
		}
		if r := x.lastRestoreBefore(o.Invoke); r != nil && o.Kind.ReadsSecrets() &&
			slices.ContainsFunc(ops, r.undoesSecretWrite) {
			x.judged.add(caseSecretRestored, o.Number)
		}
	}
}

func (r *restore) undoesSecretWrite(o *history.Operation) bool {
	return o.Outcome == history.Applied && !o.Kind.ReadsSecrets() && r.undoes(o)
}
