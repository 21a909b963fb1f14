package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestApprovedRequests(t *testing.T) {
	t.Parallel()
	approved := func() *itemHistory { return newItem(history.ApprovedRequest, 1).op(issue, yes, 10, 15) }
	checkHistories(t, map[string]judgedHistory{
		"collected once":                  approved().op(use, yes, 20, 25).op(use, no, 30, 35).keeps(),
		"collected twice":                 approved().op(use, yes, 20, 25).op(use, yes, 30, 35).breaks("P30"),
		"two winners of a race":           approved().op(use, yes, 20, 25).op(use, yes, 21, 26).breaks("P30"),
		"lost":                            approved().op(use, no, 20, 25).breaks("P30"),
		"spent by an unanswered request":  approved().op(use, maybe, 20, 25).op(use, no, 30, 35).keeps(),
		"approved by its requester":       approved().op(misuse, yes, 20, 25).breaks("P30"),
		"ended by a restore":              approved().restored(20, 40).op(use, no, 50, 55).keeps(),
		"survives a restore":              approved().restored(20, 40).op(use, yes, 50, 55).breaks("P30"),
		"refused during a restore":        approved().restored(20, 40).op(use, no, 38, 42).keeps(),
		"collected during a restore":      approved().restored(20, 40).op(use, yes, 42, 50).keeps(),
		"collected again during it":       approved().op(use, yes, 30, 35).restored(20, 40).op(use, yes, 42, 50).breaks("P30"),
		"lost between a backup and it":    approved().op(use, no, 30, 35).restored(20, 40).breaks("P30"),
		"approved after a restore":        approved().restored(0, 2).op(use, yes, 20, 25).keeps(),
		"approved after a restore, twice": approved().restored(0, 2).op(use, yes, 20, 25).op(use, yes, 30, 35).breaks("P30"),
	})
}
