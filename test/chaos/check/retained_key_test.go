package check

import (
	"testing"

	"github.com/tokengrove/grove/test/chaos/history"
)

func TestRetainedKeys(t *testing.T) {
	t.Parallel()
	disabled := func() *itemHistory { return newItem(history.RetainedKey, 0).op(history.ManageItem, yes, 10, 15) }
	undone := func(out history.Outcome) *itemHistory { return disabled().op(issue, out, 30, 35) }
	checkHistories(t, map[string]judgedHistory{
		"decrypts after the undo":      undone(yes).op(use, yes, 40, 45).keeps(),
		"returns without its key":      undone(yes).op(use, no, 40, 45).breaks("retained"),
		"was not retained":             undone(no).op(use, no, 40, 45).breaks("retained"),
		"the undo had no answer":       undone(maybe).op(use, no, 40, 45).keeps(),
		"the repeat of the undo fails": undone(maybe).op(issue, no, 36, 38).op(use, yes, 40, 45).keeps(),
		"a restore disables it again":  undone(yes).restored(20, 40).op(use, no, 50, 55).keeps(),
		"lost by a later backup":       undone(yes).restored(40, 50).op(use, no, 60, 65).breaks("retained"),
	})
}
