package backup

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/rpc"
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

func TestLeaderThatCannotStoreASnapshotRefusesIt(t *testing.T) {
	svc := &Service{cfg: Config{DataDir: filepath.Join(t.TempDir(), "missing")}}
	_, err := svc.spoolRelayed(strings.NewReader("snapshot"), 8)
	if _, ok := errors.AsType[rpc.RefusedError](err); !ok || !strings.Contains(err.Error(), "nothing was restored") {
		t.Errorf("got %v, want a refusal, which the sender does not repeat", err)
	}
}
