//go:build unix

package audit

import (
	"os"
	"syscall"
)

// isDeleted reports whether an open regular file has lost its last name.
func isDeleted(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode().IsRegular() && st.Sys().(*syscall.Stat_t).Nlink == 0
}
