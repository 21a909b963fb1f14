// Command chaos sends requests to a cluster while it injects faults, and checks that the answers
// keep the promises of the product.
//
//	go run ./test/chaos -target=process -duration=1m -seed=7
//	go run ./test/chaos -planted                 checks that every planted bug is found
//	go run ./test/chaos -planted -only=A,B       the same for the bugs A and B
//	go run ./test/chaos -regions                 loses nodes, zones and the link to a distant region
//	go run ./test/chaos -sites                   loses a site, and promotes its standby
//	go run ./test/chaos -judge=FILE              checks a recorded history again
//
// The exit code is 0 if every promise was kept, 1 if one was broken, and 2 if the run itself
// failed.
//
// # A run
//
// scripts/chaos starts five containers, runs clients against all of them, injects faults for half
// an hour, and checks the complete history of requests against the guarantees (docs/concepts.md).
// It needs root and Docker; -target=process uses three processes instead. A seed (-seed) repeats
// the schedule of faults. After a violation, the run prints the folder with the history and the
// command that repeats the faults.
//
// -rate sets the load. Below 200 it also slows down the clients with special jobs, so that two runs
// can share a small machine. Each run has its own containers, network and ports. -binary=FILE tests
// another server, such as an earlier release. Build that server with:
//
//	CGO_ENABLED=0 go build -tags chaos ./cmd/grove
//
// The sub-packages describe the parts of a run:
//
//	fault    the faults, and which nodes must serve meanwhile
//	load     the requests of the clients
//	check    what counts as a violation
//	compose  how containers are broken
//	sites    the loss of a site
//
// The section "judged" of the report counts the operations to which each rule applied, those for
// restores and idle phases among them. A run with a zero there has not tested that rule. A default
// run should have none. Short runs have some, and processes lack the faults of the network, such as
// a cluster port that refuses connections in one direction.
//
// # Processor time
//
// P20 compares latencies, so its verdict needs a machine with processor time to spare. The line
// "processors" of the report has the times of the nodes, of the load and of all other processes, and
// the idle share. scripts/chaos sets rates that two cores carry: 50 for five containers, and 35 with
// -regions. The nodes and the load then take about 60 % of both cores on average. Higher rates saturate
// them, as the first minute of runs with five containers shows (-seed=2142591522):
//
//	rate  operations a second  nodes  load  others  idle  saturated samples
//	600   812                  55 %   20 %  13 %    13 %  24 of 38
//	300   823                  59 %   21 %  17 %     3 %  29 of 33
//	100   560                  61 %   21 %  11 %     7 %  13 of 26
//	70    515                  56 %   18 %   8 %    18 %   4 of 26
//
// If a run breaks P20, read that line first. With idle time left, the product is at fault. If most
// samples are saturated, stop the other processes or lower -rate. The lines "usage" of the history
// have each sample. Saturation excuses no other promise, and should cause no election.
//
// # Planted bugs
//
// `scripts/chaos -planted` builds one server with known bugs (test/chaos/planted_bugs.go), each of
// which the checks must find. The bugs enter through `go build -overlay`, so the product's source
// has no hooks. The variable GROVE_PLANTED_BUG activates one of them. A control run without an
// active bug comes first and must keep every promise. Each bug then gets up to three tries of 12,
// 30 and 60 seconds.
//   - -only=stale-after-restart,restore-lifts-locks selects some bugs.
//   - -parallel=2 hunts two bugs at a time. The control and the bugs that break availability (P10)
//     still run alone, because an overloaded machine breaks that promise too.
//   - -out=DIR keeps the histories, the logs, and the server as DIR/grove.
//   - -binary=DIR/grove reuses that server. Build a new one after a change to the product or to a
//     bug.
//
// A new rule of the checker needs a planted bug or a release that breaks it, and unit tests with
// histories that keep and break it. Each edit of a bug tests the condition PLANTED, and must leave
// the behavior unchanged if it is false.
//
// `scripts/chaos -planted -target=compose` must find a slow leader that does not hand over. Release
// 0.6.0 breaks P20 within a minute:
//
//	scripts/chaos -short -binary=FILE -sicknesses=sync-500ms
//
// # Zones and a distant region
//
// `scripts/chaos -regions` starts six containers in three redundancy zones, and a non-voter whose
// links have a round trip of 80 ms. NFQUEUE delays its packets. That node has a second listener
// with stale_reads. All clients, faults, spells and rules of an ordinary run apply, and the
// packages fault, load and check add further ones.
//
// `scripts/chaos -regions -planted` must find a local listener that outlasts its bound, and a read
// that uses a running or an overlapping read index from before its arrival. CI runs neither
// command.
//
// # The loss of a site
//
// `scripts/chaos -sites` plays the loss of a site on two clusters of three containers
// (test/chaos/sites). It kills the primary under load, and restarts the standby without the store.
// It then promotes the standby, which must serve within 30 seconds and lack at most 5 seconds of
// writes. The old primary returns and must serve nothing, and then the sites change back without a
// loss. With -planted, it repeats that for each bug in test/chaos/two_sites.go. -only selects among
// them and the run "control", which has no active bug. CI runs neither.
package main
