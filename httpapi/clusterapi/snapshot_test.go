package clusterapi_test

import (
	"context"
	"io"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// fakeSnapshots gives out snapshots, and counts them.
type fakeSnapshots struct {
	httpapi.Snapshots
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
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Snapshots = f })
	const path = "sys/storage/raft/snapshot"
	s.Call("GET", rootID, path, nil, apitest.WrapHeader, "60").Refused(400, "cannot be wrapped")
	if f.saved != 0 {
		t.Errorf("%d snapshots were taken for an answer that is refused", f.saved)
	}
	if a := s.Get(rootID, path).Want(200); a.Raw != "state" || a.Header.Get("X-Grove-Index") != "7" {
		t.Errorf("%v %q", a.Header, a.Raw)
	}
}
