package plugin

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const ownDescriptors = "/proc/self/fd/"

// sealedCopy returns a copy of f in memory that nobody can change. It fails where a policy forbids running
// such files, or /proc is not mounted.
func sealedCopy(name string, f *os.File) (*os.File, error) {
	const flags = unix.MFD_CLOEXEC | unix.MFD_ALLOW_SEALING
	fd, err := unix.MemfdCreate(name, flags|unix.MFD_EXEC)
	if errors.Is(err, unix.EINVAL) { // before Linux 6.3
		fd, err = unix.MemfdCreate(name, flags)
	}
	if err != nil {
		return nil, err
	}
	writable := os.NewFile(uintptr(fd), name)
	defer writable.Close()
	if _, err := io.Copy(writable, f); err != nil {
		return nil, err
	}
	const seals = unix.F_SEAL_WRITE | unix.F_SEAL_GROW | unix.F_SEAL_SHRINK | unix.F_SEAL_SEAL
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, seals); err != nil {
		return nil, err
	}
	path := ownDescriptors + strconv.Itoa(fd)
	if err := unix.Access(path, unix.X_OK); err != nil {
		return nil, err
	}
	return os.Open(path)
}

// prepareCommand makes cmd run the open file of an image, and die with the thread that starts it.
// The kernel names a process after the last part of its path, so that is a link with the command's name.
func prepareCommand(cmd *exec.Cmd, im *image, privateDir string) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if _, err := os.Stat(ownDescriptors); err != nil {
		cmd.Path = im.file.Name()
		return nil
	}
	cmd.ExtraFiles = []*os.File{im.file} // descriptor 3
	cmd.Path = filepath.Join(privateDir, filepath.Base(cmd.Args[0]))
	return os.Symlink(ownDescriptors+"3", cmd.Path)
}

// changeTime returns the time of the last change of a file, which its owner cannot set.
func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}
