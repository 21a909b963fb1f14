package compose

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/damage"
)

// damage waits until all nodes have caught up, kills the node and damages one of its files.
func (v *faultTarget) damage(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	if err := v.Await(ctx, (*Cluster)(v).numbers()); err != nil {
		return err
	}
	if err := n.kill(ctx); err != nil {
		return err
	}
	what, err := damage.Any(n.data(), s.Level)
	v.cfg.Logf("%s: %s", n.name, what)
	return err
}

// repair starts a node with damaged files. If the server stops because of the damage, its directory
// is emptied and it joins as a new node.
func (v *faultTarget) repair(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	if err := v.boot(ctx, n); err != nil {
		return err
	}
	restarts := func() string { // Docker restarts the container when the server stops
		count, _ := run(ctx, "docker", "inspect", "-f", "{{.RestartCount}}", n.container)
		return count
	}
	first, ended := restarts(), false
	err := await(ctx, n.name+" serves, or ends", func() error {
		if ended = restarts() != first; ended {
			return nil
		}
		return v.nodes[n.index].call(ctx, http.MethodGet, "auth/token/lookup-self", v.token, nil, nil)
	})
	if err == nil && ended {
		err = errors.Join(n.kill(ctx), n.wipe(), v.boot(ctx, n))
	}
	if err == nil { // before the server has stopped, the configuration still lists it as a voter
		err = v.Await(ctx, s.Nodes)
	}
	return errors.Join(err, v.awaitVoters(ctx))
}

// crashImage replaces the data directory of a node with a copy of it. The copy is made while the
// node is paused, so the node acknowledges nothing between the copy and its end.
func (v *faultTarget) crashImage(ctx context.Context, s fault.Step) error {
	n := v.nodes[s.Nodes[0]]
	if _, err := run(ctx, "docker", "pause", n.container); err != nil {
		return err
	}
	image := filepath.Join(n.dir, "image")
	err := damage.Copy(image, n.data())
	err = errors.Join(err, n.kill(ctx))
	if err == nil {
		err = errors.Join(n.wipe(), damage.Copy(n.data(), image), n.chown())
	}
	return errors.Join(err, os.RemoveAll(image))
}

// chown gives all files of the node to its user.
func (n *node) chown() error {
	return filepath.WalkDir(n.data(), func(path string, _ os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chown(path, groveUser, groveUser)
	})
}

// slowDisk delays each sync by 20 to 515 ms.
func (v *faultTarget) slowDisk(ctx context.Context, s fault.Step) error {
	return v.delaySyncs(ctx, s, time.Duration(20+5*s.Level)*time.Millisecond)
}

// delaySyncs delays each sync of the step's node, with strace.
func (v *faultTarget) delaySyncs(ctx context.Context, s fault.Step, late time.Duration) error {
	n := v.nodes[s.Nodes[0]]
	pid, err := n.pid(ctx)
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(context.Background())
	cmd := exec.CommandContext(running, "strace", "-f", "-qq", "-o", "/dev/null", "-p", pid, "-e",
		"trace=fsync,fdatasync",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_exit=%d", late.Microseconds()))
	// strace detaches from the process
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second
	if err := cmd.Start(); err != nil {
		stop()
		return fmt.Errorf("delaying the syncs of %s: %w", n.name, err)
	}
	v.onRelease(s, func() {
		stop()
		cmd.Wait() // the exit status does not matter
	})
	return await(ctx, "strace has "+n.name, func() error {
		status, err := os.ReadFile("/proc/" + pid + "/status")
		if err == nil && strings.Contains(string(status), "TracerPid:\t0\n") {
			err = errors.New("strace is not attached")
		}
		return err
	})
}
