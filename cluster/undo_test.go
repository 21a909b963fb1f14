package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/harness"
)

func TestUndoAtAFollowerOutlastsTheLeader(t *testing.T) {
	t.Parallel()
	c := startArchived(t, harness.Options{Nodes: 3})
	leader, followers := c.Lineup()
	for i := range byte(3) {
		apply(t, leader, &fsm.CreateToken{Token: token.Record{
			Hash: token.Hash{9, i}, Accessor: token.Accessor(fmt.Sprint("lost", i)), Type: token.Service, Path: "auth/lost/login", TTL: time.Hour,
		}})
	}
	mistake, _ := fsm.NewForRequest("mistake", &fsm.RevokePrefix{Prefix: "auth/lost"})
	apply(t, leader, mistake)

	_, err := followers[0].Undo(ctx, fsm.UndoRequest{ID: "unknown"})
	if e, ok := errors.AsType[*fsm.Error](err); !ok || e.Code != fsm.NotFound {
		t.Errorf("an unknown request: got %v, want it not found", err)
	}
	afterReplay := sync.OnceValue(func() error {
		apply(t, leader, &fsm.RevokeToken{Target: fsm.Target{Accessor: "lost0"}})
		leader.Kill()
		return nil
	})
	r, err := followers[0].Undo(ctx, fsm.UndoRequest{ID: "mistake", Admit: afterReplay})
	if err != nil || len(r.Returned) != 1 || !slices.Equal(r.Returned[0].Names, []string{"lost1", "lost2"}) {
		t.Errorf("got %+v, %v; want the tokens back that only the mistake has revoked", r, err)
	}
}
