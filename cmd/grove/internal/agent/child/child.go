// Package child starts and supervises the one program that `grove run` or the agent serves.
//
// By default, the program shares the process group and the terminal of its supervisor, so that it can
// prompt, and job control treats both as one job. Exit codes are those of a shell.
package child

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// Exit codes of a shell.
const (
	exitCannotRun  = 126
	exitNotFound   = 127
	exitSignalBase = 128
)

// Command describes a program to start.
type Command struct {
	Args           []string // the program and its arguments
	Env            []string // the whole environment as NAME=VALUE; the last value of a name counts
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	// OwnGroup starts a process group, which gets all signals. Its programs cannot read from a terminal.
	OwnGroup bool
}

// Process is a program that has started. Its methods are safe for concurrent use.
type Process struct {
	cmd      *exec.Cmd
	ownGroup bool
	done     chan struct{}
	modes    *terminalModes // at the start; nil without a terminal
}

// Find returns the error that Start would return for a program that is missing or not executable.
func Find(program string) error {
	if _, err := exec.LookPath(program); err != nil {
		return startError(program, err)
	}
	return nil
}

// Start starts a program. If the system refuses, the error carries the exit code 126 or 127.
func Start(c Command) (*Process, error) {
	if len(c.Args) == 0 {
		return nil, errors.New("the command is empty")
	}
	for _, variable := range c.Env {
		if name, value, _ := strings.Cut(variable, "="); strings.ContainsRune(value, 0) {
			return nil, fmt.Errorf("the value of %s has a NUL byte, which a variable cannot hold: store it as base64", name)
		}
	}
	cmd := exec.Command(c.Args[0], c.Args[1:]...)
	cmd.Env = append([]string{}, c.Env...) // nil would pass on the supervisor's environment
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, c.Stdout, c.Stderr
	cmd.WaitDelay = time.Second // a descendant may keep the pipe of a stream that is no file
	if c.OwnGroup {
		cmd.SysProcAttr = newGroup()
	}
	modes := readModes(c.Stdin)
	if err := cmd.Start(); err != nil {
		return nil, startError(c.Args[0], err)
	}
	p := &Process{cmd: cmd, ownGroup: c.OwnGroup, done: make(chan struct{}), modes: modes}
	go func() {
		defer close(p.done)
		_ = cmd.Wait() // ExitCode has the result
	}()
	return p, nil
}

func startError(program string, err error) error {
	code := exitCannotRun
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		code = exitNotFound
	}
	for errors.Unwrap(err) != nil { // each layer repeats the program's name
		err = errors.Unwrap(err)
	}
	switch {
	case errors.Is(err, syscall.E2BIG):
		err = errors.New("its variables or arguments are too large; Linux allows 128 KiB for each")
	case errors.Is(err, syscall.ENOEXEC):
		err = fmt.Errorf("%w; a script needs a first line such as #!/bin/sh", err)
	}
	return process.Exit(code, fmt.Errorf("cannot start %q: %w", program, err))
}

// Done is closed when the program has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// ExitCode waits for the end of the program and returns its exit code, or 128+n if signal n ended it.
func (p *Process) ExitCode() int {
	<-p.done
	state := p.cmd.ProcessState
	if state == nil { // the system could not wait for the program
		return exitCannotRun
	}
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return exitSignalBase + int(status.Signal())
	}
	return state.ExitCode()
}

// Interrupted waits for the end of the program and reports whether SIGINT ended it.
func (p *Process) Interrupted() bool {
	return p.ExitCode() == exitSignalBase+int(syscall.SIGINT) && !p.cmd.ProcessState.Exited()
}

// Signal sends a signal, unless the program has ended.
func (p *Process) Signal(sig os.Signal) {
	select {
	case <-p.done:
	default:
		if !p.ownGroup || !signalGroup(p.cmd.Process.Pid, sig) {
			_ = p.cmd.Process.Signal(sig)
		}
	}
}

// Attend waits for the end of the program, and makes the supervisor transparent meanwhile. It passes on
// signals, which are those of ForwardedSignals, and follows the program through job control at a
// terminal. notify, if not nil, catches further signals.
func (p *Process) Attend(signals <-chan os.Signal, notify func(...os.Signal) <-chan os.Signal) {
	defer p.restoreModes()
	var followed sync.WaitGroup
	defer followed.Wait()
	if notify != nil {
		followed.Go(func() { p.followJobControl(notify) })
	}
	for {
		select {
		case sig := <-signals:
			p.forward(sig)
		case <-p.done:
			return
		}
	}
}

// forward passes on a signal that the supervisor has received. The terminal sends its signals to a whole
// process group, so a program in the supervisor's group has them already. Many programs skip their
// clean-up at a second interrupt.
func (p *Process) forward(sig os.Signal) {
	if !sentByTerminal(sig) {
		p.Signal(sig)
	} else if group, left := p.otherGroup(); left {
		signalGroup(group, sig)
	}
}

// Stop sends a signal, kills the program if it still runs after grace, and waits for its end.
func (p *Process) Stop(sig os.Signal, grace time.Duration) {
	p.Signal(sig)
	timeout := time.After(grace)
	select {
	case <-p.done:
		// A shell ends at once, while the program that it has started may still hold a port.
		for p.ownGroup && groupRuns(p.cmd.Process.Pid) {
			select {
			case <-time.After(20 * time.Millisecond):
			case <-timeout:
				signalGroup(p.cmd.Process.Pid, os.Kill)
				return
			}
		}
	case <-timeout:
		p.Signal(os.Kill)
		<-p.done
	}
}
