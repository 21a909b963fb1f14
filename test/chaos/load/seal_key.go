package load

import (
	"context"
	"fmt"
	"time"

	"github.com/tokengrove/grove/cluster/task"
	"github.com/tokengrove/grove/test/chaos/history"
)

// sealKeyInterval is the pause between two rotations of the seal key.
const sealKeyInterval = 5 * time.Second

// rotateSealKeys rotates the seal key until ctx ends, so that faults and restores meet rotations.
func (c *client) rotateSealKeys(ctx context.Context) {
	o := history.Operation{Client: c.index, Kind: history.RotateSealKey}
	body := map[string]any{"ignore_archive": true} // so that rotations meet the outages of the archive
	for task.Sleep(ctx, sealKeyInterval); ctx.Err() == nil; task.Sleep(ctx, sealKeyInterval) {
		c.record(o, request{method: "POST", path: "sys/grove/rotate-seal-key", token: c.cfg.Root, body: body}, c.anyNode())
	}
}

// sealSecret writes a secret that stays to the end of the run, and reads it on all nodes.
func (c *client) sealSecret(ctx context.Context) func() {
	it := c.newItem(history.SealedSecret)
	path := fmt.Sprintf("%s/data/sealed/%d", secretMount, it.ID)
	value := map[string]any{"data": map[string]string{"value": fmt.Sprint(it.ID)}}
	if it.administer(history.IssueItem, "POST", path, value).outcome != history.Applied {
		return nil
	}
	read := func() {
		it.try(history.UseItem, request{method: "GET", path: path, token: c.cfg.Root, interpret: func(r *response) {
			r.refuseUnless(r.answer.Secret.Value == it.ID, "the secret has another value")
		}})
	}
	read()
	task.Sleep(ctx, 2*itemPause)
	return read
}
