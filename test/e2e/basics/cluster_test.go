package basics

import (
	"net/http"
	"slices"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

func TestMain(m *testing.M) { e2etest.Main(m) }

// othersThan returns the nodes of a cluster without one of them.
func othersThan(c *e2etest.Driver, node *grovetest.Node) []*grovetest.Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *grovetest.Node) bool { return n == node })
}

// lookUp presents a token to a node, which must answer with the status. It costs a limited token one use.
func lookUp(c *e2etest.Driver, status int, node *grovetest.Node, token string) grovetest.Response {
	c.T.Helper()
	return c.Expect(status, node, http.MethodGet, "auth/token/lookup-self", token, nil)
}

// wantOnAllNodes presents each token to each node, which must answer with the status at the first request.
func wantOnAllNodes(c *e2etest.Driver, status int, tokens ...string) {
	c.T.Helper()
	for _, node := range c.Nodes {
		for _, token := range tokens {
			lookUp(c, status, node, token)
		}
	}
}

// createLimited returns a token with a number of uses.
func createLimited(c *e2etest.Driver, uses int) string {
	c.T.Helper()
	return c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"default"}, "num_uses": uses})
}

// wantUsesLeft spends one use of a token at a node, and compares the uses that remain.
func wantUsesLeft(c *e2etest.Driver, node *grovetest.Node, token string, want int) {
	c.T.Helper()
	data, _ := lookUp(c, http.StatusOK, node, token).Body["data"].(map[string]any)
	if got := data["num_uses"]; got != float64(want) {
		c.T.Fatalf("%s: got %v uses left, want %d", node.Name, got, want)
	}
}

// createChain returns a token of root, its child and its grandchild, each created at another node.
func createChain(c *e2etest.Driver) (parent, child, grandchild string) {
	c.T.Helper()
	options := map[string]any{"ttl": "1h"}
	parent = c.Create(c.Nodes[0], c.Root, options)
	child = c.Create(c.Nodes[1], parent, options)
	grandchild = c.Create(c.Nodes[2], child, options)
	return parent, child, grandchild
}

func revoke(c *e2etest.Driver, node *grovetest.Node, token string) {
	c.T.Helper()
	c.Expect(http.StatusNoContent, node, http.MethodPost, "auth/token/revoke", c.Root, map[string]any{"token": token})
}
