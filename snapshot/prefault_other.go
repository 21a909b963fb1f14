//go:build !linux

package snapshot

// prefault does nothing: the first write to each page maps it.
func prefault([][]byte) {}
