package load

import (
	"context"
	"time"

	"github.com/tokengrove/grove/cluster/task"
)

// sealKeyInterval is the pause between two rotations of the seal key.
const sealKeyInterval = 5 * time.Second

// rotateSealKeys rotates the seal key until ctx ends, so that faults and restores meet rotations. A
// rotation is refused while a node is down, and no client may notice one, so the history omits them.
func (c *client) rotateSealKeys(ctx context.Context) {
	for task.Sleep(ctx, sealKeyInterval); ctx.Err() == nil; task.Sleep(ctx, sealKeyInterval) {
		c.gate.RLock()
		c.transport.send(ctx, c.anyNode(), request{method: "POST", path: "sys/grove/rotate-seal-key", token: c.cfg.Root})
		c.gate.RUnlock()
	}
}
