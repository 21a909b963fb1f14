package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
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
