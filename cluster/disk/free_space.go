//go:build linux || darwin || freebsd

package disk

import "syscall"

// FreeSpace returns the bytes that an unprivileged user can still write to the file system of dir.
func FreeSpace(dir string) (int64, error) {
	var st syscall.Statfs_t
	err := syscall.Statfs(dir, &st)
	return int64(st.Bavail) * int64(st.Bsize), err
}
