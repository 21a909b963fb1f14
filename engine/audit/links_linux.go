package audit

import (
	"os"

	"golang.org/x/sys/unix"
)

// surelyLinked asks only for the number of a file's names. After a query of its times, as by fstat, Linux
// journals a precise time with the next write.
func surelyLinked(f *os.File) bool {
	var st unix.Statx_t
	if raw, err := f.SyscallConn(); err == nil { // every failure leaves st empty
		_ = raw.Control(func(fd uintptr) { _ = unix.Statx(int(fd), "", unix.AT_EMPTY_PATH, unix.STATX_NLINK, &st) })
	}
	return st.Mask&unix.STATX_NLINK != 0 && st.Nlink > 0
}
