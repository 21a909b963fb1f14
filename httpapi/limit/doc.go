// Package limit bounds the load that clients put on a node, and shares the node among them.
//
// The Scheduler shares the processors, and refuses nobody. The other types are upper bounds: Concurrency on the
// requests in progress, BodyMemory, Places and SharedSlots on memory, and Rate, TeamRates and Windows on requests
// per second. No client can exhaust one of them for the others. Clients are networks before the caller is known,
// and the holders of tokens afterwards (see Share).
//
// # Turns
//
// A team's configuration decides what its requests cost, so each of them takes a turn of the
// Scheduler before its token is decoded. Such a brief turn ends at the next wait that package phase
// marks, or after a quarter of a second if the request is blocked elsewhere. Engines ask the same
// Scheduler for their costly work. A request never holds a slot while it waits for a turn. Drivers
// compute outside of all turns, so the guard of engine/remote limits their connections, bytes and
// memory (remote/team_traffic.go). docs/configuration.md describes the shares and turns for
// operators.
//
// # Decisions
//
// The bounds on memory are not part of the Scheduler. A request takes its slot before its caller is
// known, and a slow client decides how long a list or a stream keeps its place. Neither could be
// taken back when another caller arrives.
//
// Each node counts the rates of teams by itself (team_rates.go). For rate limit quotas, the nodes
// count locally and broadcast their counts outside of the log (quota_window_sharing.go). With fixed
// shares, a client of one node would get a third of its quota, and asking the leader would cost a
// round trip.
package limit
