package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

const rolePath = "auth/token/create/r"

// brokenHistories are histories that break at least the listed promises.
var brokenHistories = map[string]struct {
	historyBuilder *historyBuilder
	want           []string
}{
	"one use too many": {newHistory().create(1, 0, 2, yes, 0, 10).use(1, 1, yes, 20, 30).use(1, 0, yes, 40, 50).use(1, 0, yes, 60, 70), []string{"P1", "lin"}},
	"two requests take one use": {newHistory().create(1, 0, 3, yes, 0, 10).use(1, 2, yes, 20, 40).use(1, 2, yes, 30, 50),
		[]string{"P1", "lin"}},
	"a use is not charged": {newHistory().create(1, 0, 3, yes, 0, 10).use(1, 2, yes, 20, 30).lookup(1, 3, yes, 40, 50), []string{"P1", "lin"}},
	"uses come back": {newHistory().create(1, 0, 5, yes, 0, 10).use(1, 4, yes, 20, 30).use(1, 3, yes, 40, 50).use(1, 4, yes, 60, 70),
		[]string{"P1", "lin"}},
	"a use is charged twice": {newHistory().create(1, 0, 3, yes, 0, 10).use(1, 1, yes, 20, 30), []string{"P2", "lin"}},
	"an unknown use is charged twice": {newHistory().create(1, 0, 5, yes, 0, 10).use(1, 0, maybe, 20, 30).lookup(1, 3, yes, 40, 50),
		[]string{"P2", "lin"}},
	"a refused use is charged":           {newHistory().create(1, 0, 5, yes, 0, 10).use(1, 0, not, 20, 30).use(1, 3, yes, 40, 50), []string{"P2", "lin"}},
	"the audit misses a charge":          {newHistory().create(1, 0, 5, yes, 0, 10).use(1, 4, yes, 20, 30).audit(100, history.Row{Token: 1, Left: 5}), []string{"P1"}},
	"the audit finds a charge too many":  {newHistory().create(1, 0, 5, yes, 0, 10).use(1, 4, yes, 20, 30).audit(100, history.Row{Token: 1, Left: 3}), []string{"P2"}},
	"used up early":                      {newHistory().create(1, 0, 3, yes, 0, 10).use(1, 2, yes, 20, 30).use(1, 0, no, 40, 50), []string{"lost", "lin"}},
	"used after its revocation":          {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 30).use(1, 0, yes, 31, 40), []string{"P3", "lin"}},
	"looked up after its revocation":     {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 30).lookup(1, 0, yes, 31, 40), []string{"P3", "lin"}},
	"renewed after its revocation":       {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 30).renew(1, time.Hour, yes, 31, 40), []string{"P3", "lin"}},
	"a parent after its revocation":      {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 30).create(2, 1, 0, yes, 31, 40), []string{"P3", "lin"}},
	"revokes itself after it was dead":   {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 30).revoke(1, 1, yes, 31, 40), []string{"P3", "lin"}},
	"a grandchild outlives":              {newHistory().create(1, 0, 0, yes, 0, 10).create(2, 1, 0, yes, 11, 12).create(3, 2, 0, yes, 13, 14).revoke(1, 0, yes, 20, 30).use(3, 0, yes, 31, 40), []string{"P3", "lin"}},
	"the audit finds a revoked one":      {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 30).audit(100, history.Row{Token: 1}), []string{"P3"}},
	"a child that raced survives":        {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 40).create(2, 1, 0, yes, 25, 45).use(2, 0, yes, 50, 60), []string{"P3", "lin"}},
	"an unanswered child survives":       {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 40).create(2, 1, 0, maybe, 25, 45).audit(100, history.Row{Token: 2}), []string{"P3"}},
	"a path's token survives":            {newHistory().createAt(rolePath, 1, 0, 0, time.Hour, yes, 0, 10).prefix(rolePath, yes, 20, 30).use(1, 0, yes, 31, 40), []string{"P3", "lin"}},
	"a child of a path's token survives": {newHistory().createAt(rolePath, 1, 0, 0, time.Hour, yes, 0, 10).create(2, 1, 0, yes, 11, 12).prefix(rolePath, yes, 20, 30).use(2, 0, yes, 31, 40), []string{"P3", "lin"}},
	"alive after an ancestor was seen dead": {newHistory().create(1, 0, 0, yes, 0, 10).create(2, 1, 0, yes, 11, 12).revoke(1, 0, maybe, 20, 90).use(1, 0, no, 30, 40).use(2, 0, yes, 41, 50),
		[]string{"P4", "lin"}},
	"alive again after it was seen dead": {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, maybe, 20, 90).use(1, 0, no, 30, 40).use(1, 0, yes, 41, 50),
		[]string{"P6", "lin"}},
	"made twice": {newHistory().create(1, 0, 0, yes, 0, 10).audit(100, history.Row{Token: 1}, history.Row{Token: 1, Accessor: "other"}), []string{"P5"}},
	"refused and there": {newHistory().create(1, 0, 0, no, 0, 10).audit(100, history.Row{Token: 1}),
		[]string{"P5"}},
	"certainly not and there":            {newHistory().create(1, 0, 0, not, 0, 10).audit(100, history.Row{Token: 1}), []string{"P5"}},
	"nobody asked for it":                {newHistory().create(1, 0, 0, yes, 0, 10).audit(100, history.Row{Token: 1}, history.Row{Token: 7}), []string{"P5"}},
	"another than its creator was told":  {newHistory().create(1, 0, 0, yes, 0, 10).audit(100, history.Row{Token: 1, Accessor: "other"}), []string{"P5", "lost"}},
	"a replay answers another token":     {newHistory().create(1, 0, 0, yes, 0, 10).replay(1, "other", 20, 30), []string{"P5"}},
	"refused right after it was made":    {newHistory().create(1, 0, 0, yes, 0, 10).renew(1, time.Hour, no, 20, 30), []string{"lost", "lin"}},
	"gone at the end":                    {newHistory().create(1, 0, 0, yes, 0, 10).create(2, 0, 0, yes, 0, 10).audit(100, history.Row{Token: 2}), []string{"lost"}},
	"dead before anybody revokes it":     {newHistory().create(1, 0, 0, yes, 0, 10).use(1, 0, no, 20, 30).revoke(1, 0, yes, 31, 40), []string{"lost", "lin"}},
	"a later token of the path dies":     {newHistory().prefix(rolePath, yes, 0, 5).createAt(rolePath, 1, 0, 0, time.Hour, yes, 10, 20).use(1, 0, no, 31, 40), []string{"lost", "lin"}},
	"dies of a revocation that was none": {newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, not, 20, 30).use(1, 0, no, 31, 40), []string{"lost", "lin"}},
	"served past its deadline":           {newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 0, 10).use(1, 0, yes, 7000, 7010), []string{"P9"}},
	"served past a renewed deadline":     {newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 0, 10).renew(1, 4*time.Second, yes, 3000, 3010).use(1, 0, yes, 9500, 9510), []string{"P9"}},
	"dead long before its deadline":      {newHistory().createAt("p", 1, 0, 0, 10*time.Second, yes, 0, 10).use(1, 0, no, 4000, 4010), []string{"lost"}},
	"an error of a node that was well":   {newHistory().create(1, 0, 0, maybe, 2000, 2010).on(1).fault(1900, 2500, 0), []string{"P10"}},
	"a 503 long after a fault":           {newHistory().create(1, 0, 0, not, 9000, 9010).on(0).fault(1900, 2500, 0), []string{"P10"}},
	"one lists fewer, and took its time": {newHistory().create(1, 0, 0, yes, 0, 10).audit(100, history.Row{Token: 1}).until(6000, 1), []string{"P8", "lost"}},
	"nodes list different tokens":        {newHistory().create(1, 0, 0, yes, 0, 10).audit(100, history.Row{Token: 1}).unequal(), []string{"P8"}},
}

// unequal removes a token from the list of one node.
func (s *historyBuilder) unequal() *historyBuilder {
	s.h.Audit.Live[2] = nil
	return s
}

// validHistories are histories that look suspicious but break no promise.
var validHistories = map[string]*historyBuilder{
	"nothing":                             newHistory(),
	"all uses at once":                    newHistory().create(1, 0, 3, yes, 0, 10).use(1, 0, yes, 20, 90).use(1, 2, yes, 21, 91).use(1, 1, yes, 22, 92).use(1, 0, no, 30, 95),
	"a use overtakes its answer":          newHistory().create(1, 0, 3, yes, 0, 10).use(1, 2, yes, 20, 90).use(1, 1, yes, 30, 40),
	"an unknown use was charged":          newHistory().create(1, 0, 3, yes, 0, 10).use(1, 0, maybe, 20, 30).lookup(1, 2, yes, 40, 50),
	"an unknown use was not charged":      newHistory().create(1, 0, 3, yes, 0, 10).use(1, 0, maybe, 20, 30).lookup(1, 3, yes, 40, 50),
	"an unknown use is charged late":      newHistory().create(1, 0, 3, yes, 0, 10).use(1, 0, maybe, 20, 30).lookup(1, 3, yes, 40, 50).lookup(1, 2, yes, 60, 70),
	"unknown uses take the last":          newHistory().create(1, 0, 2, yes, 0, 10).use(1, 0, maybe, 20, 30).use(1, 0, maybe, 21, 31).use(1, 0, no, 40, 50),
	"a renewal takes a use":               newHistory().create(1, 0, 3, yes, 0, 10).renew(1, time.Hour, yes, 20, 30).use(1, 1, yes, 40, 50),
	"used while it is revoked":            newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 40).use(1, 0, yes, 30, 50),
	"used before the answer":              newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 40).use(1, 0, yes, 25, 30).use(1, 0, no, 31, 35),
	"an unknown revocation happened":      newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, maybe, 20, 30).use(1, 0, no, 40, 50),
	"an unknown revocation did not":       newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, maybe, 20, 30).use(1, 0, yes, 40, 50).audit(100, history.Row{Token: 1}),
	"an unknown revocation happens late":  newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, maybe, 20, 30).use(1, 0, yes, 40, 50).use(1, 0, no, 60, 70),
	"a child races and wins, and dies":    newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 40).create(2, 1, 0, yes, 25, 45).use(2, 0, no, 50, 60),
	"a child races and is used meanwhile": newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 40).create(2, 1, 0, yes, 21, 25).use(2, 0, yes, 26, 50),
	"a child races and is refused":        newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 40).create(2, 1, 0, no, 25, 45),
	"a sibling lives on":                  newHistory().create(1, 0, 0, yes, 0, 10).create(2, 1, 0, yes, 11, 12).create(3, 1, 0, yes, 11, 12).revoke(2, 0, yes, 20, 30).use(3, 0, yes, 40, 50).use(1, 0, yes, 40, 50),
	"a path that did not reach it":        newHistory().createAt(rolePath, 1, 0, 0, time.Hour, yes, 10, 30).prefix(rolePath, yes, 15, 25).use(1, 0, yes, 31, 40),
	"a path that just reached it":         newHistory().createAt(rolePath, 1, 0, 0, time.Hour, yes, 10, 30).prefix(rolePath, yes, 15, 25).use(1, 0, no, 31, 40),
	"another path":                        newHistory().createAt(rolePath, 1, 0, 0, time.Hour, yes, 0, 10).prefix(rolePath+"2", yes, 15, 25).use(1, 0, yes, 31, 40),
	"made after the path was revoked":     newHistory().prefix(rolePath, yes, 0, 5).createAt(rolePath, 1, 0, 0, time.Hour, yes, 10, 20).use(1, 0, yes, 31, 40),
	"a path is killed late, unanswered":   newHistory().prefix(rolePath, maybe, 0, 5).createAt(rolePath, 1, 0, 0, time.Hour, yes, 10, 20).use(1, 0, yes, 21, 30).use(1, 0, no, 31, 40),
	"expires while the nodes are asked":   newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 900, 910).audit(1000, history.Row{Token: 1}).until(6000, 1),
	"an unknown creation happened":        newHistory().create(1, 0, 0, maybe, 0, 10).audit(100, history.Row{Token: 1, Accessor: "x"}),
	"an unknown creation did not":         newHistory().create(1, 0, 0, maybe, 0, 10).audit(100),
	"a replay answers the same":           newHistory().create(1, 0, 0, yes, 0, 10).replay(1, accessor(1), 20, 30),
	"revoked twice":                       newHistory().create(1, 0, 0, yes, 0, 10).revoke(1, 0, yes, 20, 30).revoke(1, 0, yes, 40, 50),
	"dies at its deadline":                newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 0, 10).use(1, 0, yes, 3900, 3910).use(1, 0, no, 4100, 4110),
	"clocks disagree about the deadline":  newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 0, 10).use(1, 0, no, 3900, 3910).use(1, 0, yes, 4100, 4110),
	"an unknown renewal keeps it alive":   newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 0, 10).renew(1, 4*time.Second, maybe, 3000, 3010).use(1, 0, yes, 6500, 6510),
	"a child dies of its parent's end":    newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 0, 10).create(2, 1, 0, yes, 20, 30).use(2, 0, no, 5000, 5010),
	"an error of a node that was killed":  newHistory().create(1, 0, 0, maybe, 2000, 2010).on(0).fault(1900, 2500, 0),
	"an error when a fault began":         newHistory().create(1, 0, 0, maybe, 1000, 2010).on(0).fault(1900, 2500, 0),
	"an error right after a fault":        newHistory().create(1, 0, 0, maybe, 2600, 2700).on(0).fault(1900, 2500, 0),
	"one fault within another":            newHistory().create(1, 0, 0, maybe, 5000, 5010).on(0).fault(1000, 9000, 0).fault(2000, 2500, 0, 1),
	"a limited one may not be a parent":   newHistory().create(1, 0, 2, yes, 0, 10).refusedChild(2, 1, 20, 30).use(1, 0, yes, 40, 50),
}

// refusedChild adds a creation that was answered with 400 and consumed a use.
func (s *historyBuilder) refusedChild(t, by history.Token, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Create, Token: t, By: by, Outcome: no, Request: history.Request{TTL: time.Hour}, Answer: history.Answer{Status: 400}}, from, to)
}

// judgedHistory is a history with its verdict.
type judgedHistory struct {
	history *historyBuilder
	broken  string // all broken promises, sorted and with commas
	counted Case   // a case that the report must count, if any
}

// checkHistories compares the verdicts. Errors of node 0, the default, are excused.
func checkHistories(t *testing.T, histories map[string]judgedHistory) {
	for name, c := range histories {
		t.Run(name, func(t *testing.T) {
			h := &c.history.h
			r := Run(h, FromEvents(append(h.Events, history.Event{Cut: []int{0}, To: time.Hour}), 3), budget)
			if got := strings.Join(promisesOf(r), ", "); got != c.broken {
				t.Errorf("broken promises: %q, want %q\n%v", got, c.broken, r.Violations)
			}
			if c.counted != "" && slices.Contains(r.Judged, CaseCount{c.counted, 0}) {
				t.Errorf("the report does not count %q", c.counted)
			}
		})
	}
}

func promisesOf(r *Report) []string {
	var all []string
	for _, v := range r.Violations {
		if !slices.Contains(all, v.Promise) {
			all = append(all, v.Promise)
		}
	}
	slices.Sort(all)
	return all
}

func TestBrokenHistories(t *testing.T) {
	t.Parallel()
	for name, c := range brokenHistories {
		t.Run(name, func(t *testing.T) {
			h := &c.historyBuilder.h
			got := promisesOf(Run(h, FromEvents(h.Events, 3), budget))
			for _, p := range c.want {
				if !slices.Contains(got, p) {
					t.Errorf("found %v broken, want %s too", got, p)
				}
			}
		})
	}
}

func TestValidHistories(t *testing.T) {
	t.Parallel()
	for name, s := range validHistories {
		t.Run(name, func(t *testing.T) {
			if len(s.h.Events) == 0 { // without faults every error breaks P10
				s.fault(0, 100000, 0)
			}
			r := Run(&s.h, FromEvents(s.h.Events, len(s.h.Header.Nodes)), budget)
			for _, v := range r.Violations {
				t.Error(v)
			}
			if r.Undecided > 0 {
				t.Errorf("%d trees undecided", r.Undecided)
			}
		})
	}
}

// TestAllPromisesCanBreak checks that brokenHistories covers every promise about plain tokens.
func TestAllPromisesCanBreak(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, c := range brokenHistories {
		for _, p := range c.want {
			seen[p] = true
		}
	}
	for _, p := range []string{"P1", "P2", "P3", "P4", "P5", "P6", "P8", "P9", "P10", "lost", "lin"} {
		if !seen[p] {
			t.Errorf("no bad history breaks %s", p)
		}
	}
}
