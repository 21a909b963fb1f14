package cluster_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/backup"
	"github.com/tokengrove/grove/fsm"
)

// The memory runs out at each of the points at which the work asks for it, until the work needs no further one.
func TestWorkIsRefusedWheneverMemoryRunsOut(t *testing.T) {
	t.Parallel()
	n := startWithMistake(t)
	export, err := n.SaveSnapshot(ctx)
	var file bytes.Buffer
	if err != nil || export.Write(&file) != nil {
		t.Fatal(err)
	}
	for name, work := range map[string]func(*backup.Service) error{
		"recovery": readBeforeMistake,
		"dry run of an undo": func(svc *backup.Service) error {
			_, err := svc.Undo(ctx, fsm.UndoRequest{ID: "mistake", DryRun: true})
			return err
		},
		"dry run of a restore": func(svc *backup.Service) error {
			_, err := svc.Preview(ctx, bytes.NewReader(file.Bytes()), fsm.RestoreOptions{})
			return err
		},
		"drill": func(svc *backup.Service) error {
			run, err := svc.Drill(ctx, fsm.DrillRequest{})
			if run.Error != "" {
				return errors.New(run.Error)
			}
			return err
		},
	} {
		for allowed := 0; ; allowed += 1 + allowed/8 {
			err := work(cluster.BackupsWithMemoryFor(n.Node, allowed))
			if err == nil && allowed > 0 {
				break
			}
			if e, ok := errors.AsType[*fsm.Error](err); !ok || e.Code != fsm.Invalid ||
				!strings.HasPrefix(e.Message, "not enough memory") {
				t.Fatalf("%s after %d questions: got %v, want a refusal that blames only the memory", name, allowed, err)
			}
		}
	}
}
