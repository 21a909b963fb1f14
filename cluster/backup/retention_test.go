package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

func TestRetentionGoesByTheLogAndSparesALostHistory(t *testing.T) {
	want := []string{
		"a-b-20370101T000000.000000000Z-9-0123456789ab.snap",
		"a-b-19700101T000000.000000000Z-10-0123456789ab.snap",
		"a-b-20270102T000000.000000000Z-12-0123456789ab.snap",
	}
	files := append(slices.Sorted(slices.Values(want)), "a-b-20270101T000000.000000000Z-13-0123456789ab.snap")
	const marked = "a-b-20270101T000000.000000000Z-11-0123456789ab.snap"
	if got := replaceable(append(files, marked, marked+keepSuffix), 12); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAFileThatCannotBeDeletedIsReportedAndSparesNoOther(t *testing.T) {
	dir := t.TempDir()
	for _, folder := range []string{"stuck/content", "old"} { // root could delete any file
		if err := os.MkdirAll(filepath.Join(dir, folder), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	err := removeFiles(dir, []string{"gone", "stuck", "old"})
	if left, _ := os.ReadDir(dir); err == nil || len(left) != 1 {
		t.Errorf("got %v and the files %v, want an error and one file", err, left)
	}
}

func TestFailedAttemptsDisplaceNoBackup(t *testing.T) {
	name := func(index uint64) string {
		return fmt.Sprintf("a-20270101T000000.000000000Z-%d-0123456789ab.snap", index)
	}
	names := func(indexes ...uint64) (all []string) {
		for _, index := range indexes {
			all = append(all, name(index))
		}
		return all
	}
	bucket := new(fsm.S3Target)
	for what, tc := range map[string]struct {
		target    *fsm.S3Target
		lastGood  uint64
		ownFailed []string
		want      []string
	}{
		"no failure":                       {bucket, 5, nil, names(1, 2, 3)},
		"own failures":                     {nil, 3, names(4, 5), names(4, 5, 1)},
		"uploads of another leader":        {bucket, 3, nil, names(4, 5, 1)},
		"verified files of another leader": {nil, 3, nil, names(1, 2, 3)},
		"a recreated schedule":             {bucket, 0, nil, names(1, 2, 3)},
	} {
		svc := new(Service)
		svc.saved.Store(name(6), true)
		for _, failed := range tc.ownFailed {
			svc.saved.Store(failed, false)
		}
		s := fsm.Schedule{S3: tc.target, Retain: 3, Good: fsm.SnapshotRun{Index: tc.lastGood}}
		if got := svc.surplus(s, names(1, 2, 3, 4, 5, 6)); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", what, got, tc.want)
		}
	}
}
