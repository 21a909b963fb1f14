package check

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

// check adds a gateway's check of the request id. A refusal is a 401.
func (s *historyBuilder) check(t history.Token, id uint64, out history.Outcome, from, to int) *historyBuilder {
	o := history.Operation{Kind: history.Authorize, Token: t, By: t, Outcome: out, Request: history.Request{ID: id}}
	if out == no {
		o.Answer.Status = 401
	}
	return s.add(o, from, to)
}

func TestGatewayCharges(t *testing.T) {
	t.Parallel()
	paid := func() *historyBuilder { return family().check(3, 1, yes, 10, 20) }
	usedUp := func() *historyBuilder {
		return family().use(3, 2, yes, 6, 7).use(3, 1, yes, 8, 9).check(3, 1, yes, 10, 20)
	}
	unanswered := func() *historyBuilder { return family().check(3, 1, maybe, 10, 20) }
	flooded := usedUp()
	for range maxMassRevocations + 1 {
		flooded.prefix(rolePath, yes, 21, 29)
	}
	checkHistories(t, map[string]judgedHistory{
		"a check takes a use":           {paid().lookup(3, 2, yes, 30, 40), "", caseCharged},
		"a check is free":               {paid().lookup(3, 3, yes, 30, 40), "P1, lin", caseCharged},
		"more requests than uses":       {usedUp().check(3, 2, yes, 30, 40), "P1, lin", caseCharged},
		"a new request after the last":  {usedUp().check(3, 2, no, 30, 40), "", caseCharged},
		"a token with uses is refused":  {paid().check(3, 2, no, 30, 40), "lin, lost", caseCharged},
		"an unlimited token is refused": {family().check(1, 1, no, 10, 20), "lin, lost", ""},
		"a revoked token passes":        {family().revoke(1, 0, yes, 10, 20).check(2, 1, yes, 30, 40), "P3, lin", ""},
		"a repeat is free":              {paid().check(3, 1, yes, 30, 40).lookup(3, 2, yes, 50, 60), "", caseFreeRepeat},
		"a repeat is charged":           {paid().check(3, 1, yes, 30, 40).lookup(3, 1, yes, 50, 60), "P2, lin", caseFreeRepeat},
		"two nodes charge a request":    {paid().check(3, 1, yes, 11, 19).lookup(3, 1, yes, 50, 60), "P2, lin", caseFreeRepeat},
		"a late repeat is charged":      {paid().check(3, 1, yes, 31000, 31010).lookup(3, 1, yes, 32000, 32010), "", ""},
		"a late repeat is free":         {paid().check(3, 1, yes, 20000, 20010).lookup(3, 2, yes, 32000, 32010), "", ""},
		"a leap ends the repeats early": {paid().shift(60, 25, 35).check(3, 1, yes, 40, 50).lookup(3, 1, yes, 60, 70), "", ""},

		"an unknown check was charged":      {unanswered().lookup(3, 2, yes, 30, 40), "", ""},
		"an unknown check was not charged":  {unanswered().lookup(3, 3, yes, 30, 40), "", ""},
		"the repeat of an unknown check":    {unanswered().lookup(3, 2, yes, 21, 29).check(3, 1, yes, 30, 40).lookup(3, 2, yes, 50, 60), "", caseRepeatAfterFailure},
		"an unknown check is charged again": {unanswered().check(3, 1, yes, 30, 40).lookup(3, 1, yes, 50, 60), "P2, lin", caseRepeatAfterFailure},
		"neither of the two is charged":     {unanswered().check(3, 1, yes, 30, 40).lookup(3, 3, yes, 50, 60), "P1, lin", caseRepeatAfterFailure},

		"the last use is repeated":            {usedUp().use(3, 0, no, 21, 29).check(3, 1, yes, 30, 40), "", caseRepeatOfLastUse},
		"the repeat of the last use fails":    {usedUp().check(3, 1, no, 30, 40), "repeat", caseCharged},
		"another path ends the repeats":       {usedUp().prefix(rolePath, yes, 21, 29).check(3, 1, no, 30, 40), "repeat", caseCharged},
		"very many paths end the repeats":     {flooded.check(3, 1, no, 30, 40), "", caseCharged},
		"a late repeat of the last use fails": {usedUp().check(3, 1, no, 31000, 31010), "", ""},
		"other requests take the last use":    {paid().use(3, 1, yes, 21, 22).use(3, 0, yes, 23, 24).check(3, 1, no, 30, 40), "", ""},
		"a lock ends the repeats":             {usedUp().lock(3, history.TokenOnly, yes, 21, 29).check(3, 1, no, 30, 40), "", ""},
		"a repeat passes a lock":              {usedUp().lock(3, history.TokenOnly, yes, 21, 29).check(3, 1, yes, 30, 40), "lock", caseUnderLock},
		"a revocation ends the repeats":       {usedUp().revoke(1, 0, yes, 21, 29).check(3, 1, no, 30, 40), "", caseRepeatRevoked},
		"a repeat passes after a revocation":  {usedUp().revoke(3, 0, yes, 21, 29).check(3, 1, yes, 30, 40), "P3", caseRepeatRevoked},
		"a repeat outlives an ancestor":       {usedUp().revoke(1, 0, yes, 21, 29).check(3, 1, yes, 30, 40), "P3", caseRepeatRevoked},
		"a repeat passes after the deadline": {
			newHistory().createAt("p", 1, 0, 1, 4*time.Second, yes, 0, 10).check(1, 1, yes, 20, 30).check(1, 1, yes, 7000, 7010), "P9", caseCharged},
	})
}
