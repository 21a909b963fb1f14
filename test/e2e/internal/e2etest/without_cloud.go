//go:build !cloud

package e2etest

// buildTags gives the binary the build tags of the tests.
const buildTags = ""
