//go:build !linux

package plugin

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
	"time"
)

func sealedCopy(string, *os.File) (*os.File, error) { return nil, errors.ErrUnsupported }

// prepareCommand makes cmd run the file of an image by its path.
func prepareCommand(cmd *exec.Cmd, im *image, _ string) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Path = im.file.Name()
	return nil
}

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }
