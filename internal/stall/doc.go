// Package stall keeps clients that stop sending or reading from excluding others. It has one rule: a
// connection or request that waits for its client can be dropped when another one needs what it holds,
// first that of the owner with the most. Nothing is dropped while there is room.
//
// A Conn and its Requests record when they wait for the client. Each scarce resource has a Pool, which
// records the holders and applies the rule. A request that the server works on is never dropped, and neither
// is its connection. A request that was dropped before the end of its body never gets that end.
package stall
