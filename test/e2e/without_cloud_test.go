//go:build !(cloud && linux)

package e2e

// buildTags gives the binary the build tags of these tests.
const buildTags = ""
