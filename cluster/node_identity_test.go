package cluster

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/disk"
)

// TestDamagedIdentity: after any bit flip in the identity file, the node either loads the correct
// identity or refuses to start and names the remedy.
func TestDamagedIdentity(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	want, err := loadIdentity(dir, "n1", rand.Reader)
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
		got, err := loadIdentity(dir, "", rand.Reader)
		got.Checksum = ""
		if err == nil && got != want {
			t.Errorf("bit %d of byte %d flipped: %+v, want %+v or an error", i%8, i/8, got, want)
		}
		if err != nil && (!strings.Contains(err.Error(), identityFile(dir)) || !strings.Contains(err.Error(), "move the data directory aside")) {
			t.Errorf("bit %d of byte %d flipped: %v, want the file's name and what helps", i%8, i/8, err)
		}
	}
}

// TestRemoveLeftovers: a start deletes only the temporary files of a crash. A snapshot that another
// process is writing stays.
func TestRemoveLeftovers(t *testing.T) {
	t.Parallel()
	n := newSingleNode(t)
	dir, key := n.cfg.Lock.ConfiguredPath(), "credentials.json"+strings.Replace(disk.TempPattern, "*", "1", 1)
	for _, name := range []string{"upload-12345.tmp", key, "snapshots/2-9-10000.tmp/state.bin", "credentials.json.bak"} {
		file := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	is := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	open := func() (*Node, error) {
		return Open(Config{DataDir: dir, ClusterAddr: "127.0.0.1:0", Tune: Tuning{NoGossip: true}})
	}
	if _, err := open(); err == nil || !is("snapshots/2-9-10000.tmp") {
		t.Errorf("a second process: %v, the snapshot is there: %t", err, is("snapshots/2-9-10000.tmp"))
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n, err := open()
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	for name, want := range map[string]bool{"upload-12345.tmp": false, key: false, "snapshots/2-9-10000.tmp": false, "credentials.json.bak": true, "credentials.json": true} {
		if is(name) != want {
			t.Errorf("%s is there: %t, want %t", name, !want, want)
		}
	}
}
