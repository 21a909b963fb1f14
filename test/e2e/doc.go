// Package e2e tests Grove as its operators run it: one process per node, started from the binary
// and a configuration file, and ended with SIGKILL. The tests use only HTTP.
package e2e
