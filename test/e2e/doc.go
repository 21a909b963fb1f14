// Package e2e tests Grove as its operators run it: one process per node, started from the binary
// and a configuration file, and ended with SIGKILL. The tests use only HTTP.
//
// Large subjects have their own packages below this one, because the time-out of go test applies to
// a whole package.
package e2e
