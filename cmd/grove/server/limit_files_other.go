//go:build !unix

package server

// raiseFileLimit is for systems with a limit of open files.
func raiseFileLimit() int { return 0 }
