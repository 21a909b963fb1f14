//go:build !unix

package server

// raiseFileLimit returns 0 (unknown) on systems without RLIMIT_NOFILE.
func raiseFileLimit() int { return 0 }
