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
//
// # Addresses
//
// In containers, the faults "move", "swap" and "renumber" change the IP addresses of one node, of a
// majority and of all nodes. The nodes then advertise those addresses or their names, and find each
// other through retry_join.
//
// # Clocks
//
// The fault "clock" shifts one clock by up to a minute. "most-clocks" shifts those of a majority or
// of all nodes by one to 15 minutes, ahead or back, and then corrects them. Meanwhile each node is
// asked every second for tokens of 12 seconds that nobody renews. Every token must end within 4 s
// of its deadline, and must stay ended. Only a majority that is ahead may end it earlier, by at
// most the size of that shift. Larger shifts would end the credentials of the load, and are left to
// test/e2e/operator. Releases up to 0.7.0 need -skew=61s, and a list of -faults without
// "most-clocks".
//
// # Idle phases
//
// Clients and faults stop until the leader has quiesced. The next fault hits the idle cluster, or
// the first requests after the phase. -idle-every sets how often that happens.
//
// # Faults of all disks
//
// "all-disks-stall" lets every sync hang for about 15 seconds, and fails if a node gives up on a
// write because of that. "all-disks-full" fills every disk until writes are refused, and may
// restart a node. It fails unless every node then checks tokens, and takes writes once there is
// room. Until a quorum has room, P10 forbids errors of lookups, of reads of secrets and of
// unlimited tokens. A node may call itself healthy meanwhile only if it serves reads.
// -faults=brief, which -short uses, omits both faults.
//
// # Sick spells
//
// In containers, a leader or a follower is sick for about two minutes at a time (-spell). Its syncs
// take 250 ms, 500 ms, 2 s or 8 s, or never end. Or it runs for a tenth of the time, loses a fifth
// of its packets, lacks one link, or cannot write its audit file. -sicknesses selects among these,
// and -spell=0 turns them off.
//
// At first the sickness is the only fault. Then the largest minority of the nodes is killed, with
// the leader unless that is the sick node, so that the majority needs the sick one. Ordinary faults
// on the other nodes follow. Those that need a whole cluster, such as the replacement of a node,
// happen between the spells.
//
// # Zones and a distant region
//
// With -regions, these faults are added:
//   - "kill-zone", "cut-zone": both nodes of a zone are killed, or lose their links to all others.
//   - "cut-zone-link": two zones lose their link. The third zone and the distant node must serve.
//   - "cut-region", "lose-region": the distant node loses its links for up to 6 s, or for 15 to
//     25 s.
//   - "lose-voters": the leader is killed, and 18 s later the next leader too. The cluster serves
//     only if a spare has taken over.
//
// The autopilot gets a last_contact_threshold of 3 s, so votes move during ordinary faults.
package fault
