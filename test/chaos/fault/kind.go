package fault

import (
	"slices"
	"time"
)

// The kinds of fault.
const (
	// Kill ends nodes with SIGKILL and starts them again.
	Kill = "kill"
	// Pause stops the processes of nodes and resumes them.
	Pause = "pause"
	// Partition disconnects the nodes from the others in both directions.
	Partition = "partition"
	// Deaf drops all traffic to the node; its own messages still reach the others.
	Deaf = "deaf"
	// Mute drops all traffic from the node; it still receives messages.
	Mute = "mute"
	// RefuseIn makes the cluster port of the node refuse connections, and resets those that it has
	// accepted. The node still reaches the ports of the others.
	RefuseIn = "refuse-in"
	// RefuseOut makes the cluster ports of the others refuse the node in the same way. They still
	// reach its port.
	RefuseOut = "refuse-out"
	// Bridge splits the nodes into two halves that are connected through the first node only.
	Bridge = "bridge"
	// Ring leaves each node connected to two neighbors.
	Ring = "ring"
	// Slow delays the traffic from and to the node.
	Slow = "slow"
	// Lossy drops a part of the traffic from and to the node.
	Lossy = "lossy"
	// DiskFull fills the disk of the node. In some steps the node restarts with the full disk.
	DiskFull = "disk-full"
	// Clock shifts the wall clock of the node, and later resets it.
	Clock = "clock"
	// MostClocks shifts the wall clocks of a majority or of all nodes by Step.Shift, and later resets them.
	MostClocks = "most-clocks"
	// RestartStorm repeatedly starts and kills the node.
	RestartStorm = "restart-storm"
	// RollingRestart gracefully restarts all nodes, one after the other.
	RollingRestart = "rolling-restart"
	// Replace removes the node from the cluster, wipes its disk and joins it as a new node.
	Replace = "replace"
	// Blackout kills a majority of the nodes.
	Blackout = "blackout"
	// Transfer makes the leader transfer its leadership, up to three times.
	Transfer = "transfer"
	// Damage kills the node and flips a bit in one of its files or truncates the file. See the
	// package comment for the conditions.
	Damage = "damage"
	// CrashImage pauses the node, copies its data directory, kills it and starts it from the copy,
	// as after the restore of a machine image.
	CrashImage = "crash-image"
	// SlowDisk delays each sync of the node's files.
	SlowDisk = "slow-disk"
	// AllDisksStall lets the syncs of all nodes hang for longer than a write to the log may take. Writes must wait.
	AllDisksStall = "all-disks-stall"
	// AllDisksFull fills the disks of all nodes until writes are refused. Checks of tokens must go on, in some
	// steps after a restart.
	AllDisksFull = "all-disks-full"
	// Move stops the node and starts it with a new IP address.
	Move = "move"
	// Swap stops a majority of the nodes and starts each with the IP address of the next.
	Swap = "swap"
	// Renumber stops all nodes and starts them with new IP addresses, or each with that of the next.
	Renumber = "renumber"
)

// reach is the number of nodes that a fault hits.
type reach uint8

const (
	noNode   reach = 1 // the fault hits the cluster, not a certain node
	one      reach = 2
	minority reach = 3 // one or more nodes, leaving a majority
	majority reach = 4
	everyone reach = 5
	oneZone  reach = 6
	twoZones reach = 7
	region   reach = 8 // the distant node
)

// kind describes a kind of fault.
type kind struct {
	name   string
	weight int // how often the schedule draws the kind, relative to others
	reach  reach
	alone  bool // never overlaps with another fault
	shape  uint8
	holds  [2]time.Duration // minimum and maximum hold time
}

// The effect of a fault on its nodes. It decides which nodes must serve requests meanwhile.
const (
	unaffected   uint8 = 1 // all nodes keep serving
	down         uint8 = 2 // the nodes cannot serve
	degraded     uint8 = 3 // the nodes may fail requests
	disconnected uint8 = 4 // connections are cut, see Cuts
)

const second = time.Second

// catalogue lists all kinds. Its order affects the schedule of a seed.
var catalogue = []kind{
	{Kill, 4, minority, false, down, [2]time.Duration{second, 4 * second}},
	{Pause, 3, one, false, down, [2]time.Duration{second, 5 * second}},
	{Partition, 4, minority, false, disconnected, [2]time.Duration{2 * second, 6 * second}},
	{Deaf, 2, one, false, disconnected, [2]time.Duration{2 * second, 5 * second}},
	{Mute, 2, one, false, disconnected, [2]time.Duration{2 * second, 5 * second}},
	{RefuseIn, 2, one, false, disconnected, [2]time.Duration{2 * second, 5 * second}},
	{RefuseOut, 1, one, false, disconnected, [2]time.Duration{2 * second, 5 * second}},
	{Bridge, 1, everyone, true, disconnected, [2]time.Duration{2 * second, 4 * second}},
	{Ring, 1, everyone, true, disconnected, [2]time.Duration{2 * second, 4 * second}},
	{Slow, 2, one, false, degraded, [2]time.Duration{2 * second, 6 * second}},
	{Lossy, 2, one, false, degraded, [2]time.Duration{2 * second, 6 * second}},
	{DiskFull, 2, one, false, degraded, [2]time.Duration{3 * second, 6 * second}},
	{Clock, 2, one, false, degraded, [2]time.Duration{2 * second, 6 * second}},
	{MostClocks, 4, majority, true, degraded, [2]time.Duration{4 * second, 8 * second}},
	{RestartStorm, 1, one, false, down, [2]time.Duration{second, 2 * second}},
	{RollingRestart, 1, everyone, true, down, [2]time.Duration{second / 2, second}},
	{Replace, 1, one, true, down, [2]time.Duration{second / 2, second}},
	{Blackout, 1, majority, true, down, [2]time.Duration{second, 2 * second}},
	{Transfer, 2, noNode, false, unaffected, [2]time.Duration{second, 2 * second}},
	{Damage, 3, one, true, down, [2]time.Duration{second / 2, second}},
	{CrashImage, 2, one, false, down, [2]time.Duration{second, 2 * second}},
	{SlowDisk, 2, one, false, degraded, [2]time.Duration{2 * second, 6 * second}},
	// The rules of a network fault name IP addresses, so a change of those never overlaps with one.
	{Move, 2, one, true, down, [2]time.Duration{second / 2, 2 * second}},
	{Swap, 1, majority, true, down, [2]time.Duration{second / 2, second}},
	{Renumber, 2, everyone, true, down, [2]time.Duration{second / 2, second}},
	{AllDisksStall, 2, everyone, true, degraded, [2]time.Duration{second / 2, 3 * second}},
	{AllDisksFull, 2, everyone, true, degraded, [2]time.Duration{3 * second, 12 * second}},
}

// Kinds returns the names of the kinds that suit every layout.
func Kinds() []string { return namesOf(catalogue) }

func namesOf(kinds []kind) []string {
	var names []string
	for _, k := range kinds {
		names = append(names, k.name)
	}
	return names
}

// BriefKinds returns the kinds without those that would take a large part of a short run.
func BriefKinds() []string {
	return slices.DeleteFunc(Kinds(), func(k string) bool { return k == AllDisksStall || k == AllDisksFull })
}

func kindOf(name string) kind {
	all := slices.Concat(catalogue, zoneCatalogue)
	i := slices.IndexFunc(all, func(k kind) bool { return k.name == name })
	if i < 0 {
		panic("fault: no kind " + name) // unreachable: New ignores unknown names
	}
	return all[i]
}

// Cut is a direction between two nodes in which no traffic arrives, or no connection is accepted.
type Cut struct{ From, To int }

// Cuts returns the directions that a step cuts in a cluster of n nodes.
func (s *Step) Cuts(n int) []Cut {
	var cuts []Cut
	for a := range n {
		for b := range n {
			if a != b && s.cuts(a, b, n) {
				cuts = append(cuts, Cut{a, b})
			}
		}
	}
	return cuts
}

func (s *Step) cuts(from, to, n int) bool {
	switch s.Kind {
	case Partition, CutZone, CutRegion, LoseRegion:
		return slices.Contains(s.Nodes, from) != slices.Contains(s.Nodes, to)
	case CutLink:
		return slices.Contains(s.Nodes, from) && slices.Contains(s.Nodes, to)
	case Deaf, RefuseIn:
		return s.Nodes[0] == to
	case Mute, RefuseOut:
		return s.Nodes[0] == from
	}
	a, b := slices.Index(s.Nodes, from), slices.Index(s.Nodes, to)
	switch s.Kind {
	case Bridge:
		return a > 0 && b > 0 && (a <= n/2) != (b <= n/2)
	case CutZoneLink:
		return a >= 0 && b >= 0 && (a < len(s.Nodes)/2) != (b < len(s.Nodes)/2)
	case Ring:
		gap := (a - b + n) % n
		return gap != 1 && gap != n-1
	}
	return false
}
