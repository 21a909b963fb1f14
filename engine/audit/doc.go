// Package audit writes requests, responses and token deaths to audit devices: files, syslog
// and sockets. It knows neither Raft nor routes.
//
// # Invariants
//
//   - A record is written when the call returns nil: at least one device has handed it to the
//     operating system.
//   - A call returns within the longest write deadline of the devices. A stuck device fails at once
//     until it writes a test record in time, and holds at most queueLines records.
//   - Tokens, accessors and all strings in requests and responses appear as HMAC-SHA256 under the
//     device's salt, unless the device has log_raw. So does any text in the form of a token or a key,
//     wherever it stands.
//
// # Devices
//
// Each device has one goroutine, the only one that touches its file or connection. A write to a
// file cannot have a deadline, but waiting for the goroutine can. Lines that arrive during a write
// go out together in the next one; a datagram and a syslog message hold one record each. The
// package log/syslog is not used because it has no write deadline.
//
// A request waits for all devices, not for the first: a slow device then delays its clients instead
// of losing records. A full disk or a killed process can leave a partial line. The next record is
// then written again on its own line. The check follows the write, because an earlier check could
// mistake another process's ongoing write for a partial line. A lock on the file would let its
// holder stop all requests.
//
// A record too large for a datagram loses metadata and policies. Otherwise one token with long
// metadata would hold up the records of all later deaths.
//
// # Deaths
//
// While there are devices, dead tokens stay in the replicated state until a node has recorded their
// deaths and reports that. So no other memory is needed: after a crash the next node finds exactly
// the missing records, and a replay writes none. Each record is written at least once, and twice if
// its writer dies between the record and the report, or if two nodes write at the same time.
//
// The leader writes the records. Another node takes over when there was no progress for 5 to 10 s,
// as with a full disk on the leader. Leases of dead tokens end in the order of the recorded deaths,
// because webhooks for one resource must arrive in order. If the records make no progress for a
// second, leases end without them.
//
// Rejected: records as events of Apply, which are lost with the node that holds them; records by
// all nodes, which is three times the work; and records by the node that took the request, which
// may die, and does not exist for an expiry.
package audit
