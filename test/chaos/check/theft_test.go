package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestThefts(t *testing.T) {
	t.Parallel()
	of := func(topic history.Topic) *itemHistory { return newItem(topic, 0).op(use, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"works while contained":        of(history.ContainedLogin).op(end, yes, 20, 25).op(use, yes, 30, 35).breaks("P22"),
		"works during the containment": of(history.ContainedLogin).op(end, yes, 20, 32).op(use, yes, 30, 35).keeps(),
		"works after the ending":       of(history.StolenLogin).op(end, yes, 20, 25).op(use, yes, 30, 35).breaks("P22"),
		"refused after the release":    of(history.StolenLogin).op(use, no, 20, 25).breaks("P22"),
		"a bystander stops":            of(history.Bystanders).op(use, no, 20, 25).breaks("P22"),
		"a restore loses a bystander":  of(history.Bystanders).restored(0, 30).op(use, no, 40, 45).keeps(),
		"a restore changes the report": of(history.TheftReport).restored(0, 30).op(use, no, 40, 45).breaks("P22"),
	})
}
