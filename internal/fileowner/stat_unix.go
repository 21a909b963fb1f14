//go:build unix

package fileowner

import (
	"io/fs"
	"syscall"
)

const noFollow = syscall.O_NOFOLLOW

// Of returns the user and the group of a file.
func Of(info fs.FileInfo) (uid, gid int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}
