package e2e

import (
	"net/http"
	"path/filepath"
	"regexp"
	"testing"
)

// TestUndoWithoutRootTokenAndLeader revokes the root token with its tree, and then loses the leader.
func TestUndoWithoutRootTokenAndLeader(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.AwaitStatus(http.StatusOK, c.Nodes[0], "GET", "sys/grove/undo", c.Root, nil)
	leader := c.AwaitLeader()
	c.WantOutput(leader, 2, "no archive", "undo")
	c.WantOutput(leader, 0, "", "operator", "archive", "enable", filepath.Join(t.TempDir(), "archive"))
	c.Write("sys/policies/acl/undo", map[string]any{"policy": `
		path "sys/grove/undo" { capabilities = ["read", "sudo"] }
		path "sys/grove/undo/*" { capabilities = ["update", "sudo"] }`})
	onCall := c.Create(leader, c.Root, map[string]any{"policies": "undo", "no_parent": true})
	child := c.Create(leader, c.Root, map[string]any{"policies": "default"})
	earlier := c.Create(leader, c.Root, map[string]any{"policies": "default"})
	c.WantOutput(leader, 0, "To undo this", "token", "revoke", earlier)

	out := c.WantOutput(leader, 0, "To undo this", "token", "revoke", "-self")
	id := regexp.MustCompile(`grove undo (\S+)`).FindStringSubmatch(out)[1]
	c.Root = onCall
	list := c.WantOutput(leader, 0, id, "undo")
	survivor := leader
	for _, nd := range c.Nodes {
		if c.WantOutput(nd, 0, list, "undo"); nd != leader {
			survivor = nd
		}
	}
	c.WantOutput(survivor, 0, "Returns: token (2)", "undo", "-dry-run", id)
	c.Expect(http.StatusForbidden, survivor, "GET", "auth/token/lookup-self", child, nil)

	leader.Kill()
	c.WantOutput(survivor, 0, "Success!", "undo", id)
	c.Restart(leader)
	for _, nd := range c.Nodes {
		c.AwaitStatus(http.StatusOK, nd, "GET", "auth/token/lookup-self", child, nil)
		c.Expect(http.StatusForbidden, nd, "GET", "auth/token/lookup-self", earlier, nil)
		c.WantOutput(nd, 0, "undone", "undo", "-search="+id)
	}
}
