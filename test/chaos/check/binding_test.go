package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestBoundTokens(t *testing.T) {
	t.Parallel()
	made := func() *itemHistory { return newItem(history.BoundTokens, 0).op(issue, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"works only with its key":  made().op(use, yes, 20, 25).op(misuse, no, 20, 25).keeps(),
		"works without its key":    made().op(misuse, yes, 20, 25).breaks("P23"),
		"the same after a restore": made().restored(20, 30).op(misuse, yes, 40, 45).breaks("P23"),
		"refused with its key":     made().op(use, no, 20, 25).breaks("P23"),
		"outlives its source":      made().op(end, yes, 20, 25).op(use, yes, 30, 35).breaks("P23"),
	})
}
