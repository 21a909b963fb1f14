package check

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// Violation is one broken promise.
type Violation struct {
	Promise string
	Token   history.Token
	Text    string
	// Operations are the numbers of the operations that contradict each other.
	Operations []uint64
}

// String describes the violation in one line.
func (v Violation) String() string {
	if v.Promise == "P20" || v.Promise == "zones" || v.Promise == "region" { // these concern no token
		return v.Promise + ": " + v.Text
	}
	return fmt.Sprintf("%s: token %d: %s (operations %d)", v.Promise, v.Token, v.Text, v.Operations)
}

// Availability reports which nodes had to answer requests.
type Availability interface {
	// Available reports whether a node was running and connected to a majority during the whole
	// interval.
	Available(node int, from, to time.Duration) bool
}

// Report is the result of all checkers.
type Report struct {
	Violations []Violation
	// Trees is the number of trees that porcupine has decided. Skipped trees exceed the limits of
	// the search, and Undecided ones its time limit.
	Trees, Skipped, Undecided int
	Tokens                    int
	// Groups is the number of groups of secrets that porcupine has decided.
	Groups, UndecidedGroups int
	// Judged counts the operations to which each rule applied.
	Judged []CaseCount
}

// checkers are all checkers of single promises. porcupine runs separately.
var checkers = []func(*World) []Violation{
	usesOfDeadTokens, useCounts, duplicateCreations, changedReplays, lostTokens, nodeDifferences, staleReads,
	gatewayRepeats,
}

// Run checks a history. budget is the time limit of porcupine, for secrets and again for tokens.
func Run(h *history.History, s Availability, budget time.Duration) *Report {
	run := newIndex(h)
	r := &Report{Tokens: len(run.parents) - 1}
	r.Violations = slices.Concat(run.unfinishedRestores(), run.lockViolations(), run.entityViolations(),
		unexplainedErrors(h, s))
	r.Violations = append(r.Violations, run.fullDiskViolations()...)
	r.Violations = append(r.Violations, run.quotaViolations()...)
	r.Violations = append(r.Violations, run.rotationViolations()...)
	r.Violations = append(r.Violations, run.itemViolations()...)
	r.Violations = append(r.Violations, run.outsideUserViolations()...)
	r.Violations = append(r.Violations, run.repeatedSerials()...)
	r.Violations = append(r.Violations, run.probeViolations(s)...)
	r.Violations = append(r.Violations, run.localListenerViolations()...)
	run.linearizeSecrets(r, time.Now().Add(budget))
	r.Violations = append(r.Violations, run.budgetViolations()...)
	deadline := time.Now().Add(budget)
	for b := range run.branches() {
		w := newWorld(run, b)
		for _, c := range checkers {
			r.Violations = append(r.Violations, c(w)...)
		}
		w.linearize(r, deadline)
		w.countRestoreCases()
		w.countClockCases()
	}
	run.countIdleCases()
	run.countRefusingPorts()
	r.Violations, r.Judged = withoutDuplicates(r.Violations), run.judged.counts(h.Header.Layout)
	return r
}

// withoutDuplicates removes the violations that another branch has reported before.
func withoutDuplicates(all []Violation) []Violation {
	seen := map[string]bool{}
	return slices.DeleteFunc(all, func(v Violation) bool {
		duplicate := seen[v.String()]
		seen[v.String()] = true
		return duplicate
	})
}

// FirstOfEachThenRest returns all violations, beginning with the first one of each promise.
func (r *Report) FirstOfEachThenRest() []Violation {
	seen := map[string]bool{}
	var first, rest []Violation
	for _, v := range r.Violations {
		if seen[v.Promise] {
			rest = append(rest, v)
		} else {
			first = append(first, v)
		}
		seen[v.Promise] = true
	}
	return append(first, rest...)
}

// Count returns the number of violations of each promise as text.
func (r *Report) Count() string {
	n := map[string]int{}
	for _, v := range r.Violations {
		n[v.Promise]++
	}
	var parts []string
	for p, k := range n {
		parts = append(parts, fmt.Sprintf("%s %d times", p, k))
	}
	sort.Strings(parts)
	return strings.Join(parts, ", ")
}

// usesOfDeadTokens checks P3, P4, P6 and P9, and the parts of P1 and P5 about tokens that should be
// dead.
func usesOfDeadTokens(w *World) []Violation {
	var found []Violation
	for n := 1; n < len(w.tokens); n++ {
		t, id := &w.tokens[n], history.Token(n)
		for _, o := range t.ops {
			if !shows(o, id) {
				continue
			}
			if o.Invoke > t.dead.at {
				found = append(found, Violation{t.dead.promise, id,
					fmt.Sprintf("%s, and a %s that began %s later was served on node %d",
						t.dead.why, o.Kind, o.Invoke-t.dead.at, o.Node), proof(t.dead.by, o)})
			}
			if o.Invoke > t.expires {
				found = append(found, Violation{
					"P9", id,
					fmt.Sprintf("a %s was served on node %d %s past the deadline and the clocks' bound",
						o.Kind, o.Node, o.Invoke-t.expires),
					proof(t.create, o),
				})
			}
		}
		for _, r := range t.rows {
			switch at := w.h.Audit.At; {
			case at > t.dead.at:
				found = append(found, Violation{
					t.dead.promise, id,
					fmt.Sprintf("%s, and the audit found it alive on node %d", t.dead.why, r.Node),
					proof(t.dead.by),
				})
			case at > t.expires:
				found = append(found, Violation{
					"P9", id, "the audit found it alive past its deadline", proof(t.create),
				})
			}
		}
	}
	return found
}

// proof returns the numbers of the given operations.
func proof(ops ...*history.Operation) []uint64 {
	var ns []uint64
	for _, o := range ops {
		if o != nil {
			ns = append(ns, o.Number)
		}
	}
	return ns
}

// lostTokens reports acknowledged tokens that were seen dead before anything can have killed them.
func lostTokens(w *World) []Violation {
	var found []Violation
	live := w.liveAtEnd()
	for n := 1; n < len(w.tokens); n++ {
		t, id := &w.tokens[n], history.Token(n)
		if !t.created() {
			continue
		}
		for _, o := range t.ops {
			if denies(o, id) && o.Return < t.mayDie && o.Invoke > t.create.Return {
				found = append(found, Violation{
					"lost", id,
					fmt.Sprintf("a %s was refused on node %d (%s), and nothing had begun that could kill it",
						o.Kind, o.Node, o.Answer.Error),
					proof(t.create, o),
				})
			}
		}
		if live != nil && w.listed() < t.mayDie && !live[t.create.Answer.Accessor] {
			found = append(found, Violation{
				"lost", id, "the audit did not find it, and nothing had begun that could kill it", proof(t.create),
			})
		}
	}
	return found
}

// listed returns the time when the last node had listed its tokens in the audit. Short-lived tokens
// may expire during the audit.
func (w *World) listed() time.Duration { return max(w.h.Audit.At, w.h.Audit.Listed) }

// liveAtEnd returns the accessors that every node listed, or nil without an audit.
func (w *World) liveAtEnd() map[string]bool {
	if w.h.Audit == nil {
		return nil
	}
	count := map[string]int{}
	for _, keys := range w.h.Audit.Live {
		for _, k := range keys {
			count[k]++
		}
	}
	live := map[string]bool{}
	for k, n := range count {
		live[k] = n == len(w.h.Audit.Live)
	}
	return live
}

// unexplainedErrors checks P10: a healthy node must not answer with an error. A restore stops all
// writes for a moment, and fails if the leader changes, so errors are excused meanwhile.
func unexplainedErrors(h *history.History, s Availability) []Violation {
	var found []Violation
	noRestore := outsideRestores(h, math.MaxInt64)
	for i := range h.Operations {
		o := &h.Operations[i]
		if o.Request.Sent > 1 && o.Answer.Status >= 400 && o.Answer.Status < 500 {
			// A node may refuse a retry once the caller is revoked. The earlier attempt failed on
			// another node.
			continue
		}
		if o.Kind == history.RotateSealKey {
			continue // it needs every node
		}
		if o.Failed() && callsPlugin(o) && mayLackOwner(h, noRestore, o) {
			continue
		}
		if o.Failed() && s.Available(int(o.Node), o.Invoke, o.Return) && noRestore.Available(0, o.Invoke, o.Return) {
			text := fmt.Sprintf("a %s got an error from node %d, which was well, after %s: %d %s",
				o.Kind, o.Node, o.Return-o.Invoke, o.Answer.Status, o.Answer.Error)
			found = append(found, Violation{promiseOfError(o), o.Token, text, proof(o)})
		}
	}
	return found
}

// promiseOfError returns the promise that an error of a healthy node breaks. A secret that the node
// cannot decrypt is lost, which no overload explains.
func promiseOfError(o *history.Operation) string {
	undecrypted := o.Answer.Status == http.StatusInternalServerError || strings.Contains(o.Answer.Error, "seal key")
	topic := o.Request.Topic
	if o.Kind == history.UseItem && (topic == history.SealedSecret || topic == history.Ciphertext) && undecrypted {
		return promises[topic]
	}
	return "P10"
}
