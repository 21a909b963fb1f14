// Package failure has the end-to-end tests of the promises under failures: killed leaders, damaged
// files, full disks and overload. Together with those of package e2e, they would exceed the default
// time-out of go test on two cores.
package failure
