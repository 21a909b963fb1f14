package cluster_test

import (
	"bytes"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/harness"
)

// backupOf returns a backup that n saves.
func backupOf(t *testing.T, n *cluster.Node) []byte {
	t.Helper()
	return saveSnapshot(t, &harness.Node{Node: n})
}

// uploadLocked begins the restore of a backup whose keys n lacks.
func uploadLocked(t *testing.T, n *cluster.Node, file []byte) {
	t.Helper()
	report, err := n.RestoreSnapshot(ctx, bytes.NewReader(file), true)
	if err != nil || !report.AwaitsKeys || !n.AdmissionStatus().RestorePending {
		t.Fatalf("got %+v, %v, want a restore that waits for keys", report, err)
	}
}

func TestClusterOpensItsBackupAfterAnyNumberOfRotations(t *testing.T) {
	t.Parallel()
	n, _ := initSealed(t, "own")
	file := backupOf(t, n)
	for range 34 { // a node keeps 32 earlier seal keys
		if err := n.RotateSealKey(ctx, false); err != nil {
			t.Fatal(err)
		}
	}
	if report, err := n.RestoreSnapshot(ctx, bytes.NewReader(file), false); err != nil || report.Unreadable || report.StoreEpoch != 1 {
		t.Errorf("got %+v, %v, want a restore with readable secrets", report, err)
	}
}

func TestPendingRestoreEnds(t *testing.T) {
	t.Parallel()
	source, key := initSealed(t, "source")
	file := backupOf(t, source)
	for _, cause := range []string{"a day has passed", "another restore"} {
		t.Run(cause, func(t *testing.T) {
			t.Parallel()
			var ahead atomic.Int64
			dir := t.TempDir()
			n := openNode(t, cluster.Config{DataDir: dir, Now: func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }})
			if err := n.Init(ctx, harness.Genesis("target")); err != nil {
				t.Fatal(err)
			}
			uploadLocked(t, n, file)
			if cause == "a day has passed" {
				ahead.Store(int64(25 * time.Hour))
			} else if _, err := n.RestoreSnapshot(ctx, bytes.NewReader(backupOf(t, n)), false); err != nil {
				t.Fatal(err)
			}
			harness.Await(t, "the restore is void", func() bool { return !n.AdmissionStatus().RestorePending })
			if err := n.SubmitUnsealKey(ctx, hex.EncodeToString(key)); err != nil {
				t.Fatal(err)
			}
			n.View(func(m *fsm.Machine) {
				if last := m.Maintenance().LastRestore(); last.StoreEpoch > 1 || (last.StoreEpoch == 1 && cause != "another restore") {
					t.Errorf("got the restore %+v, want none by the key", last)
				}
			})
			if _, err := os.Stat(filepath.Join(dir, "pending-restore")); !os.IsNotExist(err) {
				t.Errorf("got %v, want the uploaded file deleted", err)
			}
		})
	}
}

func TestClusterIgnoresItsOwnKeyWhileARestoreWaitsForOthers(t *testing.T) {
	t.Parallel()
	source, sourceKey := initSealed(t, "source")
	secret, err := source.Keys().Seal([]byte("secret"), nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, restore := range map[string]func(*testing.T, *cluster.Node){
		"encrypted": func(t *testing.T, n *cluster.Node) { uploadLocked(t, n, backupOf(t, source)) },
		"in clear":  func(t *testing.T, n *cluster.Node) { restoreFrom(t, n, source) },
	} {
		t.Run(name, func(t *testing.T) {
			n, ownKey := initSealed(t, "target")
			restore(t, n)
			if err := n.SubmitUnsealKey(ctx, hex.EncodeToString(ownKey)); err != nil {
				t.Errorf("its own key: got %v, want it ignored", err)
			}
			if err := n.SubmitUnsealKey(ctx, strings.Repeat("02", 33)); err == nil {
				t.Error("a wrong key: got no error")
			}
			err := n.SubmitUnsealKey(ctx, hex.EncodeToString(sourceKey))
			if _, openErr := n.Keys().Open(secret, nil); err != nil || openErr != nil {
				t.Errorf("the key of the snapshot: got %v, %v, want the secret", err, openErr)
			}
		})
	}
}
