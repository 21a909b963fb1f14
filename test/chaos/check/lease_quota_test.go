package check

import (
	"net/http"
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

// quota adds an operation of the only quota of a history, whose limit is 2.
func (s *historyBuilder) quota(k history.Kind, out history.Outcome, from, to int) *historyBuilder {
	o := history.Operation{Kind: k, Outcome: out, Request: history.Request{ID: 1, Uses: 2}}
	if out == no {
		o.Answer.Status = http.StatusTooManyRequests
	}
	return s.add(o, from, to)
}

func TestLeaseQuotas(t *testing.T) {
	t.Parallel()
	const login, revoke = history.QuotaLogin, history.QuotaRevoke
	oneFree := func() *historyBuilder { return newHistory().quota(login, yes, 0, 1).quota(history.PutQuota, yes, 2, 3) }
	full := func() *historyBuilder { return oneFree().quota(login, yes, 4, 5) }
	checkHistories(t, map[string]judgedHistory{
		"admitted with room":                      {full(), "", caseQuotaRoom},
		"refused with room":                       {oneFree().quota(login, no, 4, 5), "P15", caseQuotaRoom},
		"refused when full":                       {full().quota(login, no, 6, 7), "", caseQuotaFull},
		"admitted when full":                      {full().quota(login, yes, 6, 7), "P15", caseQuotaFull},
		"one of two wins the last place":          {oneFree().quota(login, no, 4, 6).quota(login, yes, 5, 7), "", ""},
		"both win the last place":                 {oneFree().quota(login, yes, 4, 6).quota(login, yes, 5, 7), "P15", ""},
		"refused after an unanswered login":       {oneFree().quota(login, maybe, 4, 5).quota(login, no, 6, 7), "", ""},
		"admitted after a revocation":             {full().quota(revoke, yes, 6, 7).quota(login, yes, 8, 9), "", caseQuotaFreed},
		"refused after a revocation":              {full().quota(revoke, yes, 6, 7).quota(login, no, 8, 9), "P15", caseQuotaFreed},
		"refused during a revocation":             {full().quota(login, no, 7, 8).quota(revoke, yes, 6, 9), "", ""},
		"admitted after an unanswered revocation": {full().quota(revoke, maybe, 6, 7).quota(login, yes, 8, 9), "", ""},
		"a restore has undone the quota":          {full().save(0, 1).restore(yes, 6, 7).quota(login, yes, 8, 9), "", ""},
	})
}
