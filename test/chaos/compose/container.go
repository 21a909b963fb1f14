package compose

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// pid returns the process ID of a container on the host, or "0" if it does not run. It queries
// Docker only if the last known process has ended, because Docker is slow on a busy machine.
func (n *node) pid(ctx context.Context) (string, error) {
	if e := n.endpoint.Load(); e != nil && isRunning(e.pid) {
		return e.pid, nil
	}
	const format = "{{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}"
	text, err := run(ctx, "docker", "inspect", "-f", format, n.container)
	pid, ip, hasIP := strings.Cut(text, " ")
	if err == nil && hasIP {
		n.endpoint.Store(&endpoint{pid, ip})
	}
	return pid, err
}

// isRunning asks the kernel, because Docker reports the ID of a killed process for a while.
func isRunning(pid string) bool {
	_, err := os.Stat("/proc/" + pid + "/ns/net")
	return err == nil
}

// kill kills the node if it runs.
func (n *node) kill(ctx context.Context) error {
	_, err := run(ctx, "docker", "kill", n.container)
	if err != nil && strings.Contains(err.Error(), "is not running") {
		return nil
	}
	return err
}

// boot starts the container unless it runs. If Docker is already restarting it, boot waits.
func (v *faultTarget) boot(ctx context.Context, n *node) error {
	if _, err := run(ctx, "docker", "start", n.container); err != nil {
		return err
	}
	return v.net.restore(ctx, n)
}

// fill fills the disk of the node. A second call only adds to the filler, so the disk has no room in between.
func (n *node) fill() error {
	f, err := os.OpenFile(n.filler(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	zeros := make([]byte, 1<<20)
	for size := len(zeros); err == nil; {
		if _, err = f.Write(zeros[:size]); errors.Is(err, syscall.ENOSPC) && size > 1 {
			size, err = size/2, nil
		}
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

func (n *node) filler() string { return filepath.Join(n.data(), "filler") }

// free removes the file that fills the disk.
func (n *node) free() error {
	if err := os.Remove(n.filler()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// wipe removes all files on the disk of a stopped node.
func (n *node) wipe() error {
	entries, err := os.ReadDir(n.data())
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(n.data(), e.Name())))
	}
	return err
}

// shift sets the clock offset of the node to d.
func (n *node) shift(d time.Duration) error {
	file := filepath.Join(n.clockDir(), "offset")
	if err := os.WriteFile(file+".new", []byte(d.String()+"\n"), 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}
