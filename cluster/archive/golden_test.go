package archive

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/snapshot"
)

var update = flag.Bool("update", false, "write the fixture if it is missing")

// TestGolden replays an archive of format version 1, which is kept for ever. Its keys open nothing else.
func TestGolden(t *testing.T) {
	const dir = "testdata/v1"
	keysFile := filepath.Join(dir, "unseal-keys.txt")
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) && *update {
		h, keys, _ := eventfulHistory(t)
		h.apply(&fsm.Checkpoint{})
		hash := fsm.StateHash{Index: h.machine.Index(), Hash: must(snapshot.Digest(h.machine.Freeze()))}
		h.apply(&fsm.ConfirmCheckpoint{Majority: hash})
		h.ship(1)
		h.succeed("b")
		h.check(os.CopyFS(dir, os.DirFS(h.store.URL(""))))
		h.check(os.WriteFile(keysFile, []byte(strings.Join(keys, "\n")+"\n"), 0o644))
	}
	a := must(Open(t.Context(), folderStore(dir), Keys{Unseal: strings.Fields(string(must(os.ReadFile(keysFile))))}))
	must(a.Verify(t.Context()))
	must(a.Replay(t.Context(), Target{Timeline: 1}))
	c := must(a.Replay(t.Context(), Target{}))
	later, err := c.Tenure().laterClaim(t.Context(), a.store)
	if err != nil || c.Verified().Index == 0 || c.Claims() != 1 || later.Cluster != "b" {
		t.Errorf("got the hash %+v and %d claims, the last of %q, and %v; want an equal hash and the claim of b",
			c.Verified(), c.Claims(), later.Cluster, err)
	}
}
