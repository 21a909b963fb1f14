package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

// slowStore calls pause once, at a step of the first snapshot.
type slowStore struct {
	raft.SnapshotStore
	step  string
	pause func()
}

func (s *slowStore) reach(step string) {
	if pause := s.pause; pause != nil && step == s.step {
		s.pause = nil
		pause()
	}
}

func (s *slowStore) Create(
	v raft.SnapshotVersion, index, term uint64, c raft.Configuration, configIndex uint64, trans raft.Transport,
) (raft.SnapshotSink, error) {
	s.reach("create")
	sink, err := s.SnapshotStore.Create(v, index, term, c, configIndex, trans)
	return slowSink{sink, s}, err
}

type slowSink struct {
	raft.SnapshotSink
	store *slowStore
}

func (s slowSink) Write(b []byte) (int, error) {
	s.store.reach("write")
	return s.SnapshotSink.Write(b)
}

func (s slowSink) Close() error {
	defer s.store.reach("close")
	return s.SnapshotSink.Close()
}

// startLeader starts a cluster of one replica with the log in memory, and applies one entry.
func startLeader(t *testing.T, snapshots raft.SnapshotStore) *raft.Raft {
	t.Helper()
	c, log := raft.DefaultConfig(), raft.NewInmemStore()
	c.LocalID, c.Logger = "a", hclog.NewNullLogger()
	address, transport := raft.NewInmemTransport("a")
	replica := New(Config{Logger: c.Logger, Spawn: func(func()) bool { return false }})
	r, err := raft.NewRaft(c, replica, log, log, snapshots, transport)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Shutdown().Error() })
	if err := r.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "a", Address: address}}}).Error(); err != nil {
		t.Fatal(err)
	}
	<-r.LeaderCh()
	if err := r.Apply(entryLog(t, 0, &fsm.Tick{}).Data, 0).Error(); err != nil {
		t.Fatal(err)
	}
	return r
}

// A leader that takes an earlier snapshot for its last one cannot send the entry after a restore.
func TestASlowSnapshotDoesNotSucceedARestore(t *testing.T) {
	t.Parallel()
	var state bytes.Buffer
	if err := snapshot.Write(&state, fsm.New().Freeze()); err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"create", "write", "close"} {
		t.Run(step, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				files, err := raft.NewFileSnapshotStore(t.TempDir(), 2, io.Discard)
				if err != nil {
					t.Fatal(err)
				}
				paused, resume, restored := make(chan struct{}), make(chan struct{}), make(chan error)
				r := startLeader(t, &slowStore{files, step, func() { close(paused); <-resume }})
				want := fmt.Sprint(r.LastIndex() + 1)
				slow := r.Snapshot()
				<-paused
				go func() {
					meta := &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: int64(state.Len())}
					restored <- r.Restore(meta, bytes.NewReader(state.Bytes()), 0)
				}()
				synctest.Wait()
				close(resume)
				if err := <-restored; err != nil {
					t.Fatal(err)
				}
				slowErr := slow.Error()
				if got := r.Stats()["last_snapshot_index"]; got != want {
					t.Errorf("Raft's last snapshot ends at %s, want %s; the slow one ended with %v", got, want, slowErr)
				}
				applied := r.Apply(entryLog(t, 0, &fsm.Tick{}).Data, 0).Error()
				if err := errors.Join(applied, r.Snapshot().Error()); err != nil {
					t.Errorf("the next entry and snapshot: got %v, want no error", err)
				}
			})
		})
	}
}
