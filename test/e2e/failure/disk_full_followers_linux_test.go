package failure

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
)

// startOnSmallDisks starts c with a disk of its own for each node.
func (c *cluster) startOnSmallDisks() {
	c.T.Helper()
	if os.Getuid() != 0 {
		c.T.Skip("NO FULL DISKS: mounting a small file system needs root")
	}
	for _, nd := range c.Nodes {
		mountSmall(c.T, nd)
	}
	c.Restart(c.Nodes...)
	c.Initialize()
	c.AwaitVoters(len(c.Nodes))
}

func TestRotationOfTheAuthorityNamesFullDisks(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startOnSmallDisks()
	leader := c.AwaitLeader()
	followers := slices.DeleteFunc(slices.Clone(c.Nodes), func(nd *grovetest.Node) bool { return nd == leader })
	for _, nd := range followers {
		fillDisk(t, nd)
	}
	c.WantOutput(leader, 1, "no space left on device", "operator", "rotate-ca")

	for _, nd := range followers {
		if err := os.Remove(ballast(nd)); err != nil {
			t.Fatal(err)
		}
	}
	c.Await("the rotation completes by itself", func() bool {
		a, err := e2etest.Call(leader, "GET", "sys/grove/rotate-ca", c.Root, nil)
		return err == nil && a.Status == 200 && strings.Contains(a.Raw, `"rotating":false`)
	})
}

func TestFollowerWithoutRoomForASnapshotNamesItsDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	c.startOnSmallDisks()
	leader := c.AwaitLeader()
	full := c.Nodes[(slices.Index(c.Nodes, leader)+1)%len(c.Nodes)]
	backup := filepath.Join(t.TempDir(), "backup.snap")
	c.WantOutput(leader, 0, "", "operator", "raft", "snapshot", "save", backup)
	fillDisk(t, full)
	c.WantOutput(leader, 0, "", "operator", "raft", "snapshot", "restore", backup)
	c.Await("the node names its full disk", func() bool {
		a, err := e2etest.Call(full, "GET", "sys/health", "", nil)
		return err == nil && strings.Contains(a.Raw, "disk_failed")
	})
	if err := os.Remove(ballast(full)); err != nil {
		t.Fatal(err)
	}
	c.AwaitStatus(200, full, "GET", "auth/token/lookup-self", c.Root, nil)
}

// A node that cannot write its log learns of no revocation, although its link is up.
func TestFullDiskEndsLocalAnswers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	full, local := c.Nodes[2], &grovetest.Node{Name: "the local listener", URL: fmt.Sprintf("http://127.0.0.1:%d", port)}
	if err := full.PrependConfig(fmt.Sprintf(`max_stale_age = "2s"
		listener "tcp" { address = "127.0.0.1:%d", tls_disable = true, stale_reads = true }
		`, port)); err != nil {
		t.Fatal(err)
	}
	c.startOnSmallDisks()
	token := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"default"}, "ttl": "1h"})
	c.AwaitStatus(200, local, "GET", "auth/token/lookup-self", token, nil)
	fillDisk(t, full)
	value := make([]byte, 384<<10)
	rand.Read(value)
	large := map[string]any{"value": base64.StdEncoding.EncodeToString(value)}
	c.Await("the full node cannot write its log", func() bool {
		c.writes(c.Nodes[0], "cubbyhole/x", large, true)
		a, err := e2etest.Call(full, "GET", "sys/health", "", nil)
		return err == nil && strings.Contains(a.Raw, "disk_failed")
	})
	c.Expect(204, c.Nodes[0], "POST", "auth/token/revoke", c.Root, map[string]any{"token": token})
	c.AwaitStatus(503, local, "GET", "auth/token/lookup-self", token, nil)
	c.AwaitStatus(474, local, "GET", "sys/health", "", nil)
}
