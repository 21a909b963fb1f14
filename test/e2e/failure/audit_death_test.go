package failure

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// deaths counts the records of dead tokens by accessor, and notes the requests that they name.
func deaths(t *testing.T, file string) (dead, requests map[string]int) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	dead, requests = map[string]int{}, map[string]int{}
	for line := range bytes.Lines(b) {
		var e struct {
			Type    string
			Auth    struct{ Accessor string }
			Request struct{ ID string }
		}
		if err := json.Unmarshal(line, &e); err != nil {
			// The line is incomplete. If its writer was killed, the record is written again.
			continue
		}
		if e.Type == "death" {
			dead[e.Auth.Accessor]++
			requests[e.Request.ID]++
		}
	}
	return dead, requests
}

// TestEveryDeathIsOnRecord kills the leader while it audits the deaths of a revoked tree. No record
// is missing, at most one batch is repeated, and restarts repeat nothing.
func TestEveryDeathIsOnRecord(t *testing.T) {
	t.Parallel()
	const children, batch = 20_000, 1024
	cl := start(t, 3)
	parent := cl.Create(cl.Nodes[0], cl.Root, map[string]any{"policies": "root", "ttl": "1h"})
	accessors := make([]string, children)
	inParallel(children, func(i int) {
		a, err := e2etest.Call(cl.Nodes[i%3], "POST", "auth/token/create", parent, map[string]any{"policies": "default", "ttl": "1h"})
		if accessors[i] = a.Text("auth", "accessor"); accessors[i] == "" && !t.Failed() {
			t.Errorf("create: %v %d %s", err, a.Status, a.Raw)
		}
	})
	file := filepath.Join(t.TempDir(), "audit.log")
	cl.Expect(204, cl.Nodes[0], "PUT", "sys/audit/f", cl.Root, map[string]any{"type": "file", "options": map[string]any{"file_path": file, "hmac_accessor": "false"}})
	if t.Failed() {
		t.FailNow()
	}
	leader := cl.AwaitLeader()
	begin := time.Now()
	cl.Expect(204, leader, "POST", "auth/token/revoke", cl.Root, map[string]any{"token": parent})
	t.Logf("a tree of %d was revoked in %s", children, time.Since(begin))
	cl.Await("the first deaths", func() bool { dead, _ := deaths(t, file); return len(dead) > 0 })
	leader.Kill()
	at, _ := deaths(t, file)
	t.Logf("the leader was killed after %d records", len(at))
	cl.Await("the other deaths", func() bool { dead, _ := deaths(t, file); return len(dead) == children+1 })
	t.Logf("all were on record after %s", time.Since(begin))
	dead, requests := deaths(t, file)
	twice := 0
	for _, a := range accessors {
		if dead[a] == 0 {
			t.Fatalf("the death of %s is not on record", a)
		}
		twice += dead[a] - 1
	}
	if twice > batch || len(requests) != 1 || requests[""] > 0 {
		t.Errorf("%d deaths are there twice, want %d at most; the requests are %v, want one", twice, batch, requests)
	}
	// The record of a further death shows that the cluster has committed the earlier batches.
	recordFurtherDeath := func() (all map[string]int) {
		nd := cl.AwaitLeader()
		last := cl.Expect(200, nd, "POST", "auth/token/create", cl.Root, map[string]any{"ttl": "1h"}).Text("auth", "accessor")
		cl.Expect(204, nd, "POST", "auth/token/revoke-accessor", cl.Root, map[string]any{"accessor": last})
		cl.Await("a further death", func() bool { all, _ = deaths(t, file); return all[last] > 0 })
		return all
	}
	before := recordFurtherDeath()
	cl.Kill()
	cl.Restart(cl.Nodes...)
	cl.AwaitVoters(3)
	again := recordFurtherDeath()
	for a := range dead {
		if again[a] != before[a] {
			t.Fatalf("%s has %d records after a restart of all nodes, %d before", a, again[a], before[a])
		}
	}
}
