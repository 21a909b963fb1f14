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
//   - Status reports a StateAge: the replica has everything that was acknowledged before that.
//   - Every wait has a deadline. The Node owns every goroutine, and Close waits for it.
//   - Peer connections use mutual TLS and gossip is encrypted. No private key is in the log.
//   - Only Raft decides about membership. Gossip and configuration are hints of where to ask.
//   - A member is known by its certificate. Addresses, also those in Raft's configuration, are hints.
//
// A Node is safe for concurrent use.
//
// # Structure
//
// This package has the life cycle of a node, joining and leadership. Read node.go first, and then
// wiring.go, which creates the components and lists their background loops.
//
//	life cycle
//	  create a cluster       init.go, init_claim.go
//	  start and stop         config.go, data_dir.go, node_identity.go, raft_runner.go
//	  repair the files       startup_repair.go, set_aside.go, disk_encryption.go
//	  lost majority          cluster_recovery.go, peers_file.go
//	  data of another node   duplicate_guard.go, superseded.go, replaced_list.go, logged_directories.go
//	  another cluster        foreign_cluster.go, membership_query.go, cluster_id.go, conflict.go
//	joining
//	  find a cluster         join.go, join_discovery.go, join_retry.go, candidates.go
//	  prove a secret         join_admission.go, join_admission_client.go, join_seal_challenge.go
//	  certificates           certificate_enrollment.go, ca_rotation.go
//	  move and leave         address_change.go, member_search.go, membership_changes.go
//	leadership
//	  vote and campaign      vote_guard.go, log_comparison.go, leader_death.go
//	  lead and hand over     leader_loop.go, leadership_transfer.go
//
// Most other files report on the node (status.go, node_health.go), or pass methods of Node on to a
// sub-package (seals_and_keys.go, backup_and_restore.go, archive_and_standby.go). The sub-packages are,
// from the top down:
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
//	health         faults that show only over time, or beside the other voters; below internal
//	readindex      the read path: read indexes, and the age of the replica; below internal
//	propose        the write path: forwarding, group commit, sessions
//	leadership     the current leader, and waiting for one
//	slowleader     detection of a leader that is slower than its followers (below internal)
//	memory         the account for the states of undos, restores and checks (below internal)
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
// The cache of latest entries holds copies. raft.LogCache keeps pointers into futures, and with
// them the results of 512 entries.
//
// # Stopping
//
// A graceful stop calls Yield, drains requests, calls Leave if so configured, and calls Close. Each
// step has a time limit.
package cluster
