//go:build !unix

package fileowner

import "io/fs"

const noFollow = 0

// Of returns -1 twice, because Windows has no numeric owners.
func Of(fs.FileInfo) (uid, gid int) { return -1, -1 }
