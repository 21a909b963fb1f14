package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

// key adds an operation of the only rotated token of a history.
func (s *historyBuilder) key(k history.Kind, out history.Outcome, from, to int) *historyBuilder {
	return s.add(history.Operation{Kind: k, Outcome: out, Request: history.Request{ID: 1}}, from, to)
}

func TestRotations(t *testing.T) {
	t.Parallel()
	const rotate, use, endedUse = history.RotateKey, history.KeyUse, history.EndedKeyUse
	rotated := func(out history.Outcome) *historyBuilder { return newHistory().key(rotate, out, 0, 5) }
	checkHistories(t, map[string]judgedHistory{
		"a working key is accepted":      {rotated(yes).key(use, yes, 6, 7), "", caseWorkingKey},
		"a working key is refused":       {rotated(yes).key(use, no, 6, 7), "rotation", caseWorkingKey},
		"an ended key is refused":        {rotated(yes).key(endedUse, no, 6, 7), "", caseEndedKey},
		"an ended key is accepted":       {rotated(yes).key(endedUse, yes, 6, 7), "rotation", caseEndedKey},
		"a repeat gets the new key":      {rotated(maybe).key(rotate, yes, 6, 7), "", caseRepeatedRotation},
		"a repeat is refused":            {rotated(maybe).key(rotate, no, 6, 7), "rotation", caseRepeatedRotation},
		"a restore revives the previous": {newHistory().save(0, 1).key(rotate, yes, 2, 3).restore(yes, 4, 5).key(endedUse, yes, 6, 7), "rotation", caseEndedKey},
		"a restore removes the token":    {newHistory().save(0, 1).key(rotate, yes, 2, 3).restore(yes, 4, 5).key(use, no, 6, 7), "", ""},
	})
}
