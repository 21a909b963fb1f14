// Package arch enforces the rules of the repository as tests: the direction of imports, the
// determinism of the state machine, comments on packages and exported names, and references in the
// manual.
//
// Every rule is also tested on examples that break it, so a rule that detects nothing fails. An
// exception is a list entry with a reason. An entry that is no longer needed fails too.
package arch
