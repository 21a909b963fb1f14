package backup

import (
	"context"
	"errors"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

// cutOffNode never reaches an index.
type cutOffNode struct{ Node }

func (cutOffNode) WaitIndex(context.Context, uint64) error {
	return fsm.Errorf(fsm.Unavailable, "no leader")
}

func TestFinishedRestoreIsNeverReportedAsNotApplied(t *testing.T) {
	svc := &Service{cfg: Config{Node: cutOffNode{}}}
	err := svc.waitForRestore(t.Context(), 7)
	if e, ok := errors.AsType[*fsm.Error](err); !ok || e.Code != fsm.OutcomeUnknown {
		t.Errorf("got %v, want an unknown outcome", err)
	}
}
