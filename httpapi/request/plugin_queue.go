package request

import (
	"context"
	"time"

	"github.com/tokengrove/grove/httpapi/limit"
)

// PluginLane selects one of the queues that a node has for each mount of a plugin.
type PluginLane struct{ places, waiting int }

// The lanes. StrangerLane is for requests without a token, and HolderLane for those with one.
// StrangerLane is small, so that the strangers of seven nodes together still leave some of a plugin
// process's calls to other clients.
var (
	StrangerLane = PluginLane{places: 32, waiting: 1024}
	HolderLane   = PluginLane{places: 128, waiting: 1024}
	// SlotLane is for calls that keep their request slot while they wait, such as renewals. Its
	// running and waiting calls together take at most half of a node's default number of slots.
	SlotLane = PluginLane{places: 128, waiting: 384}
)

const maxPluginWait = 10 * time.Second

// PluginQueues queues the calls to each plugin mount. The addresses of the clients take turns, as
// they do for the request slots of a node. A flood from one address thus delays the others by one
// turn, and a slow plugin delays only its own mount. The zero value is ready.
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
