package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestNamespaces(t *testing.T) {
	t.Parallel()
	made := func() *itemHistory { return newItem(history.TeamToken, 0).op(issue, yes, 10, 15) }
	deleted := func() *itemHistory { return made().op(end, yes, 30, 35) }
	locked := func() *itemHistory { return newItem(history.LockedTeam, 0).op(issue, yes, 10, 15).op(end, yes, 30, 35) }
	checkHistories(t, map[string]judgedHistory{
		"works only at home":              made().op(use, yes, 20, 25).op(misuse, no, 20, 25).keeps(),
		"works at the neighbor":           made().op(misuse, yes, 20, 25).breaks("P25"),
		"refused after the unlock":        made().op(use, no, 20, 25).breaks("P25"),
		"outlives the deletion":           deleted().op(use, yes, 40, 45).breaks("P25"),
		"returns with an earlier backup":  deleted().restored(20, 40).op(use, yes, 50, 55).breaks("P25"),
		"returns with a later backup":     deleted().restored(40, 50).op(use, yes, 60, 65).breaks("P25"),
		"works under the lock":            locked().op(use, yes, 40, 45).breaks("P25"),
		"an earlier backup opens it":      locked().restored(20, 40).op(use, yes, 50, 55).breaks("P25"),
		"stays locked through the backup": locked().restored(20, 40).op(use, no, 50, 55).keeps(),
	})
}
