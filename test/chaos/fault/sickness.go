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
	// SlowFailover is the time that docs/leader.md allows for a failover with syncs of 500 ms.
	SlowFailover = 15 * second
	// failoverSyncs is the number of syncs that docs/leader.md allows for a failover with a slower disk. Each
	// restore adds restoreSyncs, up to maxSyncs in all.
	failoverSyncs = 15
	restoreSyncs  = 12
	maxSyncs      = 30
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
	sync     time.Duration // the delay of each sync
}

// sicknesses lists all sicknesses. Its order affects the schedule of a seed.
var sicknesses = []sickness{
	{Sync250ms, SlowFailover, second / 4},
	{Sync500ms, SlowFailover, second / 2},
	{Sync2s, failoverSyncs * 2 * second, 2 * second},
	{Sync8s, maxSyncs * 8 * second, 8 * second}, // beyond the manual's "few seconds", and longer than any fault
	{SyncHangs, 0, 0},
	{Starved, requestLimit, 0},
	{PacketLoss, requestLimit, 0},
	{CutLink, 0, 0},
	{BlockedAudit, SlowFailover, 0},
}

// Sicknesses returns the names of all sicknesses.
func Sicknesses() []string {
	var names []string
	for _, s := range sicknesses {
		names = append(names, s.name)
	}
	return names
}

// sicknessOf returns the zero value for a name that is no sickness.
func sicknessOf(name string) sickness {
	if i := slices.Index(Sicknesses(), name); i >= 0 {
		return sicknesses[i]
	}
	return sickness{}
}

// RestoreTime returns the time that the syncs of a sick node take for a restore.
func RestoreTime(name string) time.Duration { return restoreSyncs * sicknessOf(name).sync }

// FailoverTime returns the time that the syncs of a sick node may take for a failover that meets restores.
func FailoverTime(name string, restores int) time.Duration {
	return time.Duration(min(failoverSyncs+restores*restoreSyncs, maxSyncs)) * sicknessOf(name).sync
}
