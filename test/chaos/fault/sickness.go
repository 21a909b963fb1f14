package fault

import (
	"slices"
	"time"
)

// The sicknesses. A sickness is a kind of fault that lasts for a whole spell, while other faults happen.
const (
	// These delay each sync of the node's files.
	Sync250ms = "sync-250ms"
	Sync500ms = "sync-500ms"
	Sync2s    = "sync-2s"
	Sync8s    = "sync-8s"
	SyncHangs = "sync-hangs"
	// Starved lets the node run for a tenth of the time.
	Starved = "starved"
	// PacketLoss drops a fifth of the packets between the node and the others, in each direction.
	PacketLoss = "packet-loss"
	// CutLink disconnects two nodes from each other. One of them leads when the spell begins.
	CutLink = "cut-link"
	// BlockedAudit blocks the writes to the node's only audit device.
	BlockedAudit = "blocked-audit"
)

const (
	// SlowFailover is the time that docs/cluster.md allows for a failover with syncs of 500 ms.
	SlowFailover = 15 * second
	// requestLimit is the time after which a server gives up on a request. It applies where the manual
	// promises service without a figure.
	requestLimit = 30 * second
)

// sickness describes a sickness.
type sickness struct {
	name string
	// patience is the time within which a majority that needs the sick node must serve. It is 0 if such a
	// majority cannot talk or cannot write.
	patience time.Duration
}

// sicknesses lists all sicknesses. Its order affects the schedule of a seed.
var sicknesses = []sickness{
	{Sync250ms, SlowFailover},
	{Sync500ms, SlowFailover},
	{Sync2s, 4 * SlowFailover},  // as many syncs as with 500 ms
	{Sync8s, 16 * SlowFailover}, // beyond the manual's "few seconds", and longer than any fault
	{SyncHangs, 0},
	{Starved, requestLimit},
	{PacketLoss, requestLimit},
	{CutLink, 0},
	{BlockedAudit, SlowFailover},
}

// Sicknesses returns the names of all sicknesses.
func Sicknesses() []string {
	var names []string
	for _, s := range sicknesses {
		names = append(names, s.name)
	}
	return names
}

// patienceOf returns the patience of a sickness, and 0 for any other name.
func patienceOf(name string) time.Duration {
	if i := slices.Index(Sicknesses(), name); i >= 0 {
		return sicknesses[i].patience
	}
	return 0
}
