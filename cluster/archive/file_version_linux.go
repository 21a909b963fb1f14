package archive

import (
	"fmt"
	"io/fs"
	"syscall"
)

// fileVersion uses the time of the last change, which no program can set back.
func fileVersion(info fs.FileInfo) string {
	return fmt.Sprint(info.Size(), info.Sys().(*syscall.Stat_t).Ctim.Nano())
}
