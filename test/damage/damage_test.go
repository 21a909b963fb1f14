package damage

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestAny checks that each level damages exactly one file.
func TestAny(t *testing.T) {
	t.Parallel()
	content := map[string][]byte{"raft.db": bytes.Repeat([]byte{7}, 900), "wal/1.wal": append(bytes.Repeat([]byte{9}, 500), make([]byte, 4096)...)}
	for level := range 100 {
		dir := t.TempDir()
		for name, b := range content { // order: the files are independent
			path := filepath.Join(dir, name)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		what, err := Any(dir, level)
		if err != nil {
			t.Fatal(err)
		}
		damaged := 0
		for name, whole := range content { // order: only the count matters
			got, err := os.ReadFile(filepath.Join(dir, name))
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(got, whole) {
				damaged++
			}
		}
		if damaged != 1 {
			t.Errorf("level %d (%s): %d files are damaged, want 1", level, what, damaged)
		}
	}
}
