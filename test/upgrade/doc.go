// Package upgrade tests a rolling upgrade from the previous release, and its rollback, on three
// processes under load. scripts/upgrade builds the releases from the history of the repository, and
// runs the tests.
//
// Clients reach the nodes through a load balancer that drains a node before it stops. They send
// each request once, and every unexpected answer fails the test. After each stage, the replicas
// must be equal, and every node must show the effect of the acknowledged writes.
//
// # The rolling upgrade
//
// The test starts three nodes of the previous release. It upgrades two nodes, lets each release
// lead, rolls the two back, and then upgrades all three. The cluster version must rise only with
// the last node. If both releases have the same one, the test then rolls one node back and upgrades
// it again. At the end, the upgraded cluster restores a backup of the previous release.
//
// Further tests start at earlier releases, for a rise of the cluster version and for data that only
// those releases store. They upgrade from 0.5.0, whose JWTs name no cluster, and from 0.2.0, which
// has no entities, templates or seals.
//
// # Guides and sample files
//
// scripts/upgrade takes the manual and the sample files from the commit of the previous release,
// and tries them with the new binary. `scripts/upgrade -guides COMMIT` does only that, for any
// release from 0.7.0 on.
//   - Guides run through the same end-to-end tests as today's. With GROVE_TEST_SAMPLE, which an
//     ordinary .ci/run sets, only a third of the guides in TestGuides run, first those whose
//     commands have changed. Pages without such a test, such as those for Compose and the packages,
//     are left out, and so are Envoy and Traefik. The test of a new guide needs "Guide" in its name.
//   - Sample files are the .hcl files, the HCL on the pages, and the configuration that the chart
//     writes. Every run tries all of them. TestSampleFilesOfRelease completes each fragment, and
//     wants it accepted without an error or a warning. It starts a node or an agent with each file
//     that has a listener and needs no other system. A file for a cloud provider is skipped unless
//     -tags=cloud follows the commit.
//
// If one of them fails, mend the program. Only a correction of access or of a result, or a conflict
// between two releases, justifies a difference. List it with that reason in
// test/e2e/internal/e2etest/differences.go. The tests then want the listed message from the old
// text, so an entry that no longer applies fails too.
//
// # The binaries of earlier releases
//
// scripts/upgrade keeps the binaries of the releases in ${XDG_CACHE_HOME:-~/.cache}/grove/releases,
// by commit and Go version. scripts/released-names keeps its generated file there too. You can
// delete the folder between runs.
//
// The variable "previous" in scripts/upgrade names the commit of the previous release. In a
// checkout without that commit, the script warns and does nothing, and CI fails.
package upgrade
