package check

import (
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// shift adds a step of most clocks by some seconds.
func (s *historyBuilder) shift(seconds time.Duration, from, to int) *historyBuilder {
	s.fault(from, to)
	e := &s.h.Events[len(s.h.Events)-1]
	e.Kind, e.Shift = fault.MostClocks, seconds*time.Second
	return s
}

func TestStepsOfMostClocks(t *testing.T) {
	t.Parallel()
	// token returns a history in which the token 1 gets a TTL of 50 s at the given time.
	token := func(at int) *historyBuilder {
		return newHistory().createAt("p", 1, 0, 0, 50*time.Second, yes, at, at+10)
	}
	for name, c := range map[string]struct {
		history *historyBuilder
		want    string // the broken promise, if any
	}{
		"a leap past the deadline ends a token": {token(0).shift(60, 5000, 9000).use(1, 0, no, 6000, 6010), ""},
		"a leap need not end it":                {token(0).shift(60, 5000, 9000).use(1, 0, yes, 40000, 40010), ""},
		"it ends before the leap":               {token(0).shift(60, 5000, 9000).use(1, 0, no, 1000, 1010), "lost"},
		"a smaller leap shortens its life":      {token(0).shift(20, 5000, 9000).use(1, 0, no, 30000, 30010), ""},
		"it loses more than the leap":           {token(0).shift(20, 5000, 9000).use(1, 0, no, 25000, 25010), "lost"},
		"two leaps to one reading add up": {
			token(0).shift(20, 1000, 2000).shift(20, 3000, 4000).use(1, 0, no, 15000, 15010), "lost",
		},
		"a step back and its correction end it": {token(0).shift(-60, 5000, 9000).use(1, 0, no, 10000, 10010), "lost"},
		"a step back prolongs it":               {token(0).shift(-60, 5000, 9000).use(1, 0, yes, 53000, 53010), "P9"},
		"it returns with the clocks": {
			token(0).shift(60, 5000, 9000).use(1, 0, no, 6000, 6010).use(1, 0, yes, 10000, 10010), "P6",
		},
		"a later token ends early": {token(20000).shift(60, 5000, 9000).use(1, 0, no, 30000, 30010), "lost"},
		"a later token ends late":  {token(20000).shift(60, 5000, 9000).use(1, 0, yes, 73000, 73010), "P9"},
		"a renewal after the leap counts in full": {
			token(0).shift(20, 1000, 2000).renew(1, 50*time.Second, yes, 10000, 10010).use(1, 0, no, 45000, 45010), "lost",
		},
		"a leap ends the children of a token": {
			token(0).create(2, 1, 0, yes, 20, 30).shift(60, 5000, 9000).use(2, 0, no, 6000, 6010), "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := &c.history.h
			var got []string
			for _, v := range Run(h, FromEvents(h.Events, 3), budget).Violations {
				got = append(got, v.Promise)
			}
			if c.want == "" && len(got) > 0 || c.want != "" && !slices.Contains(got, c.want) {
				t.Errorf("got the violations %v, want %q", got, c.want)
			}
		})
	}
}

func TestOneClockExcusesNoDeadline(t *testing.T) {
	t.Parallel()
	h := &newHistory().createAt("p", 1, 0, 0, 50*time.Second, yes, 0, 10).use(1, 0, no, 6000, 6010).h
	h.Events = []history.Event{{Kind: fault.Clock, Nodes: []int{0}, From: 5 * time.Second, To: 9 * time.Second}}
	if got := Run(h, FromEvents(h.Events, 3), budget).Count(); got != "lost 1 times" {
		t.Errorf("got the violations %q, want one lost token", got)
	}
}
