// Package api contains black-box tests of the HTTP API. They can run against any URL.
//
//	go test ./test/api                                            starts a cluster of three
//	go test ./test/api -addr=http://127.0.0.1:8200 -token=root    uses a running server
//
// With several addresses (-addr=a,b,c) requests go to the nodes in turn, so a test writes on one
// node and checks the result on another.
package api
