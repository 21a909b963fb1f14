package nodeid

import (
	"bytes"
	"crypto/rand"
	"os"
	"strings"
	"testing"
)

// TestDamagedIdentity: after any bit flip in the identity file, the node either loads the correct
// identity or refuses to start and names the remedy.
func TestDamagedIdentity(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	want, err := Load(dir, "n1", rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	want.ClusterID, want.JoinIndex, want.ClusterAddr = "c", 123, "127.0.0.1:8201"
	if err := want.save(dir); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(identityFile(dir))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 8 * len(whole) {
		damaged := bytes.Clone(whole)
		damaged[i/8] ^= 1 << (i % 8)
		if err := os.WriteFile(identityFile(dir), damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := Load(dir, "", rand.Reader)
		got.Checksum = ""
		if err == nil && got != want {
			t.Errorf("bit %d of byte %d flipped: %+v, want %+v or an error", i%8, i/8, got, want)
		}
		if err != nil && (!strings.Contains(err.Error(), identityFile(dir)) || !strings.Contains(err.Error(), "move the data directory aside")) {
			t.Errorf("bit %d of byte %d flipped: %v, want the file's name and what helps", i%8, i/8, err)
		}
	}
}
