package check

import (
	"net/http"
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

// person adds an operation of the only person of a history.
func (s *historyBuilder) person(k history.Kind, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: k, Outcome: out, Request: history.Request{ID: 1}}, from, to)
}

// login adds a successful login of that person.
func (s *historyBuilder) login(entity string, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: history.Login, Outcome: yes, Request: history.Request{ID: 1}, Answer: history.Answer{Entity: entity}}, from, to)
}

func TestEntities(t *testing.T) {
	t.Parallel()
	const use, staleUse, enable = history.EntityUse, history.StaleEntityUse, history.EnableEntity
	loggedIn := func() *historyBuilder { return newHistory().login("a", 0, 5) }
	disabled := func(out history.Outcome) *historyBuilder {
		return loggedIn().person(history.DisableEntity, out, 10, 20)
	}
	gatewayRefusal := history.Operation{Kind: use, Outcome: no, Request: history.Request{ID: 1}, Answer: history.Answer{Status: http.StatusUnauthorized}}
	checkHistories(t, map[string]judgedHistory{
		"first logins make one entity":    {loggedIn().login("a", 1, 6), "", caseSimultaneousLogin},
		"first logins make two entities":  {loggedIn().login("b", 1, 6), "entity", caseSimultaneousLogin},
		"a restore has undone the first":  {newHistory().save(0, 1).login("a", 2, 3).restore(yes, 4, 5).login("b", 6, 7), "", ""},
		"refused after the disable":       {disabled(yes).person(use, no, 21, 30), "", caseDisabled},
		"served after the disable":        {disabled(yes).person(use, yes, 21, 30), "disabled", caseDisabled},
		"a login after the disable":       {disabled(yes).login("a", 21, 30), "disabled", caseDisabled},
		"served during the disable":       {disabled(yes).person(use, yes, 19, 30), "", ""},
		"refused before the disable":      {disabled(yes).person(use, no, 6, 9), "disabled", caseEnabled},
		"a gateway refuses before it":     {disabled(yes).add(gatewayRefusal, 6, 9), "disabled", caseEnabled},
		"served after an unanswered one":  {disabled(maybe).person(use, yes, 21, 30), "", ""},
		"refused after an unanswered one": {disabled(maybe).person(enable, yes, 21, 22).person(use, no, 23, 30), "", ""},
		"served during the enable":        {disabled(yes).person(enable, yes, 25, 40).person(use, yes, 21, 30), "", ""},
		"refused after the enable":        {disabled(yes).person(enable, yes, 21, 22).person(use, no, 23, 30), "disabled", caseEnabled},
		"a stale read within its age":     {disabled(yes).person(staleUse, yes, 900, 901), "", ""},
		"a stale read beyond its age":     {disabled(yes).person(staleUse, yes, 1100, 1101), "disabled", caseDisabled},
	})
}
