package check

import (
	"fmt"
	"net/http"
	"slices"
	"sort"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// returnTime is the time in which a local listener serves again after the return of its link.
const returnTime = 15 * time.Second

// localListenerViolations checks the rules that only a local listener has. Its reads of tokens are stale reads, and
// its other operations have the same rules as everywhere.
func (x *index) localListenerViolations() []Violation {
	if !x.h.Header.Layout.HasZones() {
		return nil
	}
	var writes, reads []*history.Operation
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		switch {
		case o.Kind == history.WriteCounter && o.Outcome == history.Applied:
			writes = append(writes, o)
		case o.Kind == history.ReadCounter:
			reads = append(reads, o)
		case o.Request.Local && o.Kind == history.SpendBudget && !o.Failed():
			x.judged.add(caseLocalBudget, o.Number)
		}
	}
	sort.Slice(writes, func(i, j int) bool { return writes[i].Return < writes[j].Return })
	var found []Violation
	for _, r := range reads {
		found = append(found, x.checkCounter(r, writes)...)
	}
	for i := range x.h.Events {
		if e := &x.h.Events[i]; cutsRegion(e) && e.Healed != 0 {
			found = slices.Concat(found, x.checkRegionStops(e, reads), x.checkRegionReturns(e, reads))
		}
	}
	return found
}

// checkCounter checks that a read has the version of the last write that it must see: one that is older than
// max_stale_age, or went through its node. A refusal must see every write. writes are in the order of their returns.
func (x *index) checkCounter(r *history.Operation, writes []*history.Operation) []Violation {
	if r.Failed() {
		return nil
	}
	x.countLocalAnswer(r)
	earlier := writes[:sort.Search(len(writes), func(i int) bool { return writes[i].Return >= r.Invoke })]
	for _, w := range slices.Backward(earlier) {
		age := r.Invoke - w.Return
		overdue := age > x.h.Header.StaleAge
		switch {
		case x.duringRestore(&history.Operation{Invoke: w.Invoke, Return: r.Return}):
			return nil
		case overdue:
			x.judged.add(caseLocalSecret, r.Number)
		case w.Node == r.Node:
			x.judged.add(caseOwnSecret, r.Number)
		case r.Answer.Status != http.StatusNotFound:
			continue
		}
		if r.Answer.Secret.Version < w.Answer.Secret.Version {
			text := fmt.Sprintf("node %d acknowledged version %d of a secret, and a local read that began %s later got "+
				"%d with version %d on node %d", w.Node, w.Answer.Secret.Version, age, r.Answer.Status, r.Answer.Secret.Version, r.Node)
			return []Violation{{"stale", 0, text, proof(w, r)}}
		}
		if overdue {
			return nil
		}
	}
	return nil
}

// countLocalAnswer counts the answers that cannot have come from the leader.
func (x *index) countLocalAnswer(r *history.Operation) {
	if r.Return-r.Invoke < x.h.Header.Layout.RoundTrip/2 {
		x.judged.add(caseLocalAnswer, r.Number)
	}
	if x.faultDuring(r.Invoke, r.Return, func(e *history.Event) bool {
		return cutsRegion(e) && e.Injected < r.Invoke && r.Return < e.Healing
	}) {
		x.judged.add(caseLocalInCut, r.Number)
	}
}

func cutsRegion(e *history.Event) bool {
	return e.Kind == fault.CutRegion || e.Kind == fault.LoseRegion
}

// checkRegionStops checks that the local listener neither serves nor calls itself healthy once a cut has lasted for
// max_stale_age. It reports the first answer of each kind.
func (x *index) checkRegionStops(e *history.Event, reads []*history.Operation) (found []Violation) {
	overdue := func(invoke, answer time.Duration) bool {
		return invoke > e.Injected+x.h.Header.StaleAge && answer < e.Healing
	}
	for _, r := range reads {
		if !overdue(r.Invoke, r.Return) {
			continue
		}
		if x.judged.add(caseLocalStops, r.Number); !r.Failed() {
			text := fmt.Sprintf("node %d had been cut off for %s, and its local listener answered", r.Node, r.Invoke-e.Injected)
			found = append(found, Violation{"stale", 0, text, proof(r)})
			break
		}
	}
	for _, p := range x.h.Probes {
		if p.Kind != history.LocalHealthProbe || !overdue(p.Invoke, p.Return) {
			continue
		}
		if x.judged.add(caseLocalUnhealthy, uint64(p.Invoke)); p.Failure == "" {
			text := fmt.Sprintf("at %.1f s, node %d had been cut off for %s, and its local listener called itself healthy",
				p.Invoke.Seconds(), p.Node, p.Invoke-e.Injected)
			return append(found, Violation{Promise: "region", Text: text})
		}
	}
	return found
}

// checkRegionReturns checks that the local listener answers within returnTime after the end of a cut. A further
// fault that cuts its node off, a restore and an idle phase are excuses.
func (x *index) checkRegionReturns(e *history.Event, reads []*history.Operation) []Violation {
	from, to := e.Healed, e.Healed+returnTime
	if slices.ContainsFunc(reads, func(r *history.Operation) bool { return !r.Failed() && from <= r.Return && r.Return <= to }) {
		x.judged.add(caseRegionReturns, uint64(e.From))
		return nil
	}
	excuses := func(other *history.Event) bool { return other != e && slices.Contains(other.Cut, e.Nodes[0]) }
	idle := slices.ContainsFunc(x.h.IdlePhases, func(p history.IdlePhase) bool { return p.From <= to && from <= p.To })
	if idle || x.faultDuring(from, to, excuses) || x.duringRestore(&history.Operation{Invoke: from, Return: to}) {
		return nil
	}
	x.judged.add(caseRegionReturns, uint64(e.From))
	text := fmt.Sprintf("the link of node %d returned at %.1f s, and its local listener served nothing for %s",
		e.Nodes[0], from.Seconds(), returnTime)
	return []Violation{{Promise: "region", Text: text}}
}

// missedOwnRevocation checks that a read at a local listener sees the revocations that its node has acknowledged, of
// the token and of its ancestors.
func (w *World) missedOwnRevocation(o *history.Operation) []Violation {
	for id := o.Token; id != 0 && o.Request.Local; id = w.tokens[id].parent {
		for _, r := range w.tokens[id].ops {
			if r.Kind != history.Revoke || r.Token != id || r.Outcome != history.Applied || r.Node != o.Node || r.Return >= o.Invoke {
				continue
			}
			if o.Invoke-r.Return < w.h.Header.StaleAge {
				w.run.judged.add(caseOwnRevocation, o.Number)
			}
			if o.Outcome != history.Applied {
				return nil
			}
			text := fmt.Sprintf("it was revoked through node %d, whose local listener served it %s later", o.Node, o.Invoke-r.Return)
			return []Violation{{"stale", o.Token, text, proof(r, o)}}
		}
	}
	return nil
}

// countLocalCase counts a stale read at a local listener by the rule that applies to it.
func (w *World) countLocalCase(t *token, o *history.Operation) {
	switch {
	case !o.Request.Local || o.Failed():
	case t.limit() > 0:
		w.run.judged.add(caseLocalUse, o.Number)
	case o.Invoke-w.h.Header.StaleAge > t.dead.at:
		w.run.judged.add(caseLocalOverdue, o.Number)
	case t.created() && t.create.Node != o.Node && o.Return < t.mayDie &&
		o.Invoke-t.create.Return < w.h.Header.Layout.RoundTrip/2:
		w.run.judged.add(caseLocalNewToken, o.Number)
	}
}
