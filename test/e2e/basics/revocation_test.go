package basics

import (
	"net/http"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

func TestRevocationEndsOnlyItsTree(t *testing.T) {
	t.Parallel()
	c := e2etest.Start(t, 3)
	parent, child, grandchild := createChain(c)
	sibling := c.Create(c.Nodes[1], parent, map[string]any{"ttl": "1h"})
	wantOnAllNodes(c, http.StatusOK, parent, child, grandchild, sibling)

	revoke(c, c.Nodes[2], child)
	wantOnAllNodes(c, http.StatusForbidden, child, grandchild)
	wantOnAllNodes(c, http.StatusOK, parent, sibling)

	c.Kill()
	c.Restart(c.Nodes...)
	c.AwaitVoters(3)
	wantOnAllNodes(c, http.StatusForbidden, child, grandchild)
	wantOnAllNodes(c, http.StatusOK, parent, sibling)
}

func TestRevocationOfAPrefixEndsItsLoginsAndTheirChildren(t *testing.T) {
	t.Parallel()
	c := e2etest.Start(t, 3)
	c.Write("sys/policies/acl/parent", map[string]any{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
	logIn := func(mount string) string {
		c.Write("sys/auth/"+mount, map[string]any{"type": "userpass"})
		c.Write("auth/"+mount+"/users/ci", map[string]any{"password": "correct horse", "policies": "parent"})
		return c.Write("auth/"+mount+"/login/ci", map[string]any{"password": "correct horse"}).Text("auth", "client_token")
	}
	stolen, other := logIn("stolen"), logIn("other")
	child := c.Create(c.Nodes[1], stolen, nil)
	wantOnAllNodes(c, http.StatusOK, stolen, child, other)

	c.Expect(http.StatusNoContent, c.Nodes[2], http.MethodPost, "sys/leases/revoke-prefix/auth/stolen", c.Root, nil)
	wantOnAllNodes(c, http.StatusForbidden, stolen, child)
	wantOnAllNodes(c, http.StatusOK, other)
}
