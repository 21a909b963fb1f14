// Package run implements `grove run`: it runs one command with a token and secrets that end with it.
//
//	the caller's token
//	└── the run token: a short TTL that is renewed; reads the secrets and owns their leases
//	    └── the limited token, if the job has limits
//
// The command gets the lowest of these tokens. Its limits therefore never apply to the renewals and
// the revocation. A credential that ends early causes a warning and does not stop the command, so an
// outage of the cluster cannot interrupt work that no longer needs it.
package run

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/child"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// Job is a command together with the credentials that it gets.
type Job struct {
	Args      []string // the program and its arguments; not empty
	Variables []Variable
	// Settings tell the command how to reach the server. Their names have no prefix, as in ADDR.
	Settings map[string]string

	Caller      *client.Client
	Role        string         // of the run token; "": none
	TTL, MaxTTL time.Duration  // of the run token; a MaxTTL of 0 is the server's maximum
	Limits      map[string]any // fields of auth/token/create for the limited token

	// CheckLimits returns an error if the response for the limited token shows that a limit was ignored.
	CheckLimits func(*client.Response) error
	// Locate finds the secret at the path of a variable.
	Locate func(c *client.Client, path string) (Location, error)
	// Warn prints a message for the user. It must be safe for concurrent use.
	Warn func(format string, args ...any)
}

// Run runs the command to its end, and returns an error that carries its exit code. ctx can only prevent
// the start: afterwards the command receives the signals, and decides when to end.
func (j *Job) Run(ctx context.Context, env *process.Env) error {
	var interrupts <-chan os.Signal
	if env.Notify != nil {
		interrupts = env.Notify(os.Interrupt)
	}
	p, err := j.runWithTree(ctx, env)
	interrupted := len(interrupts) > 0
	if err == nil {
		interrupted, err = p.Interrupted(), process.Exit(p.ExitCode(), nil)
	}
	if interrupted && env.ExitByInterrupt != nil {
		env.ExitByInterrupt()
	}
	return err
}

// runWithTree returns the ended command after the revocation of its credentials.
func (j *Job) runWithTree(ctx context.Context, env *process.Env) (*child.Process, error) {
	if err := child.Find(j.Args[0]); err != nil {
		return nil, err
	}
	tree, err := newTree(ctx, j)
	if err != nil {
		return nil, err
	}
	defer tree.close()
	token, err := tree.commandToken(ctx)
	if err != nil {
		return nil, err
	}
	secrets, err := tree.readVariables(ctx)
	if err != nil {
		return nil, err
	}
	return supervise(ctx, env, child.Command{
		Args: j.Args, Env: append(j.environment(env, token), secrets...),
		Stdin: env.Stdin, Stdout: env.Stdout, Stderr: env.Stderr,
	})
}

func supervise(ctx context.Context, env *process.Env, command child.Command) (*child.Process, error) {
	var signals <-chan os.Signal
	if env.Notify != nil {
		signals = env.Notify(child.ForwardedSignals()...)
		env.Notify(syscall.SIGPIPE) // a warning that nobody reads must not prevent the revocation
	}
	if ctx.Err() != nil {
		return nil, errors.New("interrupted before the command started")
	}
	p, err := child.Start(command)
	if err != nil {
		return nil, err
	}
	for {
		select {
		case sig := <-signals:
			p.Forward(sig)
		case <-p.Done():
			return p, nil
		}
	}
}
