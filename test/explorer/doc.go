// Package explorer searches for ways in which the holder of a credential can exceed its limits.
//
// A seed yields a script: random steps of holders, who log in, create, wrap, rotate and revoke
// tokens, encrypt, and obtain certificates, mixed with steps of an administrator, who locks,
// disables, deletes, restores and switches sites. The script runs against the real HTTP handler in this
// process, over one state machine and with a clock of its own. Every third step uses a listener with
// stale_reads.
//
// Contract: the model is an upper bound. It follows from the manual and the guarantees, and shares
// no code with the product. The server may refuse what the model allows, but it may never admit
// what the model refuses. Three lower bounds keep a server that refuses everything from passing: a
// correct login yields a token with the rights of its role, the step of a holder stops no token
// outside of its reach, and a run fails if it has never seen an entrance admit and refuse.
//
//	rights.go, model.go   what a credential may do at most; start reading here
//	setup.go              the mounts, accounts, groups and roles with which each script starts
//	step_*.go             the steps, each with its effect on the model
//	entrances.go          the ways to present a credential, and the checks after each step
//	binding.go            the client certificates of the holders, and a thief who lacks their key
//	plugin.go             the login method and the secrets engine that plugins serve
//	script.go             generating, playing and shrinking scripts
//
// The files theft_*.go play a second kind of script, in which an operator contains and ends a stolen
// login. Its model, theft_model.go, is exact: all credentials but the thief's must keep working.
//
// The files team_*.go play a third kind, in which a busy team sends every route beside a quiet one, each in
// its namespace. It needs no model: the quiet team must get the same answers from a node without the other.
package explorer
