//go:build !linux

package plugin

import (
	"io/fs"
	"os/exec"
	"syscall"
	"time"
)

// prepareCommand makes cmd run a program by its path.
func prepareCommand(cmd *exec.Cmd, p *program, _ string) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Path = p.path
	return nil
}

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }
