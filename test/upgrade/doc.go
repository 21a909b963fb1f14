// Package upgrade tests a rolling upgrade from the previous release, and its rollback, on three
// processes under load. Further tests start at earlier releases, for a rise of the cluster version
// and for data that only those releases store. scripts/upgrade builds the releases and runs the tests.
//
// Clients reach the nodes through a load balancer that drains a node before it stops. They send
// each request once, and every unexpected answer fails the test. After each stage, the replicas
// must be equal, and every node must show the effect of the acknowledged writes.
package upgrade
