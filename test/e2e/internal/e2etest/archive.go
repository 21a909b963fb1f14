package e2etest

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"testing"

	"github.com/tokengrove/grove/test/poll"
)

// AwaitShipped waits until the archive has all writes.
func (c *Driver) AwaitShipped() {
	c.T.Helper()
	c.Await("the archive", func() bool {
		status := c.Expect(200, c.Nodes[0], "GET", "sys/storage/raft/archive/status", c.Root, nil)
		data, _ := status.Body["data"].(map[string]any)
		return data["lag_seconds"] == 0.0 && data["timeline"] != 0.0
	})
}

// CopyArchive returns a copy for a standby, whose claim thus never reaches the primary. The copying starts
// again if the running primary renames a file meanwhile.
func CopyArchive(t *testing.T, original string) (copied string) {
	t.Helper()
	var err error
	poll.Until(t, "a copy of the archive", func() bool {
		copied = t.TempDir()
		err = os.CopyFS(copied, os.DirFS(original))
		return !errors.Is(err, fs.ErrNotExist)
	})
	if err != nil {
		t.Fatal(err)
	}
	return copied
}

var printedKey = regexp.MustCompile(`(?m)^Unseal Key \d+: (\S+)$`)

// UnsealKeysIn returns the unseal keys in the output of a command.
func UnsealKeysIn(output string) (keys []string) {
	for _, match := range printedKey.FindAllStringSubmatch(output, -1) {
		keys = append(keys, match[1])
	}
	return keys
}
