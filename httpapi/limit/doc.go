// Package limit bounds the load that clients put on a node, and shares the node among them.
//
// The Scheduler shares the processors, and refuses nobody. The other types are upper bounds: Concurrency on the
// requests in progress, BodyMemory, Places and SharedSlots on memory, and Rate, TeamRates and Windows on requests
// per second. No client can exhaust one of them for the others. Clients are networks before the caller is known,
// and the holders of tokens afterwards (see Share).
package limit
