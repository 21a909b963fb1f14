// Package rafttransport wraps the network transport of hashicorp/raft. The wrapper:
//   - sends entries to the followers while the leader writes them (parallel_send.go);
//   - checks incoming requests against rules that the library lacks (receiver.go);
//   - sends fewer messages while the leader is idle (idle.go, quiesce.go);
//   - resumes the replication as soon as a follower returns (reconnect.go);
//   - sends larger appends to a follower that is behind (catch_up.go), and fewer to a slow one
//     (slow_follower.go);
//   - spaces the many appends that are on their way to a distant follower (distant_follower.go);
//   - records which committed entries the other members have stored (acknowledgements.go);
//   - decides when a leader or a follower counts as lost, so that load ends no term (patience.go);
//   - keeps up the pace of heartbeats on slow links and disks (slow_heartbeats.go);
//   - withholds pre-votes that would depose a slow leader or split the vote (pre_votes.go);
//   - adapts elections to slow disks and links (election.go);
//   - repeats a request that has met a closed connection (stale_connections.go);
//   - lets a request take any time while it makes progress (silence.go);
//   - gives up a snapshot whose leader has vanished (snapshot_stream.go);
//   - sends requests and gives votes to a member by its ID, not by its address;
//   - disables the unsafe heartbeat fast path;
//   - holds back vote requests while the node must not lead.
//
// # Decisions
//
// The leader sends entries during its own disk write, and counts itself only after that write. This
// saves a third of the time of a single create, without a fork of Raft.
//
// Appends to a distant follower are spaced by the time that its disk needs. The follower's answers
// come a round trip too late to limit the number of appends.
//
// After five idle seconds, heartbeats slow to one a second, because wake-ups dominate the processor
// time of an idle node. A failover of an idle cluster can take a second more. Longer timeouts would
// slow every failover.
//
// Election timeouts grow with late votes, and not with failed elections, so a node that returns
// from a partition campaigns at the usual pace.
package rafttransport
