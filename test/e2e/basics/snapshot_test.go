package basics

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// A snapshot holds the tokens with their parents and their uses left, and none that was revoked.
func TestSnapshotCarriesTheForest(t *testing.T) {
	t.Parallel()
	c := e2etest.Start(t, 3)
	parent, child, grandchild := createChain(c)
	revoked := c.Create(c.Nodes[0], parent, map[string]any{"ttl": "1h"})
	revoke(c, c.Nodes[0], revoked)
	limited := createLimited(c, 3)
	wantUsesLeft(c, c.Nodes[0], limited, 2)

	file := filepath.Join(t.TempDir(), "backup.snap")
	c.WantOutput(c.Nodes[1], 0, "Saved and verified", "operator", "raft", "snapshot", "save", file)
	revoke(c, c.Nodes[0], parent)
	later := c.Create(c.Nodes[0], c.Root, map[string]any{"ttl": "1h"})
	c.WantOutput(c.Nodes[2], 0, "credentials_ended", "operator", "raft", "snapshot", "restore", file)
	c.AwaitVoters(3)
	wantOnAllNodes(c, http.StatusForbidden, parent, child, grandchild, revoked, later)

	c.WantOutput(c.Nodes[2], 0, "tokens_returned", "operator", "raft", "snapshot", "restore", "-revive-credentials", file)
	c.AwaitVoters(3)

	wantOnAllNodes(c, http.StatusOK, parent, child, grandchild)
	wantOnAllNodes(c, http.StatusForbidden, revoked, later)
	wantUsesLeft(c, c.Nodes[1], limited, 1)
	revoke(c, c.Nodes[0], parent)
	wantOnAllNodes(c, http.StatusForbidden, parent, child, grandchild)
}
