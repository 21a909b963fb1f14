package cli

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster/pki"
	"github.com/tokengrove/grove/cluster/seal"
)

// TestSealKey reads the seal key from a data directory.
func TestSealKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, err := sealKeyOf(t.Context(), dir, new(seal.Keeper)); err == nil {
		t.Error("a seal key of an empty directory")
	}
	want, err := seal.NewKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c, err := pki.Bootstrap(rand.Reader, pki.Name{Cluster: "c", Node: "n", Incarnation: "b"}, time.Now(), want)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Save(dir); err != nil {
		t.Fatal(err)
	}
	got, err := sealKeyOf(t.Context(), dir, new(seal.Keeper))
	if err != nil || got != want {
		t.Errorf("read back %v, %v", got == want, err)
	}
}
