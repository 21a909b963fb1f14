package cluster_test

import "golang.org/x/sys/unix"

// exchangeNames is atomic, because the archive creates a folder that it finds missing.
func exchangeNames(a, b string) error { return unix.RenamexNp(a, b, unix.RENAME_SWAP) }
