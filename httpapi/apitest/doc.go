// Package apitest serves the HTTP API over a cluster in memory, for the tests of httpapi and its
// sub-packages. It has no Raft and no sockets. A test controls the clock, the lag of the replica and
// the errors of proposals and barriers.
//
//	s := apitest.NewServer(t)
//	s.RaiseClusterVersion()
//	id := s.TokenWithPolicy(`path "cubbyhole/*" { capabilities = ["read"] }`)
//	s.Put(id, "cubbyhole/a", apitest.Obj{"k": "v"}).Refused(403, "permission denied")
//
// The package imports httpapi, so the tests that use it are in packages named NAME_test. Tests of
// request and idempotency that need a server are in httpapi: beside the internal tests of these
// packages, they would make Go compile all of httpapi once more.
package apitest
