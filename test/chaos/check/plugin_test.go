package check

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestSingleUseSecretOfAPlugin(t *testing.T) {
	t.Parallel()
	stored := func() *itemHistory { return newItem(history.PluginSecret, 1).op(issue, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"read once":                     stored().op(use, yes, 20, 25).op(use, no, 30, 35).keeps(),
		"read twice":                    stored().op(use, yes, 20, 25).op(use, yes, 30, 35).breaks("once"),
		"two winners of a race":         stored().op(use, yes, 20, 25).op(use, yes, 21, 26).breaks("once"),
		"lost":                          stored().op(use, no, 20, 25).breaks("once"),
		"used by an unanswered read":    stored().op(use, maybe, 20, 25).op(use, no, 30, 35).keeps(),
		"brought back by a restore":     stored().op(use, yes, 30, 35).restored(20, 40).op(use, yes, 50, 55).breaks("once"),
		"taken away by a restore":       stored().restored(0, 20).op(use, no, 30, 35).breaks("once"),
		"kept by a restore, and usable": stored().restored(0, 20).op(use, yes, 30, 35).keeps(),
	})
}

// finding adds an audit that has found the users.
func (s *itemHistory) finding(users ...history.OutsideUser) *itemHistory {
	s.audit(1000).h.Audit.Users = users
	return s
}

func TestOutsideUsers(t *testing.T) {
	t.Parallel()
	bare := history.OutsideUser{Name: "ada", Item: 100}
	leased, listed := bare, bare
	leased.Leased, listed.Listed = true, true
	twin := leased
	twin.Name = "bob"
	answered := func() *itemHistory {
		return newItem(history.OutsideUsers, 0).op(issue, yes, 10, 15).answering(history.Answer{User: "ada"})
	}
	lost := func() *itemHistory { return newItem(history.OutsideUsers, 0).op(issue, maybe, 10, 15) }
	counting := func(h *itemHistory, c Case) judgedHistory {
		return judgedHistory{history: h.historyBuilder, counted: c}
	}
	checkHistories(t, map[string]judgedHistory{
		"with a lease":                      counting(answered().finding(leased), caseLeasedUser),
		"with an intent":                    counting(lost().finding(listed), caseListedUser),
		"with neither":                      lost().finding(bare).breaks("intent"),
		"a restore has dropped its lease":   answered().restored(0, 20).finding(bare).breaks("intent"),
		"a restore has revoked its lease":   counting(answered().restored(0, 20).finding(), caseUserInRestore),
		"one request has made two":          answered().finding(leased, twin).breaks("intent"),
		"gone with its token":               counting(answered().op(end, yes, 20, 25).finding(), caseRevokedUser),
		"left after the revocation":         answered().op(end, yes, 20, 25).finding(bare).breaks("leftover"),
		"leased after the revocation":       lost().op(end, yes, 20, 25).finding(leased).breaks("leftover"),
		"unanswered, and never listed":      lost().op(end, yes, 20, 25).finding(bare).breaks("intent"),
		"listed after the revocation":       lost().op(end, yes, 20, 25).finding(listed).keeps(),
		"answered, but only listed":         answered().op(end, yes, 20, 25).finding(listed).breaks("leftover"),
		"an unknown revocation":             answered().op(end, maybe, 20, 25).finding(leased).keeps(),
		"back with its token and its lease": answered().op(end, yes, 30, 35).restored(20, 40).finding(leased).breaks("leftover"),
		"left after a restore":              answered().op(end, yes, 30, 35).restored(20, 40).finding(bare).breaks("leftover"),
		"revoked before the backup":         answered().op(end, yes, 20, 25).restored(30, 40).finding(leased).breaks("leftover"),
	})
}

func TestErrorsOfAPluginsMount(t *testing.T) {
	t.Parallel()
	const soon, late = 5000, 12_000
	for name, c := range map[string]struct {
		topic  history.Topic
		kind   history.Kind
		at     int
		broken bool
	}{
		"soon after the fault of another node": {history.OutsideUsers, issue, soon, false},
		"long after it":                        {history.PluginSecret, use, late, true},
		"a revocation needs no plugin":         {history.OutsideUsers, end, soon, true},
	} {
		h := &newItem(c.topic, 0).op(c.kind, not, c.at, c.at+5).fault(0, 1000, 1).h
		if r := Run(h, FromEvents(h.Events, 3), time.Hour); (r.Count() == "P10 1 times") != c.broken {
			t.Errorf("%s: got the violations %v, want P10: %t", name, r.Violations, c.broken)
		}
	}
}
