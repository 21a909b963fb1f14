// Package twin checks that an undo changes only what the mistake changed (P21).
//
// A seed determines one history, which runs on two state machines. Only one of them gets a mistake, and
// later its undo. The history goes on meanwhile, also between the plan and each step, and includes dry runs,
// interrupted undos and a second undo at the same time. A request that the mistake makes fail does not reach
// the twin either, because its client knows of the failure.
//
// After each step no token works or may do more than its twin. After the undo the machines are equal, once the
// operator has followed its report. An entity that the undo lets work must have the groups of its twin without that.
package twin
