// Package history records a chaos run: all operations of all clients, all faults and idle phases,
// and the final audit, in one file.
//
// Contract: all times are measured from the start of the run on the monotonic clock of the test
// process. Tokens are identified by numbers that only the run knows. A history never contains a
// token ID, which is a secret. Number 0 is the root token of the cluster, which the run never
// revokes.
package history
