package plugin

import (
	"context"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// outputGrace bounds the wait for the last output of an ended process, whose children may hold its pipes.
const outputGrace = 250 * time.Millisecond

// command is a child process. It implements runner.Runner of go-plugin, whose own implementation can
// neither run an open file nor tie the child to a thread.
type command struct {
	cmd    *exec.Cmd
	stdout *os.File
	exited chan struct{} // closed after cmd.ProcessState is set

	startErr error // why no process exists
}

func (c *command) Start(context.Context) error {
	stdout, childsEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer childsEnd.Close()
	c.stdout, c.cmd.Stdout, c.cmd.WaitDelay = stdout, childsEnd, outputGrace
	started := make(chan error)
	go c.startAndWait(started)
	c.startErr = <-started
	return c.startErr
}

// startAndWait keeps its thread for the life of the child. Linux sends the parent-death signal when the
// starting thread ends, and Go ends a thread if any goroutine exits while it has locked it.
func (c *command) startAndWait(started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer c.stdout.Close()
	err := c.cmd.Start()
	if started <- err; err != nil {
		return
	}
	_ = c.cmd.Wait()                                      // ProcessState has the result
	_ = syscall.Kill(-c.cmd.Process.Pid, syscall.SIGKILL) // its own children, if there are any
	close(c.exited)
}

func (c *command) Wait(context.Context) error {
	<-c.exited
	return nil
}

func (c *command) Kill(context.Context) error { return c.cmd.Process.Kill() }

func (c *command) ID() string {
	if c.cmd.Process == nil {
		return ""
	}
	return strconv.Itoa(c.cmd.Process.Pid)
}

func (c *command) Name() string                    { return c.cmd.Args[0] }
func (c *command) Stdout() io.ReadCloser           { return c.stdout }
func (c *command) Diagnose(context.Context) string { return "" }

// Stderr is empty, because cmd writes to an outputLog.
func (c *command) Stderr() io.ReadCloser { return io.NopCloser(strings.NewReader("")) }

func (c *command) PluginToHost(network, address string) (string, string, error) {
	return network, address, nil
}

func (c *command) HostToPlugin(network, address string) (string, string, error) {
	return network, address, nil
}
