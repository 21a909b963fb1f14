// Package fault decides which faults happen, when they happen, and which nodes must serve requests
// meanwhile.
//
// A Schedule depends on its seed only, so equal seeds give equal schedules. Run executes a schedule
// on a Cluster. For each fault it injects the fault, holds it, heals it, waits for the nodes to
// recover, and records the fault in the log of the run. Each of these steps has a time limit. At
// most two faults overlap. Together they leave a majority intact, except for the kinds that stop a
// majority on purpose.
//
// In a sick spell, one more node is slow or broken for minutes. The other faults spare that node, so
// they can leave a majority that needs it, or none.
//
// In a layout with zones, the voters change. Run asks for them just before and just after it injects a fault,
// and a group of nodes must serve if it has a majority both times. Two nodes can be two of three voters there.
//
// No replicated system survives damage to all copies of a write. Therefore files are damaged on one
// node at a time, after all nodes have caught up. No other fault begins until that node is a voter
// again, so each acknowledged write stays intact on a majority.
package fault
