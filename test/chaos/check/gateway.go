package check

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	// receiptLifetime is the time for which the servers remember a charge.
	receiptLifetime = 30 * time.Second
	// freeRepeatTime is the time after a request's first check in which its repeats must be free.
	// The other half is for a check without an answer that takes effect late.
	freeRepeatTime = receiptLifetime / 2
	// maxMassRevocations is the number of revocations by filter or path within receiptLifetime
	// beyond which the servers end the repeats of all last uses.
	maxMassRevocations = 1024
)

// gatewayRequest holds the checks of a use-limited token that have one request ID.
type gatewayRequest struct {
	checks []*history.Operation // by their start
	// payment stands for the check that consumed the use, which may be any of those that began before
	// the first success. It is nil if no check can have taken effect.
	payment *history.Operation
}

// addChecks adds the effects of a token's checks to its operations. All checks of one request
// together consume one use.
func (w *World) addChecks(t *token) {
	slices.SortFunc(t.checks, func(a, b *history.Operation) int {
		return cmp.Or(cmp.Compare(a.Request.ID, b.Request.ID), cmp.Compare(a.Invoke, b.Invoke))
	})
	for i, o := range t.checks {
		switch {
		case o.Outcome == history.Refused:
			refusal := *o
			if o.Answer.Status == http.StatusUnauthorized {
				refusal.Answer.Status = http.StatusForbidden // the status of a dead token on other routes
			}
			t.ops = append(t.ops, &refusal)
		case t.limit() == 0:
			t.ops = append(t.ops, o)
		}
		if t.limit() == 0 {
			continue
		}
		if i == 0 || t.checks[i-1].Request.ID != o.Request.ID {
			t.requests = append(t.requests, gatewayRequest{})
		}
		if r := &t.requests[len(t.requests)-1]; o.Outcome != history.Not {
			r.checks = append(r.checks, o)
		}
	}
	for i := range t.requests {
		w.addPayment(t, &t.requests[i])
	}
}

// addPayment adds the use that a request has consumed, and one that may be consumed for each repeat
// that the servers need not recognize.
func (w *World) addPayment(t *token, r *gatewayRequest) {
	for _, o := range r.checks {
		switch {
		case !mayHaveApplied(o):
			continue
		case r.payment == nil:
			r.payment = withOutcome(o, o.Outcome)
			t.ops = append(t.ops, r.payment)
			continue
		case !w.mustBeFree(r, o):
			t.ops = append(t.ops, withOutcome(o, history.Unknown))
		}
		if p := r.payment; o.Outcome == history.Applied && (p.Outcome == history.Unknown || o.Return < p.Return) {
			p.Outcome, p.Return, p.Number, p.Node = history.Applied, o.Return, o.Number, o.Node
		}
	}
}

// mustBeFree reports whether the servers must recognize o as a repeat. A leap of the cluster's time
// makes them forget earlier, and so does a restore.
func (w *World) mustBeFree(r *gatewayRequest, o *history.Operation) bool {
	from, to := r.payment.Invoke, o.Return
	for _, earlier := range r.checks {
		if earlier.Invoke <= o.Invoke {
			to = max(to, earlier.Return) // an earlier check may take effect after o
		}
	}
	return to-from < freeRepeatTime && !w.run.mayLeap(from, to) &&
		!w.run.duringRestore(&history.Operation{Invoke: from, Return: to})
}

// gatewayRepeats checks the answers to repeats. The checkers of uses find a repeat that is charged.
func gatewayRepeats(w *World) []Violation {
	var found []Violation
	for n := range w.tokens {
		t, id := &w.tokens[n], history.Token(n)
		for i := range t.requests {
			r := &t.requests[i]
			if r.payment == nil || r.payment.Outcome != history.Applied {
				continue
			}
			w.run.judged.add(caseCharged, r.checks[0].Request.ID)
			for _, o := range r.checks {
				if o.Failed() {
					continue
				}
				w.countRepeatCases(t, id, r, o)
				found = append(found, w.checkRepeat(t, id, r, o)...)
			}
		}
	}
	return found
}

// checkRepeat checks one answer to a request that was paid for. The end of the token's uses does not
// end the repeats of its last use, but every other death and a lock do.
func (w *World) checkRepeat(t *token, id history.Token, r *gatewayRequest, o *history.Operation) []Violation {
	switch served := o.Outcome == history.Applied; {
	case served && o.Invoke > t.revoked.at:
		text := fmt.Sprintf("%s, and a repeated check that began %s later was served on node %d",
			t.revoked.why, o.Invoke-t.revoked.at, o.Node)
		return []Violation{{t.revoked.promise, id, text, proof(t.revoked.by, o)}}
	case served && o.Invoke > t.expires:
		return []Violation{{
			"P9", id,
			fmt.Sprintf("a repeated check was served on node %d past the deadline and the clocks' bound", o.Node),
			proof(t.create, o),
		}}
	case served || o.Invoke <= r.payment.Return || o.Return >= t.mayBeRevoked || !w.mustBeFree(r, o):
		return nil
	case w.run.mayBeLocked(o) || t.mayBeChargedAfter(id, r.payment, o.Return):
		return nil
	case w.run.massRevocations(r.payment.Invoke-receiptLifetime-w.h.Header.Skew, o.Return) > maxMassRevocations:
		return nil
	}
	text := fmt.Sprintf("the repeat of a paid check was refused on node %d (%s), "+
		"and nothing had begun that could revoke the token", o.Node, o.Answer.Error)
	return []Violation{{"repeat", id, text, proof(r.payment, o)}}
}

// massRevocations returns the number of revocations by filter or path that overlap an interval.
func (x *index) massRevocations(from, to time.Duration) (n int) {
	for i := range x.h.Operations {
		if o := &x.h.Operations[i]; (o.Kind == history.RevokePrefix || o.Request.ByFilter) && o.Invoke <= to &&
			o.Return >= from {
			n++
		}
	}
	return n
}

// mayBeChargedAfter reports whether another operation may have consumed a use after the payment and
// before until. That use may have been the last one.
func (t *token) mayBeChargedAfter(id history.Token, payment *history.Operation, until time.Duration) bool {
	return slices.ContainsFunc(t.ops, func(o *history.Operation) bool {
		return o != payment && charges(o, id) && o.Invoke <= until &&
			(o.Outcome == history.Unknown || o.Return >= payment.Invoke)
	})
}

// countRepeatCases counts an answered check of a request that was paid for.
func (w *World) countRepeatCases(t *token, id history.Token, r *gatewayRequest, o *history.Operation) {
	if o.Invoke > t.revoked.at {
		w.run.judged.add(caseRepeatRevoked, o.Number)
	}
	if o.Outcome != history.Applied || o.Invoke <= r.payment.Invoke || !w.mustBeFree(r, o) {
		return
	}
	w.run.judged.add(caseFreeRepeat, o.Number)
	unanswered := func(earlier *history.Operation) bool {
		return earlier.Outcome == history.Unknown && earlier.Invoke < o.Invoke
	}
	if slices.ContainsFunc(r.checks, unanswered) {
		w.run.judged.add(caseRepeatAfterFailure, o.Number)
	}
	if uses := countUses(t, id); uses.before(o.Invoke) >= t.limit() {
		w.run.judged.add(caseRepeatOfLastUse, o.Number)
	}
}
