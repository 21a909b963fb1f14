package agent

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	ctchild "github.com/hashicorp/consul-template/child"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/child"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// stopGrace is the time that the program of exec has to stop before it is killed.
const stopGrace = 30 * time.Second

// startProgram starts a program, through the shell if the command is one string with spaces.
func (a *agent) startProgram(command, env []string, stdin io.Reader) (*child.Process, error) {
	args, inShell, err := ctchild.CommandPrep(command)
	if err != nil {
		return nil, fmt.Errorf("command %q needs a shell; write it as a list of arguments: %w", command, err)
	}
	return child.Start(child.Command{
		Args: args, Env: env, Stdin: stdin, Stdout: a.env.Stdout, Stderr: a.env.Stderr, OwnGroup: inShell,
	})
}

// runCommand runs the command of a template. A failure is only logged: a command that reloads an
// application fails until that application has started.
func (a *agent) runCommand(ctx context.Context, c *config.Command) {
	env := c.Env
	env.Custom = append(a.connectionVariables(), env.Custom...)
	p, err := a.startProgram(c.Args, env.Env(), nil)
	if err != nil {
		a.log.Error("cannot run the command of a template", "error", err)
		return
	}
	if c.Timeout == 0 { // such a command may never end, and outlives the agent
		a.tasks.Go(func() { a.awaitCommand(ctx, p, c) })
		return
	}
	limited, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	switch {
	case a.awaitCommand(limited, p, c):
	case ctx.Err() != nil:
		p.Stop(cmp.Or(c.KillSignal, os.Interrupt), c.KillTimeout)
	case c.KillSignal == nil:
		a.log.Error("stopping the command of a template after its timeout, with SIGKILL: "+
			`to let it clean up, write kill_signal = "SIGINT" in the template's block exec`, "command", c.Args)
		p.Stop(os.Kill, c.KillTimeout)
	default:
		a.log.Error("stopping the command of a template after its timeout", "command", c.Args)
		p.Stop(c.KillSignal, c.KillTimeout)
	}
}

// awaitCommand reports whether the command has ended before ctx.
func (a *agent) awaitCommand(ctx context.Context, p *child.Process, c *config.Command) bool {
	select {
	case <-p.Done():
		if code := p.ExitCode(); code != 0 {
			a.log.Error("the command of a template has failed", "command", c.Args, "exit_code", code)
		}
		return true
	case <-ctx.Done():
		return false
	}
}

// superviseProgram runs the program of exec with the latest variables. When the program ends by
// itself, the error has its exit code.
func (a *agent) superviseProgram(ctx context.Context) error {
	var (
		program *child.Process
		ended   <-chan struct{}
		current []string
		environ []string
	)
	if a.env.Environ != nil {
		environ = a.env.Environ()
	}
	stop := func() {
		if program != nil {
			program.Stop(a.Exec.StopSignal, stopGrace)
		}
	}
	defer stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ended:
			return process.Exit(program.ExitCode(), nil)
		case next := <-a.variables:
			if program != nil && slices.Equal(next, current) {
				continue
			}
			if current = next; program != nil && !a.Exec.Restarts {
				a.log.Warn("a secret has changed, but the program keeps the old one: restart_on_secret_changes is never")
				continue
			}
			if stop(); ctx.Err() != nil {
				return nil
			}
			a.log.Info("starting the program", "program", a.Exec.Args[0])
			var err error
			if program, err = a.startProgram(a.Exec.Args, slices.Concat(environ, next), a.env.Stdin); err != nil {
				return err
			}
			ended = program.Done()
		}
	}
}
