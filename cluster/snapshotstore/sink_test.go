package snapshotstore

import (
	"errors"
	"io"
	"os"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/tokengrove/grove/cluster/seal"
)

func TestSnapshotAppearsAfterItsFilesAreSynced(t *testing.T) {
	t.Parallel()
	for failure, want := range map[error]struct{ waits, folders int }{nil: {2, 1}, io.ErrShortWrite: {1, 0}} {
		s, err := Open(t.TempDir(), 1, seal.DiskKey{}, hclog.NewNullLogger())
		if err != nil {
			t.Fatal(err)
		}
		waits := 0
		s.Watch = func(write func() error) error {
			if listed, _ := s.List(); len(listed) != waits {
				t.Errorf("got %d snapshots after %d syncs, want as many", len(listed), waits)
			}
			waits++
			return errors.Join(write(), failure)
		}
		sink, err := s.Create(raft.SnapshotVersionMax, 7, 2, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		err = sink.Close()
		if left, _ := os.ReadDir(s.dir); !errors.Is(err, failure) || waits != want.waits || len(left) != want.folders {
			t.Errorf("got %v, %d waits and %d folders, want %v and %+v", err, waits, len(left), failure, want)
		}
	}
}
