//go:build !linux

package peertls

// isRetransmitting is false where the kernel does not tell.
func isRetransmitting(int) bool { return false }
