package load

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

var importSetup = []request{
	post("auth/token/roles/imported", map[string]any{"allowed_policies": "chaos", "orphan": true}),
}

// importKeys sends the same import to all nodes at once, and tries each key on each node. It then
// revokes the keys, and repeats the import, which must not bring them back.
func (c *client) importKeys(ctx context.Context) func() {
	it := c.newItem(history.ImportedKeys)
	keys := []string{"key-" + rand.Text(), "key-" + rand.Text(), "key-" + rand.Text()}
	imports := request{
		method: "POST", path: "sys/grove/key-import/imported", token: c.cfg.Root, interpret: interpretImport,
		body: map[string]any{"keys": []map[string]any{
			{"key": keys[0], "meta": it.meta()},
			{"key": keys[1], "meta": it.meta()},
			{"sha256": fmt.Sprintf("%x", sha256.Sum256([]byte(keys[2]))), "meta": it.meta()},
		}},
	}
	use := func(i int) {
		a := lookupSelf(keys[i])
		if i == 0 { // the history has one accessor of an item
			a.interpret = func(r *response) { r.answer.Accessor = r.body.Data.Accessor }
		}
		it.try(history.UseItem, a)
	}
	acknowledged := func(r response) bool { return r.outcome == history.Applied }
	if !slices.ContainsFunc(it.try(history.IssueItem, imports), acknowledged) {
		return nil
	}
	for i := range keys {
		use(i)
		task.Sleep(ctx, itemPause)
	}
	for i, k := range []history.Kind{history.ManageItem, history.ManageItem, history.EndItem} {
		if !it.insist(ctx, k, "auth/token/revoke", map[string]any{"token": keys[i]}) {
			return nil
		}
	}
	for i := range keys {
		use(i)
	}
	return func() {
		it.send(history.IssueItem, imports)
		use(it.rand.IntN(len(keys)))
	}
}

// interpretImport notes whether an import has created a key, and the accessor of the first one.
func interpretImport(r *response) {
	for i, key := range r.body.Data.Results {
		r.refuseUnless(slices.Contains([]string{"new", "existing", "ended"}, key.Status), "a key is "+key.Status)
		r.answer.Created = r.answer.Created || key.Status == "new"
		if i == 0 {
			r.answer.Accessor = key.Accessor
		}
	}
}
