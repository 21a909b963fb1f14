// Package cluster replicates a state machine: a Node is one member of a Grove cluster, with Raft,
// peer connections, group commit, linearizable reads and membership.
//
// docs/architecture.md has the path of a write and of a read, and the hazards of hashicorp/raft
// that this package handles. docs/cluster-links.md has the threat model of the peer connections.
//
// # Contract
//
//   - Propose has three outcomes, which are never merged: a Result (applied, or refused by Apply),
//     Unavailable (certainly not applied), and OutcomeUnknown. A proposal is applied at most once,
//     even if leaders, connections or this process fail.
//   - Barrier returns when the local replica has everything that was acknowledged on any node
//     before the call.
//   - Status reports a StateAge: the replica has everything that was acknowledged longer ago.
//   - Every wait has a deadline. The Node owns every goroutine, and Close waits for it.
//   - Peer connections use mutual TLS and gossip is encrypted. No private key is in the log.
//   - Only Raft decides about membership. Gossip and configuration are hints of where to ask.
//   - A member is known by its certificate. Addresses, also those in Raft's configuration, are hints.
//
// A Node is safe for concurrent use.
//
// # Structure
//
// This package assembles a node. Read node.go first: it names the jobs that Node does itself, and
// the embedded type that does each of the others. write.go and read.go have the paths of a request.
// open.go starts a node, and wiring.go creates its components. loops.go lists their background
// work, and rpc_handlers.go the calls that they answer.
//
// The life cycle of a node is in packages below internal. None of them knows Node, and each imports only
// those below it in this list:
//
//	rejoin      a member's return: its restart, changed addresses, a superseded data directory
//	join        the two ways into a cluster: founding one, and joining one
//	raftrunner  starting and stopping Raft
//	leader      becoming the leader, handing over, and the election after the leader's death
//	guard       the table of the guards that decide whether a node may found, vote or serve
//	repair      damaged files, disk encryption, and the recovery of a lost majority
//	discovery   the clusters behind API addresses; concurrent inits; a second cluster
//	enroll      the certificate of a new node, and the secrets that entitle a node to one
//	carotation  replacing the cluster's CA
//	expiry      the log entries that follow deadlines
//	peernet     the links to the other members
//	nodeid      grove.json, which names the node and the cluster of a data directory
//
// They build on the other sub-packages, which are, from the top down:
//
//	keys           rotation of the seal key and the data keys; seals and rekeys; below internal
//	membership     adding, promoting and removing servers; autopilot
//	backup         operators' snapshots: save, restore, schedules
//	archiver       shipping the log to the archive; the standby, its promotion, and the fence
//	archive        the log in a bucket or a folder, and its replay
//	consistency    comparison of the replicas
//	lastuse        the last use of tokens, replicated in batches
//	usagecount     the request counts of tokens, replicated in batches
//	preselect      the scan for a revocation by filter, on all members before it is proposed
//	ceremony       the attempts of root generations and rekeys, in memory; below internal
//	health         faults that show over time, or in comparison with other voters; below internal
//	readindex      the read path: read indexes, and the age of the replica; below internal
//	precheck       the refusal by a full limit, before a command is proposed; below internal
//	propose        the write path: forwarding, group commit, sessions
//	leadership     the current leader, and waiting for one
//	slowleader     detection of a leader that is slower than its followers (below internal)
//	memory         the memory for the temporary states of undos, restores and checks (below internal)
//	clockskew      a node's cluster time, and the detection of wrong clocks
//	clustertime    the rules of cluster time
//	nodeinfo       the report that a node gives about itself
//	gossip         address hints through memberlist
//	rafttransport  Raft's transport, with fixes for the library
//	replica        the state machine as Raft drives it
//	localraft      access to the Raft instance; its timeouts
//	rpc            calls between members
//	peertls, pki   the cluster port, mutual TLS, certificates
//	raftlog        the log and the votes on disk
//	snapshotstore  Raft's snapshots on disk
//	seal           the seal key, its envelope, and the data keys
//	shamir         the shares that operators know as unseal keys
//	datadir        the files and the lock of a data directory; below internal
//	task, disk     helpers for goroutines and files
//
// # Bounds
//
//	resource                                    bound                        beyond it
//	commands waiting in the forwarder           16,384 and 128 MiB           Unavailable
//	one command                                 33 MiB                       Invalid
//	batches of a forwarder in flight            16, of 512 commands, 1 MiB   commands gather
//	groups waiting at the leader                1,024                        the sender repeats
//	log entries in flight                       4, of 1,024 commands, 1 MiB  groups gather
//	calls served for one member                 64                           they wait in the stream
//	dials to one member                         1, for 2 s                   shared by all callers
//	appends to one follower                     8 requests of 64 entries     it catches up later
//	latest entries in memory                    512 and 32 MiB               read from disk
//	connections without a verified certificate  1,024; 64 of one host; 2 s   closed
//	log on disk                                 about 512 MiB                an early snapshot
//
// The cache of the latest entries holds copies. raft.LogCache would keep pointers into Raft's
// futures, and with them the results of 512 entries.
//
// # Stopping
//
// A graceful stop calls Yield, drains requests, calls Leave if so configured, and calls Close. Each
// step has a time limit.
package cluster
