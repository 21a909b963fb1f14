package restore_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/fsmtest"
	"github.com/tokengrove/grove/fsm/token"
)

func TestRestoreReportsDeadlinesThatEndEarly(t *testing.T) {
	for _, offset := range []time.Duration{0, 10 * time.Hour} {
		b := fsmtest.NewCurrentFixture(t)
		backup := fsmtest.RestoreFrozen(t, b.M.Freeze())
		b.At = b.At.Add(time.Hour + offset)
		b.MustApply(&core.BeginEra{Era: token.Era{From: b.At, Offset: offset}})
		if got := b.Restore(backup, 10).Aged; got != offset {
			t.Errorf("got %v, want %v", got, offset)
		}
	}
}
