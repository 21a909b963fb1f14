package check

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// idle adds an idle phase from 1 s to 10 s.
func (s *historyBuilder) idle(quiesced bool) *historyBuilder {
	s.h.IdlePhases = append(s.h.IdlePhases, history.IdlePhase{From: time.Second, To: 10 * time.Second, Quiesced: quiesced})
	return s
}

func TestIdlePhases(t *testing.T) {
	t.Parallel()
	checkHistories(t, map[string]judgedHistory{
		"a fault in the phase":       {family().idle(true).fault(8000, 9000, 1), "", caseFaultInIdle},
		"a fault right after it":     {family().idle(true).fault(10001, 11000, 1), "", caseFaultAfterIdle},
		"a request right after it":   {family().idle(true).use(1, 0, yes, 10001, 10010), "", caseRequestAfterIdle},
		"the phase excuses no error": {family().idle(true).use(1, 0, not, 10001, 10010).on(1), "P10", caseIdle},
	})
	h := &family().idle(false).fault(8000, 9000, 1).h
	for _, c := range Run(h, FromEvents(h.Events, 3), budget).Judged {
		if c.Count != 0 {
			t.Errorf("a phase in which the leader did not quiesce counts %d times as %q, want 0", c.Count, c.Case)
		}
	}
}
