package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cluster/archive"
	"github.com/tokengrove/grove/cluster/backup"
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

// laggingLeader lets a flush succeed without the newest entries, like a leader that has not applied them yet.
type laggingLeader struct {
	backup.Node
	lags bool
}

func (l *laggingLeader) FlushArchive(ctx context.Context) error {
	if l.lags {
		l.lags = false
		return nil
	}
	return l.Node.FlushArchive(ctx)
}

// startWithMistake returns a node whose request "mistake" has revoked a token.
func startWithMistake(t *testing.T) *harness.Node {
	n := startArchived(t, harness.Options{Nodes: 1}).Leader()
	apply(t, n, &fsm.CreateToken{Token: token.Record{
		Hash: token.Hash{9}, Accessor: "lost", Type: token.Service, Path: "auth/lost/login", TTL: time.Hour,
	}})
	mistake, _ := fsm.NewForRequest("mistake", &fsm.RevokeToken{Target: fsm.Target{Accessor: "lost"}})
	apply(t, n, mistake)
	return n
}

func TestUndoAsksForARepeatAfterARotationOfTheSealKey(t *testing.T) {
	t.Parallel()
	n := startWithMistake(t)
	ask := fsm.UndoRequest{ID: "mistake", Admit: sync.OnceValue(func() error { return n.RotateSealKey(ctx, false) })}
	r, err := n.Undo(ctx, ask)
	if e, ok := errors.AsType[*fsm.Error](err); !ok || e.Code != fsm.Unavailable {
		t.Errorf("got %+v, %v; want an error that clients retry", r, err)
	}
	if r, err = n.Undo(ctx, ask); err != nil || len(r.Returned) != 1 {
		t.Errorf("the repeat: got %+v, %v; want the token back", r, err)
	}
}

func TestUndoTakesALaggingLeaderForNoGap(t *testing.T) {
	t.Parallel()
	n := startWithMistake(t)
	leader := &laggingLeader{Node: n}
	lag := func() error { leader.lags = true; return nil }
	r, err := cluster.BackupsThrough(n.Node, leader).Undo(ctx, fsm.UndoRequest{ID: "mistake", Admit: lag})
	if err != nil || len(r.Returned) != 1 {
		t.Errorf("got %+v, %v; want the token back", r, err)
	}
}

// leaderBehindFreeze has not applied the last entry of the state that Freeze returns, until its second flush.
type leaderBehindFreeze struct {
	backup.Node
	flushes int
}

func (l *leaderBehindFreeze) Freeze() (*fsm.Frozen, error) {
	f, err := l.Node.Freeze()
	if err != nil {
		return nil, err
	}
	m, err := f.Thaw()
	if err != nil {
		return nil, err
	}
	m.Advance(m.Index() + 1)
	return m.Freeze(), nil
}

func (l *leaderBehindFreeze) FlushArchive(ctx context.Context) (err error) {
	if l.flushes++; l.flushes == 2 {
		_, err = l.Propose(ctx, &fsm.Tick{})
	}
	return errors.Join(err, l.Node.FlushArchive(ctx))
}

// readBeforeMistake replays the archive as a recovery does.
func readBeforeMistake(svc *backup.Service) error {
	ask := fsm.ArchiveRewind{Point: fsm.RestorePoint{Before: "mistake"}, Mode: fsm.RewindForRecovery}
	return svc.ReadMoment(ctx, ask, func(*fsm.Rewind) error { return nil })
}

func TestRecoveryTakesALaggingLeaderForNoGap(t *testing.T) {
	t.Parallel()
	n := startWithMistake(t)
	if err := readBeforeMistake(cluster.BackupsThrough(n.Node, &leaderBehindFreeze{Node: n})); err != nil {
		t.Error(err)
	}
}

// rotatingNode rotates the seal key right after each opening of the archive.
type rotatingNode struct{ *harness.Node }

func (n rotatingNode) OpenArchive(ctx context.Context, access fsm.ArchiveAccess) (*archive.Archive, error) {
	a, err := n.Node.OpenArchive(ctx, access)
	return a, errors.Join(err, n.RotateSealKey(ctx, false), n.FlushArchive(ctx))
}

func TestFirstReplayAsksForARepeatAfterARotationOfTheSealKey(t *testing.T) {
	t.Parallel()
	n := startWithMistake(t)
	svc := cluster.BackupsThrough(n.Node, rotatingNode{n})
	_, err := svc.Undo(ctx, fsm.UndoRequest{ID: "mistake"})
	for name, err := range map[string]error{"undo": err, "recovery": readBeforeMistake(svc)} {
		if e, ok := errors.AsType[*fsm.Error](err); !ok || e.Code != fsm.Unavailable {
			t.Errorf("%s: got %v, want an error that clients retry", name, err)
		}
		checkError(t, err, "rotated meanwhile")
	}
}
