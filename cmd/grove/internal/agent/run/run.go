// Package run implements `grove run`: it runs one command with a token and secrets that end with it.
//
//	the caller's token, or that of the job's login
//	└── the run token: a short TTL that is renewed; reads the secrets and owns their leases
//	    └── the limited token, if the job has limits
//
// The command gets the lowest of these tokens. Its limits therefore never apply to the renewals and
// the revocation. A credential that ends early causes a warning and does not stop the command, so an
// outage of the cluster cannot interrupt work that no longer needs it.
//
// The token of a login that cannot have children reads the secrets itself, and the command gets no token.
package run

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/child"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Job is a command together with the credentials that it gets.
type Job struct {
	Args         []string // the program and its arguments; not empty
	Variables    []Variable
	WholeSecrets []WholeSecret
	UpperCase    bool // applies to the fields of WholeSecrets
	// Settings tell the command how to reach the server. Their names have no prefix, as in ADDR.
	Settings map[string]string

	Caller      *client.Client
	Role        string         // of the run token; "": none
	TTL, MaxTTL time.Duration  // of the run token; a MaxTTL of 0 is the server's maximum
	DemandsTTL  bool           // the user has chosen TTL, so a role must not lower it
	Login       *Login         // nil: the tokens descend from that of Caller
	Policies    []string       // of the limited token
	Limits      map[string]any // further fields of auth/token/create for the limited token

	// CheckLimits returns an error if the response for the limited token shows that a limit was ignored.
	CheckLimits func(*client.Response) error
	// Locate finds the secret at the path of a variable.
	Locate func(c *client.Client, path string) (Location, error)
	// Warn prints a message for the user. It must be safe for concurrent use.
	Warn func(format string, args ...any)

	revokeDeadline time.Time
}

// noToken stands in for the command's token. With an empty variable, clients would use ~/.vault-token, or
// the token of an agent.
const noToken = "no-token-from-grove-run"

// Run runs the command to its end, and returns an error that carries its exit code. ctx can only prevent
// the start: afterwards the command receives the signals, and decides when to end.
func (j *Job) Run(ctx context.Context, env *process.Env) error {
	var interrupts <-chan os.Signal
	if env.Notify != nil {
		interrupts = env.Notify(os.Interrupt)
	}
	p, err := j.runWithTokens(ctx, env)
	interrupted := len(interrupts) > 0
	if err == nil {
		interrupted, err = p.Interrupted(), process.Exit(p.ExitCode(), nil)
	}
	if interrupted && env.ExitByInterrupt != nil {
		env.ExitByInterrupt()
	}
	return err
}

// runWithTokens returns the ended command after the revocation of its credentials.
func (j *Job) runWithTokens(ctx context.Context, env *process.Env) (*child.Process, error) {
	if err := child.Find(j.Args[0]); err != nil {
		return nil, err
	}
	// An agent's cache must neither share the credentials nor renew them. The second header makes the
	// requests unique for caches that ignore the first, and keeps the command from extending its token.
	j.Caller.SetHeader("Cache-Control", "no-store")
	j.Caller.SetHeader(wire.RunHeader, rand.Text())
	w := withheld{secrets: map[string]string{"your token": j.Caller.Token}}
	if j.Login == nil {
		runToken, err := j.createRunToken(ctx, j.Caller)
		if err != nil {
			return nil, err
		}
		defer runToken.close()
		return j.runBelow(ctx, env, runToken, w)
	}
	return j.runWithLogin(ctx, env, w)
}

func (j *Job) runWithLogin(ctx context.Context, env *process.Env, w withheld) (*child.Process, error) {
	method, err := j.Login.method(env)
	if err != nil {
		return nil, err
	}
	login, err := j.logIn(ctx, method)
	if err != nil {
		return nil, err
	}
	defer login.close()
	w.variable = j.Login.Variable
	w.secrets["the login's credential"], w.secrets[login.name] = method.Credential.Value, login.client.Token
	if method.Type == config.Cert {
		w.settings = certificateSettings
	}
	needsToken := j.Role != "" || j.MaxTTL > 0 || j.hasLimits() || len(j.Variables)+len(j.WholeSecrets) == 0
	if needsToken || login.mayCreateTokens(ctx) {
		runToken, err := j.createRunToken(ctx, login.client)
		if err == nil {
			defer runToken.close()
			if err := login.checkMaximum(); err != nil && !runToken.auth.Orphan { // an orphan outlasts the login
				return nil, err
			}
			if w.settings != nil && runToken.isBound(ctx) {
				w.settings = nil // the command's token works only with the certificate
			}
			return j.runBelow(ctx, env, runToken, w)
		}
		if needsToken || !errors.Is(err, errNoChild) || !isRefusal(err) {
			return nil, err
		}
	}
	if err := login.checkMaximum(); err != nil {
		return nil, err
	}
	j.Warn("the command gets its secrets but no token, because the login's token cannot create one")
	return j.runCommand(ctx, env, login, j.environment(env, noToken, w))
}

// runBelow runs the command with the run token, or with a limited child of it.
func (j *Job) runBelow(ctx context.Context, env *process.Env, runToken *holder, w withheld) (*child.Process, error) {
	token, err := runToken.commandToken(ctx)
	if err != nil {
		return nil, err
	}
	p, err := j.runCommand(ctx, env, runToken, j.environment(env, token, w))
	if err == nil && p.ExitCode() != 0 && !p.Interrupted() {
		runToken.explainFailure()
	}
	return p, err
}

func (j *Job) runCommand(ctx context.Context, env *process.Env, reader *holder, variables []string) (*child.Process, error) {
	secrets, err := reader.readVariables(ctx, variables)
	if err != nil {
		return nil, err
	}
	return supervise(ctx, env, child.Command{
		Args: j.Args, Env: append(variables, secrets...), Stdin: env.Stdin, Stdout: env.Stdout, Stderr: env.Stderr,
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
	p.Attend(signals, env.Notify)
	return p, nil
}
