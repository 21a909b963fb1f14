package check

import (
	"net/http"
	"testing"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// itemHistory builds a history with one item.
type itemHistory struct {
	*historyBuilder
	request history.Request
}

func newItem(topic history.Topic, uses int32) *itemHistory {
	return &itemHistory{newHistory(), history.Request{ID: 100, Topic: topic, Uses: uses}}
}

func (s *itemHistory) op(k history.Kind, out history.Outcome, from, to int) *itemHistory {
	s.add(history.Operation{Kind: k, Outcome: out, Request: s.request}, from, to)
	return s
}

// answering sets the answer of the last operation.
func (s *itemHistory) answering(a history.Answer) *itemHistory {
	s.h.Operations[len(s.h.Operations)-1].Answer = a
	return s
}

// inOutage marks the following operations.
func (s *itemHistory) inOutage() *itemHistory {
	s.request.Outage = true
	return s
}

// restored adds a save and its restore, each of which takes 5 ms.
func (s *itemHistory) restored(save, restore int) *itemHistory {
	s.save(save, save+5).restore(yes, restore, restore+5)
	return s
}

func (s *itemHistory) keeps() judgedHistory { return s.breaks("") }

func (s *itemHistory) breaks(promise string) judgedHistory {
	return judgedHistory{history: s.historyBuilder, broken: promise}
}

const issue, end, use, misuse = history.IssueItem, history.EndItem, history.UseItem, history.MisuseItem

func TestDelegation(t *testing.T) {
	t.Parallel()
	made := func() *itemHistory { return newItem(history.NarrowedTokens, 0).op(issue, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"refused within the rules":      made().op(use, no, 20, 25).breaks("delegation"),
		"admitted outside of the rules": made().op(misuse, yes, 20, 25).breaks("delegation"),
		"the same after a restore":      made().restored(0, 20).op(misuse, yes, 30, 35).breaks("delegation"),
		"a misuse without an answer":    made().op(misuse, maybe, 20, 25).keeps(),
		"admitted after the disable":    made().op(end, yes, 20, 25).op(use, yes, 30, 35).breaks("delegation"),
		"admitted during the disable":   made().op(end, yes, 20, 32).op(use, yes, 30, 35).keeps(),
		"an unknown disable":            made().op(end, maybe, 20, 25).op(use, yes, 30, 35).op(use, no, 40, 45).keeps(),
		"undone by a restore":           made().restored(0, 20).op(use, no, 30, 35).keeps(),
		"made during the save":          made().restored(12, 20).op(use, no, 30, 35).keeps(),
		"refused during the restore":    made().restored(0, 20).op(use, no, 18, 21).keeps(),
		"refused before the restore":    made().op(use, no, 16, 19).restored(0, 20).breaks("delegation"),
	})
}

func TestUndo(t *testing.T) {
	t.Parallel()
	undone := func() *itemHistory { return newItem(history.UndoneTree, 0).op(issue, yes, 10, 15) }
	leaked := func() *itemHistory { return newItem(history.Bystander, 0).op(issue, yes, 0, 5).op(end, yes, 6, 8) }
	checkHistories(t, map[string]judgedHistory{
		"the tree returns":             undone().op(use, yes, 20, 25).keeps(),
		"the tree stays away":          undone().op(use, no, 20, 25).breaks("P21"),
		"a restore drops the undo":     undone().restored(0, 20).op(use, no, 30, 35).keeps(),
		"a later revocation holds":     leaked().op(use, no, 20, 25).keeps(),
		"a later revocation is undone": leaked().op(use, yes, 20, 25).breaks("P21"),
	})
}

func TestImports(t *testing.T) {
	t.Parallel()
	created := history.Answer{Created: true, Accessor: "a"}
	other := history.Answer{Accessor: "b"}
	imported := func() *itemHistory {
		return newItem(history.ImportedKeys, 0).op(issue, yes, 10, 15).answering(created)
	}
	revoked := func() *itemHistory { return imported().op(end, yes, 20, 25) }
	checkHistories(t, map[string]judgedHistory{
		"a key is refused":             imported().op(use, no, 20, 25).breaks("import"),
		"a race has one winner":        imported().op(issue, yes, 10, 16).keeps(),
		"a race has two winners":       imported().op(issue, yes, 10, 16).answering(created).breaks("import"),
		"a key has two accessors":      imported().op(use, yes, 20, 25).answering(other).breaks("import"),
		"a revoked key works":          revoked().op(use, yes, 30, 35).breaks("import"),
		"an import revives a key":      revoked().op(issue, yes, 30, 35).answering(created).breaks("import"),
		"a later backup revives a key": revoked().restored(30, 40).op(use, yes, 50, 55).breaks("import"),
		"the revocation is undone":     imported().restored(16, 30).op(end, yes, 22, 25).op(use, yes, 40, 45).breaks("import"),
		"the import is undone, and the revocation finds nothing": imported().restored(0, 20).op(end, yes, 30, 35).
			op(issue, yes, 40, 45).answering(history.Answer{Created: true, Accessor: "b"}).op(use, yes, 50, 55).keeps(),
	})
}

func TestPasscodes(t *testing.T) {
	t.Parallel()
	shown := func(out history.Outcome) *itemHistory { return newItem(history.Passcode, 1).op(use, out, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"a token without a passcode":  shown(no).op(misuse, yes, 20, 25).breaks("mfa"),
		"accepted again":              shown(yes).op(use, yes, 20, 25).breaks("mfa"),
		"accepted twice at once":      shown(yes).op(use, yes, 10, 16).breaks("mfa"),
		"accepted after a restore":    shown(yes).restored(0, 20).op(use, yes, 30, 35).breaks("mfa"),
		"accepted after a failure":    shown(maybe).op(use, yes, 20, 25).keeps(),
		"consumed by a failed login":  shown(not).op(use, no, 20, 25).keeps(),
		"the loser is answered first": shown(no).op(use, yes, 10, 16).keeps(),
	})
}

func TestSealedSecretsAndBackups(t *testing.T) {
	t.Parallel()
	written := func(out history.Outcome) *itemHistory { return newItem(history.SealedSecret, 0).op(issue, out, 10, 15) }
	failing := func(a history.Answer) *itemHistory {
		s := written(yes).op(use, not, 20, 25).answering(a)
		s.on(1)
		return s
	}
	checkHistories(t, map[string]judgedHistory{
		"not decrypted":          failing(history.Answer{Status: 503, Error: "another seal key"}).breaks("seal"),
		"not served":             failing(history.Answer{Status: 503, Error: "no leader"}).breaks("P10"),
		"lost":                   written(yes).op(use, no, 20, 25).breaks("seal"),
		"lost by a later backup": written(yes).restored(20, 30).op(use, no, 40, 45).breaks("seal"),
		"undone by a restore":    written(yes).restored(0, 30).op(use, no, 40, 45).keeps(),
		"never acknowledged":     written(maybe).op(use, no, 20, 25).keeps(),
		"a damaged backup":       newItem(history.StoredBackups, 0).op(issue, yes, 0, 5).op(use, no, 6, 7).breaks("backup"),
	})
}

func TestCiphertexts(t *testing.T) {
	t.Parallel()
	encrypted := func(out history.Outcome) *itemHistory { return newItem(history.Ciphertext, 0).op(issue, out, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"decrypted":                 encrypted(yes).restored(0, 30).op(use, yes, 40, 45).keeps(),
		"lost":                      encrypted(yes).op(use, no, 20, 25).breaks("transit"),
		"lost by an earlier backup": encrypted(yes).restored(0, 30).op(use, no, 40, 45).breaks("transit"),
		"never acknowledged":        encrypted(maybe).op(use, no, 20, 25).keeps(),
	})
}

func TestAdoptions(t *testing.T) {
	t.Parallel()
	adopted := func(topic history.Topic, uses int32) *itemHistory { return newItem(topic, uses).op(use, yes, 10, 15) }
	unused := func() *itemHistory { return newItem(history.OldToken, 0) }
	token := func() *itemHistory { return adopted(history.OldToken, 0) }
	revoked := func() *itemHistory { return token().op(end, yes, 20, 25) }
	password := func() *itemHistory { return adopted(history.OldPassword, 0) }
	secretID := func() *itemHistory { return adopted(history.OldSecretID, 2) }
	suspended := func(id uint64, outage bool) *itemHistory {
		s := unused()
		s.request.ID, s.request.Outage = id, outage
		return s.op(use, yes, 10, 15).op(use, no, 20, 25).
			answering(history.Answer{Status: 503, Error: "it may descend from a revoked one"})
	}
	checkHistories(t, map[string]judgedHistory{
		"a child is suspended":            suspended(101, true).keeps(),
		"an orphan is suspended":          suspended(100, true).breaks("adoption"),
		"suspended without an outage":     suspended(101, false).breaks("adoption"),
		"not adopted":                     unused().op(use, no, 0, 5).keeps(),
		"needs the old server again":      token().inOutage().op(use, no, 20, 25).breaks("adoption"),
		"adopted after its revocation":    unused().op(end, yes, 0, 5).op(use, yes, 10, 15).breaks("adoption"),
		"adopted again after a restore":   revoked().restored(0, 30).op(use, yes, 40, 45).breaks("adoption"),
		"brought back by a restore":       token().restored(16, 30).op(end, yes, 22, 25).op(use, yes, 40, 45).breaks("adoption"),
		"a replaced password works":       password().op(end, yes, 20, 25).op(use, yes, 30, 35).breaks("adoption"),
		"a restore returns the password":  password().restored(16, 30).op(end, yes, 22, 25).op(use, yes, 40, 45).breaks("adoption"),
		"a use too many":                  secretID().op(use, yes, 20, 25).op(use, yes, 20, 26).breaks("adoption"),
		"a use is lost":                   secretID().op(use, no, 20, 25).breaks("adoption"),
		"an unknown login takes the last": secretID().op(use, maybe, 20, 25).op(use, no, 30, 35).keeps(),
		"a restore returns the uses":      secretID().restored(16, 30).op(use, yes, 22, 25).op(use, yes, 40, 45).breaks("adoption"),
		"a restore undoes the adoption":   secretID().op(use, yes, 20, 25).restored(0, 30).op(use, yes, 40, 45).keeps(),
	})
}

// TestEveryItemCaseIsCounted plays one history that meets all conditions, for each case.
func TestEveryItemCaseIsCounted(t *testing.T) {
	t.Parallel()
	histories := map[string]judgedHistory{}
	for _, c := range itemCases {
		s := newItem(c.topic, 0).inOutage()
		switch c.state {
		case itemEnded:
			s.op(end, yes, 0, 5)
			for _, s.request.Source = range []history.Source{history.OCSP, history.RevocationList} {
				s.op(use, no, 50, 55)
			}
			if c.topic == history.LockedTeam {
				s.answering(history.Answer{Status: http.StatusLocked})
			}
		case itemUsedUp:
			s.request.Uses = 1
			s.op(use, yes, 0, 5).op(use, no, 50, 55)
		case itemContested:
			s.request.Uses = 1
			s.op(use, yes, 0, 5).op(use, no, 0, 6)
		default:
			s.op(issue, yes, 0, 5).answering(history.Answer{Created: true})
			s.op(issue, yes, 50, 55).op(use, yes, 50, 55).op(misuse, no, 50, 55)
		}
		if c.topic == history.Ciphertext || c.topic == history.Certificate || c.topic == history.LockedTeam ||
			c.topic == history.TiedCertificate && c.state == itemEnded ||
			(c.topic == history.PluginSecret || c.topic.IsTicket()) && c.state == itemUsedUp {
			s.restored(-10, 7)
		}
		if c.topic == history.ArchivedMoment {
			s.fault(-20, -15, 0)
		}
		if !c.topic.IsTicket() || c.state == itemUsedUp { // a restore would end the others
			s.restored(10, 20)
		}
		s.fault(30, 35, 0).add(history.Operation{Kind: history.RotateSealKey, Outcome: yes}, 40, 45)
		histories[string(c.name)] = judgedHistory{s.historyBuilder, "", c.name}
	}
	checkHistories(t, histories)
}

func TestOnlySealRotationsMayFailWithoutFault(t *testing.T) {
	t.Parallel()
	failing := func(k history.Kind) *historyBuilder {
		return newHistory().add(history.Operation{Kind: k, Outcome: not}, 0, 5).on(1)
	}
	checkHistories(t, map[string]judgedHistory{
		"a rotation": {failing(history.RotateSealKey), "", ""},
		"a use":      {failing(use), "P10", ""},
	})
}

func TestLeaderWhosePortRefuses(t *testing.T) {
	t.Parallel()
	creation := func(out history.Outcome) *historyBuilder {
		s := newHistory().create(1, 0, 0, out, 10, 20).on(1).fault(0, 100, 0)
		s.h.Events[0].Kind, s.h.Events[0].Leader = fault.RefuseIn, true
		return s
	}
	checkHistories(t, map[string]judgedHistory{
		"a follower serves": {creation(yes), "", caseLeaderRefuses},
		"a follower fails":  {creation(not), "P10", ""},
	})
}
