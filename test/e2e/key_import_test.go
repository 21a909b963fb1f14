package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/keyimport"
	"github.com/tokengrove/grove/httpapi/wire"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// TestImportAndUsageSurviveFailures interrupts an import and kills the leader. The second run must
// complete the import, and all nodes must then agree on the exact usage of a key.
func TestImportAndUsageSurviveFailures(t *testing.T) {
	t.Parallel()
	const keys, requests = 5000, 30
	c := start(t, 3)
	c.AwaitStatus(http.StatusNoContent, c.Nodes[0], "POST", "auth/token/roles/keys", c.Root, map[string]any{"allowed_policies": "default", "orphan": true, "track_usage": "on"})
	var file strings.Builder
	file.WriteString("sha256\n")
	for i := range keys {
		fmt.Fprintf(&file, "%x\n", sha256.Sum256(fmt.Append(nil, "key-", i)))
	}

	leader := c.AwaitLeader()
	first, err := c.importFile(leader, file.String(), func(so keyimport.Summary) {
		if so.Rows == 2000 {
			leader.Kill()
		}
	})
	if err == nil || first.New != 2000 {
		t.Fatalf("the interrupted import: %+v, %v; want 2000 new keys and an error", first, err)
	}
	c.Restart(leader)
	c.AwaitStatus(http.StatusOK, leader, "GET", "auth/token/lookup-self", c.Root, nil)
	c.Expect(http.StatusNoContent, leader, "POST", "auth/token/revoke", c.Root, map[string]any{"token": "key-7"})
	second, err := c.importFile(leader, file.String(), func(keyimport.Summary) {})
	if err != nil || second.New != keys-2000 || second.Existing != 1999 || second.Ended != 1 {
		t.Fatalf("the second import: %+v, %v; want 3000 new, 1999 existing and 1 ended", second, err)
	}

	var accessor string
	for i := range requests {
		accessor = c.Expect(http.StatusOK, c.Nodes[i%3], "GET", "auth/token/lookup-self", "key-4999", nil).Text("data", "accessor")
		c.Expect(http.StatusForbidden, c.Nodes[i%3], "GET", "sys/mounts", "key-4999", nil)
	}
	leader = c.AwaitLeader()
	if err := leader.Terminate(t.Context()); err != nil { // it writes its counts first
		t.Fatal(err)
	}
	c.Restart(leader)
	for _, n := range c.Nodes {
		c.Await("the counts of all nodes have arrived", func() bool {
			r, _ := e2etest.Call(n, "GET", "sys/grove/tokens/"+accessor+"/usage", c.Root, nil)
			data, _ := r.Body["data"].(map[string]any)
			return fmt.Sprint(data["allowed"], data["refused"]) == fmt.Sprint(requests, requests)
		})
	}
}

// importFile imports keys through one node, one batch at a time.
func (c *cluster) importFile(n *grovetest.Node, file string, progress func(keyimport.Summary)) (keyimport.Summary, error) {
	rows, err := keyimport.NewReader(strings.NewReader(file), keyimport.Columns{})
	if err != nil {
		return keyimport.Summary{}, err
	}
	im := keyimport.Import{
		Report: func(_ []keyimport.Result, so keyimport.Summary) { progress(so) },
		Send: func(request keyimport.Request) (response wire.Import, err error) {
			r, err := e2etest.Call(n, "POST", keyimport.Path+"keys", c.Root, request)
			if err != nil || r.Status != http.StatusOK {
				return response, fmt.Errorf("status %d, %v", r.Status, err)
			}
			text, _ := json.Marshal(r.Body["data"])
			return response, json.Unmarshal(text, &response)
		},
	}
	return im.Run(rows)
}
