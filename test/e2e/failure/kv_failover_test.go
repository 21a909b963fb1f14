package failure

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/test/grovetest"
)

// TestFolderMovesThroughLeaderKills moves a folder on and on while its leader is killed. Every node
// must find all secrets in one place, with their history.
func TestFolderMovesThroughLeaderKills(t *testing.T) {
	t.Parallel()
	const perFolder, copies = 20, 10
	c := start(t, 3)
	c.Write("sys/mounts/kv", map[string]any{"type": "kv-v2"})
	for i := range 2 * perFolder {
		c.Write(fmt.Sprintf("kv/data/place-0/0/s%d", i%perFolder), map[string]any{"data": map[string]string{"value": fmt.Sprint(i)}})
	}
	for i := 1; i < copies; i++ {
		c.Write("sys/grove/kv/copy", map[string]any{"from": "kv/place-0/0/", "to": fmt.Sprintf("kv/place-0/%d/", i)})
	}

	place := "place-0"
	for round, when := range []killMoment{killServing, killForwarded, killAcknowledged, killServing} {
		target := fmt.Sprintf("place-%d", round+1)
		status, killed := c.callAndKillLeader(when, "POST", "sys/grove/kv/move", map[string]any{"from": "kv/" + place + "/", "to": "kv/" + target + "/"})
		c.Restart(killed)
		for _, nd := range c.Nodes { // a later write on each node settles a move that is still under way
			c.AwaitStatus(200, nd, "POST", "auth/token/create", c.Root, nil)
		}
		found := c.secretsByFolder(c.Nodes[0])
		t.Logf("leader killed %s: status %d, secrets %v", when, status, found)
		switch {
		case status == 200, (status == 0 || status == 500) && found[target] > 0:
			place = target
		case status != 0 && status != 500 && status != 503:
			t.Fatalf("the move was refused with %d", status)
		}
		for _, nd := range c.Nodes {
			if got := c.secretsByFolder(nd); len(got) != 1 || got[place] != perFolder*copies {
				t.Fatalf("%s has the secrets %v, want all %d in %s", nd.Name, got, perFolder*copies, place)
			}
			for version, want := range map[int]string{1: "7", 2: fmt.Sprint(perFolder + 7)} {
				path := fmt.Sprintf("kv/data/%s/%d/s7?version=%d", place, copies-1, version)
				if got := c.AwaitStatus(200, nd, "GET", path, c.Root, nil).Text("data", "data", "value"); got != want {
					t.Errorf("%s at %s: got %q, want %q", path, nd.Name, got, want)
				}
			}
		}
	}
}

// secretsByFolder counts the secrets below each top folder of the mount kv.
func (c *cluster) secretsByFolder(nd *grovetest.Node) map[string]int {
	data, _ := c.AwaitStatus(200, nd, "LIST", "kv/metadata/?recursive=true", c.Root, nil).Body["data"].(map[string]any)
	keys, _ := data["keys"].([]any)
	counts := map[string]int{}
	for _, key := range keys {
		folder, _, _ := strings.Cut(fmt.Sprint(key), "/")
		counts[folder]++
	}
	return counts
}
