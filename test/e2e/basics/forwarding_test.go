package basics

import (
	"net/http"
	"testing"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// A follower answers a write itself, without a redirect. Every node knows the result at the next request.
func TestFollowersForwardWrites(t *testing.T) {
	t.Parallel()
	c := e2etest.Start(t, 3)
	for _, follower := range othersThan(c, c.AwaitLeader()) {
		// The test's client cannot send a body twice, so a redirect would fail this request.
		token := c.Create(follower, c.Root, map[string]any{"meta": map[string]string{"through": follower.Name}})
		for _, node := range c.Nodes {
			if got := lookUp(c, http.StatusOK, node, token).Text("data", "meta", "through"); got != follower.Name {
				t.Errorf("%s: got a token created through %q, want %q", node.Name, got, follower.Name)
			}
		}
		revoke(c, follower, token)
		wantOnAllNodes(c, http.StatusForbidden, token)
	}
}
