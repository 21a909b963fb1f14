package cluster

import "github.com/tokengrove/grove/fsm/usage"

// CountUsage counts requests of a token, to be replicated with this node's next batch.
func (n *Node) CountUsage(r usage.Report) { n.usage.Add(r) }

// LostUsage returns the number of this node's requests that may be missing in the usage of tokens.
func (n *Node) LostUsage() uint64 { return n.usage.Lost() }
