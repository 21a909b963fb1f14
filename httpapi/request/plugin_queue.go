package request

import (
	"context"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
)

// PluginLane selects one of the queues that a node has for each mount of a plugin.
type PluginLane struct{ places, waiting int }

// The lanes. The strangers of seven nodes still leave some of a process's calls to the others.
var (
	StrangerLane = PluginLane{places: 32, waiting: 1024}
	HolderLane   = PluginLane{places: 128, waiting: 1024}
	// SlotLane is for calls that keep their slot of the node, such as renewals. They get at most half of the slots.
	SlotLane = PluginLane{places: 128, waiting: 384}
)

const maxPluginWait = 10 * time.Second

// PluginQueues lets the calls of clients reach a plugin in turns by address, as the slots of a node do. A flood from one
// address thus delays the others by one turn, and a slow plugin delays only its own mount. The zero value is ready.
type PluginQueues struct {
	slots limit.SlotsByKey[pluginQueueID]
}

type pluginQueueID struct {
	mount string // UUID
	lane  PluginLane
}

// Await waits for the turn of a client at the mount with that UUID.
func (qs *PluginQueues) Await(ctx context.Context, mount string, lane PluginLane, address string) (leave func(), err error) {
	return qs.slots.Acquire(ctx, pluginQueueID{mount, lane}, address, limit.NewConcurrency(lane.places, lane.waiting, maxPluginWait))
}
