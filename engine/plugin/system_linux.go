package plugin

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const ownDescriptors = "/proc/self/fd/"

// prepareCommand makes cmd run a program, and die with the thread that starts it. A binary runs from its open file,
// so that no other file can take its name after the check. The kernel names a process after the last part of its
// path, so that is a link with the command's name. A script runs by its path, because it knows its folder only by that.
func prepareCommand(cmd *exec.Cmd, p *program, privateDir string) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if _, err := os.Stat(ownDescriptors); err != nil || p.isScript {
		cmd.Path = p.path
		return nil
	}
	cmd.ExtraFiles = []*os.File{p.file} // descriptor 3
	cmd.Path = filepath.Join(privateDir, filepath.Base(p.path))
	return os.Symlink(ownDescriptors+"3", cmd.Path)
}

// changeTime returns the time of the last change of a file, which its owner cannot set.
func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}
