package server

import (
	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine/event"
)

// Parts of a node's memory, as divisors. Each only lowers a default, and only on a small node.
const (
	// logShare bounds the log. Raft may read all entries behind the last snapshot into memory at
	// once, after a restart and on a follower that catches up.
	logShare    = 4
	minLogBytes = 32 << 20
	maxLogBytes = 512 << 20

	eventShare = 32

	// connectionBytes is the memory of a connection with the largest headers and a small body.
	connectionBytes = 256 << 10
	minConnections  = 1024
)

// fitMemory tells the node its memory, from which the cluster derives its memory budget, and scales
// the defaults of the node's buffers down to it. Configured limits stay. memory is 0 if unknown.
func (c *nodeConfig) fitMemory(memory int64) {
	if memory == 0 {
		return
	}
	c.cluster.Memory, c.api.Limits.Memory = memory, memory
	c.cluster.Tune.MaxLogBytes = min(max(memory/logShare, minLogBytes), maxLogBytes)
	c.eventBytes = int(min(memory/eventShare, event.DefaultBytes))

	total := int(min(max(memory/connectionBytes, minConnections), defaultMaxConnections))
	for i := range c.listeners {
		if l := &c.listeners[i].connections; l.Total == 0 && l.PerClient == 0 {
			*l = connectionLimits{Total: total, PerClient: total / 2}
		}
	}
}

// limitMemory sets the Go memory limit to 90 % of the container's limit, unless GOMEMLIMIT is set.
func limitMemory(log hclog.Logger) {
	if _, err := memlimit.Set(); err != nil {
		log.Debug("cannot detect the container's memory limit", "error", err)
	}
}
