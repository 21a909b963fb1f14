// Package fsmtest holds the helpers that the tests of several packages below fsm share. A Fixture is a
// machine with all features, and checks their invariants after each command. A helper that the tests of
// only one package need stands beside them.
//
// This package imports the features, so its users are external tests, such as package leases_test. They
// reach unexported names through the file export_test.go of their package.
package fsmtest
