package check

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// staleUse adds a stale read. The max_stale_age of a history is one second.
func (s *historyBuilder) staleUse(t history.Token, left int32, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.StaleUse, Token: t, By: t, Outcome: out, Answer: history.Answer{Left: left}}, from, to)
}

func TestStaleReads(t *testing.T) {
	t.Parallel()
	revoked := func() *historyBuilder { return family().revoke(1, 0, yes, 10, 100) }
	locked := func() *historyBuilder { return family().lock(1, history.TokenOnly, yes, 10, 100) }
	checkHistories(t, map[string]judgedHistory{
		"served at the bound":                  {revoked().staleUse(1, 0, yes, 1100, 1110), "", caseStaleAllowed},
		"sent in time and answered late":       {revoked().staleUse(1, 0, yes, 1000, 9000), "", caseStaleAllowed},
		"served after it was refused":          {revoked().use(1, 0, no, 110, 120).staleUse(1, 0, yes, 200, 210), "", caseStaleAllowed},
		"served beyond the bound":              {revoked().staleUse(1, 0, yes, 1101, 1110), "stale", caseStaleOverdue},
		"a child is served beyond the bound":   {revoked().staleUse(2, 0, yes, 1101, 1110), "stale", caseStaleOverdue},
		"refused beyond the bound":             {revoked().staleUse(1, 0, no, 1101, 1110), "", caseStaleOverdue},
		"served by a restarted node":           {revoked().fault(50, 5000, 2).staleUse(1, 0, yes, 4000, 4010).on(2), "stale", caseStaleAfterFault},
		"an unknown revocation did not happen": {family().revoke(1, 0, maybe, 10, 100).staleUse(1, 0, yes, 5000, 5010), "", ""},
		"an unknown revocation was seen":       {family().revoke(1, 0, maybe, 10, 100).use(1, 0, no, 110, 120).staleUse(1, 0, yes, 5000, 5010), "stale", caseStaleOverdue},
		"a new token is refused":               {family().staleUse(2, 0, no, 6, 10), "lin, lost", ""},
		"served past its deadline":             {newHistory().createAt("p", 1, 0, 0, 4*time.Second, yes, 0, 10).staleUse(1, 0, yes, 7000, 7010), "P9", ""},

		"a limited token is charged":         {family().staleUse(3, 2, yes, 10, 20).lookup(3, 2, yes, 30, 40), "", ""},
		"a limited token is not charged":     {family().staleUse(3, 3, yes, 10, 20), "P1, lin", ""},
		"a limited token has no stale reads": {revoked().staleUse(3, 2, yes, 110, 120), "P3, lin", ""},

		"a lock is missed within the bound": {locked().staleUse(1, 0, yes, 1100, 1110), "", ""},
		"a lock is missed beyond the bound": {locked().staleUse(1, 0, yes, 1101, 1110), "stale", caseStaleUnderLock},
		"a deleted lock refuses":            {locked().unlock(yes, 110, 120).staleUse(1, 0, no, 130, 140).locked(), "lock", caseAfterUnlock},
	})
}
