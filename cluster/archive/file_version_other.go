//go:build !linux

package archive

import (
	"fmt"
	"io/fs"
)

func fileVersion(info fs.FileInfo) string { return fmt.Sprint(info.Size(), info.ModTime().UnixNano()) }
