package seal

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/sample"
)

// TestMistakenRevocationIsUndone revokes 100,000 keys by mistake, and restores the moment before. Some of
// them are revoked on purpose afterwards, also through other nodes while the restore runs.
func TestMistakenRevocationIsUndone(t *testing.T) {
	t.Parallel()
	const batch, shops = 1000, 10
	keys := sample.Size(100_000, 4)
	perShop := keys / shops
	c, dir := start(t, 3), t.TempDir()
	c.Write("sys/storage/raft/archive/config", map[string]any{"storage_type": "local", "path_prefix": filepath.Join(dir, "archive")})
	c.Write("auth/token/roles/keys", map[string]any{"allowed_policies": "default", "orphan": true})
	key := func(i int) string { return fmt.Sprintf("customer-key-%032d", i) }
	for first := 0; first < keys; first += batch {
		rows := make([]map[string]any, batch)
		for i := range rows {
			rows[i] = map[string]any{"key": key(first + i), "meta": map[string]string{"shop": fmt.Sprint((first + i) / perShop)}}
		}
		c.Write("sys/grove/key-import/keys", map[string]any{"keys": rows})
	}
	moment := c.Write("sys/grove/check", nil).Body["data"].(map[string]any)["index"]
	c.Write("sys/leases/revoke-prefix/auth/token/create/keys", nil)
	c.Write("auth/token/revoke", map[string]any{"token": key(0)})
	c.Write("sys/grove/tokens/revoke", map[string]any{"filter": `meta.shop == "9"`})

	const restorePath = "sys/storage/raft/archive/restore"
	preview := c.Write(restorePath, map[string]any{"index": moment, "dry_run": true}).Body["data"].(map[string]any)
	mistake := preview["later_changes"].([]any)[0].(map[string]any)
	if mistake["tokens"] != float64(keys) || preview["tokens_returned"] != 0.0 {
		t.Fatalf("without undo, the dry run returns %v tokens and lists %v", preview["tokens_returned"], mistake)
	}

	var revoked atomic.Int64 // the keys from 1 to this number
	var restored atomic.Bool
	var revoker sync.WaitGroup
	revoker.Go(func() {
		for i := 0; !restored.Load() && revoked.Load() < int64(keys/2); i++ {
			r, _ := e2etest.Call(c.Nodes[i%len(c.Nodes)], "POST", "auth/token/revoke", c.Root, map[string]any{"token": key(int(revoked.Load()) + 1)})
			if r.Status == 204 {
				revoked.Add(1)
			}
		}
	})
	begin := time.Now()
	report, err := c.Nodes[1].Call(t.Context(), "POST", restorePath, c.Root, map[string]any{"index": moment, "undo": mistake["name"]})
	restored.Store(true)
	if revoker.Wait(); err != nil || report.Status != 200 {
		t.Fatalf("the restore: %d %.500s, %v", report.Status, report.Raw, err)
	}
	last := int(revoked.Load())
	t.Logf("the restore took %s, and %d revocations were acknowledged meanwhile", time.Since(begin), last)

	lookup := func(nd *grovetest.Node, status, i int) {
		c.Expect(status, nd, "GET", "auth/token/lookup-self", key(i), nil)
	}
	for _, nd := range c.Nodes {
		for _, i := range []int{0, 1, last / 2, last, keys - 1} {
			lookup(nd, 403, i)
		}
		lookup(nd, 200, last+2) // the outcome for the key between them may be unknown
	}
	counted := c.Write("sys/grove/tokens/revoke", map[string]any{"filter": `meta.shop is not empty`, "dry_run": true})
	if got, want := counted.Body["data"].(map[string]any)["tokens"].(float64), float64(keys-perShop-1-last); got != want && got != want-1 {
		t.Errorf("%v keys work, want %v", got, want)
	}
}

func TestADeadTokenThatHasRevokedItselfStaysDead(t *testing.T) {
	t.Parallel()
	const revokeSelf, restorePath = "auth/token/revoke-self", "sys/storage/raft/archive/restore"
	c := start(t, 3, "login_rate = 1")
	nd := c.Nodes[1]
	c.Write("sys/storage/raft/archive/config", map[string]any{"storage_type": "local", "path_prefix": t.TempDir()})
	parent := c.Create(nd, c.Root, nil)
	done, asking, idle := c.Create(nd, parent, nil), c.Create(nd, parent, nil), c.Create(nd, parent, nil)
	child, verbose := c.Create(nd, done, nil), c.Create(nd, parent, nil)
	likeAKey := c.Create(nd, parent, map[string]any{"id": "acme_" + strings.Repeat("x", token.KeyBodyLength)})
	c.Write("auth/token/roles/keys", map[string]any{"allowed_policies": "default", "orphan": true, "key_prefix": "acme_"})
	moment := c.Write("sys/grove/check", nil).Body["data"].(map[string]any)["index"]
	c.Write("auth/token/revoke", map[string]any{"token": parent})

	c.Expect(403, nd, "POST", revokeSelf, done, nil)
	c.Expect(403, nd, "POST", revokeSelf, likeAKey, nil)
	c.Expect(413, nd, "POST", revokeSelf, verbose, map[string]any{"dry_run": true, "reason": strings.Repeat("x", 70_000)})
	c.Expect(403, nd, "POST", revokeSelf, asking, map[string]any{"dry_run": true})
	c.AwaitStatus(429, nd, "POST", revokeSelf, "a-stranger", nil)

	preview := c.Write(restorePath, map[string]any{"index": moment, "dry_run": true}).Body["data"].(map[string]any)
	c.Write(restorePath, map[string]any{"index": moment, "undo": preview["later_changes"].([]any)[0].(map[string]any)["name"]})
	for id, status := range map[string]int{done: 403, child: 403, likeAKey: 403, verbose: 200, parent: 200, asking: 200, idle: 200} {
		c.Expect(status, nd, "GET", "auth/token/lookup-self", id, nil)
	}
}
