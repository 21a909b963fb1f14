package seal

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cluster/seal"
)

// TestSealKeyFileAfterInit checks that a node starts, and warns, if the file has another key than
// the cluster.
func TestSealKeyFileAfterInit(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "seal.key")
	writeNewKey := func() {
		key, err := seal.NewKey(rand.Reader)
		if err == nil {
			err = os.WriteFile(file, []byte(key.Text()), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	writeNewKey()
	c := start(t, 1, fmt.Sprintf("seal_key_file = %q", file))
	warned := func() bool {
		log, err := os.ReadFile(c.Nodes[0].Log())
		return err == nil && strings.Contains(string(log), "seal_key_file has no effect")
	}
	c.Kill()
	if warned() {
		t.Fatal("got a warning about the key that initialized the cluster")
	}
	writeNewKey()
	c.Restart(c.Nodes...)
	c.Await("a warning about the other key", warned)
	c.AwaitVoters(1)
}
