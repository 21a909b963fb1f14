// Package failure has the end-to-end tests of the promises under failures: killed leaders, damaged
// files, full disks and overload.
package failure
