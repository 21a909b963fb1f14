package httpapi

import (
	"context"
	"io"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

// fakeSnapshots gives out snapshots, and counts them.
type fakeSnapshots struct {
	Snapshots
	saved int
}

func (f *fakeSnapshots) SaveSnapshot(context.Context) (fsm.SnapshotExport, error) {
	f.saved++
	return fsm.SnapshotExport{ID: "c-7", Index: 7, Write: func(w io.Writer) error {
		_, err := io.WriteString(w, "state")
		return err
	}}, nil
}

// TestSnapshotIsNotWrapped: wrapping is refused before the snapshot is taken.
func TestSnapshotIsNotWrapped(t *testing.T) {
	t.Parallel()
	f := &fakeSnapshots{}
	s := newServer(t, func(c *Config) { c.Snapshots = f })
	const path = "sys/storage/raft/snapshot"
	s.call("GET", rootID, path, nil, wrapHeader, "60").refused(400, "cannot be wrapped")
	if f.saved != 0 {
		t.Errorf("%d snapshots were taken for an answer that is refused", f.saved)
	}
	if a := s.get(rootID, path).want(200); a.raw != "state" || a.header.Get("X-Grove-Index") != "7" {
		t.Errorf("%v %q", a.header, a.raw)
	}
}
