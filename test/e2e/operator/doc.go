// Package operator explores an operator's steps on a cluster of real processes.
//
// A seed founds a cluster and plays a sequence of steps, which move, clone, remove, replace and add
// nodes, also while others are down, or replace all machines. Other steps give the machines a wrong clock,
// owner, volume or key, or change the backups, and correct that. One step freezes a node under writing clients.
// Another returns the nodes one by one after an outage, with clocks that differ by seconds.
//
// The explorer sees only what an operator sees: processes, files and the API. It therefore runs any server
// binary, but shifts clocks only in one with the build tag chaos. scripts/explore-operator starts it.
//
//	steps_test.go      the table of all steps; the files *_steps_test.go play them
//	model_test.go      what the operator knows about the machines, and what follows from it
//	checks_test.go     what must be true after each step
//	time_test.go       what must be true of deadlines and of the times in answers
//	ledger_test.go     the acknowledged writes, and the client that makes them during the steps
//	backups_test.go    the schedule of a seed, and what must be true of its backups
//	findings_test.go   what diagnose and the status of the seals report
//	keys_test.go       the seal or cluster key of a machine, and its unsealing
//	machine_test.go    one process with its configuration
//	host_test.go       the server binary, and the user that runs it
//	files_test.go      the contents of a data directory
//	address_test.go    the loopback addresses of a seed
package operator
