// Package sim checks the state machine against a naive model.
//
// A seed determines a sequence of log entries. Each entry is applied to a machine and to the model,
// which uses only maps, pointers and walks to the root. After each entry:
//
//   - The results and the state of every token agree, and so do the matches of a filter.
//   - Machine.Check passes.
//   - A replica that restores the previous index derives the same indexes, counts and covers; see package
//     derived. After the entry, it has the same snapshot rows.
//
// At the end, a replay of the whole log must produce these rows too, and a restore to a random moment
// must keep all later revocations and uses. An undo must then change no living token. A failure reports
// the seed, the step and a command that reproduces it.
//
// Two further simulations have small models of their own. One restores backups in other clusters, and compares
// when the inherited leases end and when their revocations are due. The other disables mounts with keys, and
// undoes, erases or outlasts their retention.
//
// RunClocks checks cluster time in the same way. Its voters restart, lose power, and have clocks that step
// ahead and back, and its model counts down the remaining life of each token.
package sim
