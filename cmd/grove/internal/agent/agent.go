// Package agent implements `grove agent` and `grove proxy`, which run the configuration files of Vault's.
//
// Package config reads the files, and autoauth gets the tokens. The sinks, the templates (render) and
// the listeners (proxy) each take up a new token on their own, so that none waits for another. All
// hold their credentials in one store (credential), and reach the server through upstream. No package
// of the agent imports the server, or the reverse.
//
// Only the store renews, checks and persists credentials. A login, a revocation and a restart
// therefore mean the same for a template and for the cache.
package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/internal/agent/autoauth"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/config"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/credential"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/proxy"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/render"
	"github.com/tokengrove/grove/cmd/grove/internal/agent/upstream"
	"github.com/tokengrove/grove/cmd/grove/logfile"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/internal/fileowner"
)

// errFinished stops the agent with success.
var errFinished = errors.New("the agent has finished")

type agent struct {
	*settings
	log    hclog.Logger
	server *upstream.Server
	token  *latestToken
	store  *credential.Store

	reload      chan struct{}
	variables   chan []string // from the templates to the program of exec
	undelivered atomic.Int32  // the sinks, and the templates as one, that were never written

	tasks sync.WaitGroup
	stop  context.CancelCauseFunc
}

// Run runs the agent until ctx ends, its work is done, or a failure that the files declare fatal.
func Run(ctx context.Context, env *process.Env, o Options) error {
	var hangup <-chan os.Signal
	if env.NotifyHangup != nil {
		hangup = env.NotifyHangup()
	}
	s, err := loadSettings(env, o)
	if err != nil {
		return err
	}
	console := env.Stderr
	if o.LogsToStdout {
		console = env.Stdout
	}
	logWriter := logfile.New(s.LogFile, console)
	defer logWriter.Close()
	a := &agent{
		settings: s, token: newLatestToken(), reload: make(chan struct{}, 1), variables: make(chan []string, 1),
		log: hclog.New(&hclog.LoggerOptions{Name: string(s.Proxy.Program), Output: logWriter, JSONFormat: s.logJSON}),
	}
	for _, warning := range s.Warnings { // at every log level
		a.log.Warn(warning)
	}
	if a.log.SetLevel(s.logLevel); o.OnlyVerifies {
		return nil
	}
	if a.server, err = s.connect(o, a.log); err != nil {
		return err
	}
	defer a.server.Close()
	return a.serve(ctx, hangup, func() {
		logWriter.Reopen()
		if next, err := loadSettings(env, o); err != nil {
			a.log.Error("cannot reread the configuration", "error", err)
		} else {
			a.log.SetLevel(next.logLevel)
		}
		a.log.Info("reloading the log level and the sources of templates; other options need a restart")
		replace(a.reload, struct{}{})
	})
}

func (a *agent) serve(parent context.Context, hangup <-chan os.Signal, reload func()) error {
	ctx, stop := context.WithCancelCause(parent)
	a.stop = stop
	a.store = credential.NewStore(credential.Config{Client: a.server.Client, Log: a.log})
	defer a.store.Close()
	p := proxy.New(proxy.Config{
		Proxy: a.Proxy, Namespace: a.Namespace, Server: a.server, Store: a.store, Retries: a.Retries, Log: a.log,
		Quit:  func() { stop(errFinished) },
		Token: func(ctx context.Context) string { return a.token.after(ctx, "") },
	})
	defer a.tasks.Wait()
	defer stop(nil)
	if err := a.openPersistentCache(); err != nil {
		return err
	}
	if err := a.startListeners(ctx, p); err != nil {
		return err
	}
	if a.PIDFile != "" {
		if err := fileowner.WriteFile(a.PIDFile, []byte(strconv.Itoa(os.Getpid())), 0o644); err != nil {
			return fmt.Errorf("pid_file: %w", err)
		}
		if info, err := os.Lstat(a.PIDFile); err == nil && info.Mode().IsRegular() {
			defer os.Remove(a.PIDFile)
		}
	}
	a.log.Info("started", "version", a.env.Version, "server", a.server.URL.Redacted())
	if err := process.NotifySystemd(a.env, "READY=1"); err != nil {
		a.log.Warn("cannot notify systemd", "error", err)
	}
	if a.Method != nil {
		a.startDelivery(ctx)
	}
	for ctx.Err() == nil {
		select {
		case <-hangup:
			reload()
		case <-ctx.Done():
		}
	}
	switch cause := context.Cause(ctx); {
	case parent.Err() == nil && !errors.Is(cause, errFinished):
		return cause
	case a.ExitAfterAuth && a.undelivered.Load() > 0:
		return errors.New("the agent was stopped before it had written all files")
	}
	return nil
}

// start runs a task whose error stops the agent.
func (a *agent) start(task func() error) {
	a.tasks.Go(func() {
		if err := task(); err != nil {
			a.stop(err)
		}
	})
}

func (a *agent) startListeners(ctx context.Context, p *proxy.Proxy) error {
	for _, c := range a.Proxy.Listeners {
		l, err := proxy.Listen(c)
		if err != nil {
			return fmt.Errorf("listener %s: %w", c.Address, err)
		}
		if isAddressOf(a.address, l.Addr()) {
			l.Close()
			return fmt.Errorf("%s is the agent's own listener: name the server in -address, VAULT_ADDR "+
				"or the block vault, of which the first that is set counts", a.address)
		}
		a.log.Info("listening", "address", l.Addr().String())
		if advice := ipv6Advice(c); advice != "" {
			a.log.Info(advice)
		}
		a.start(func() error { return p.Serve(ctx, l, c) })
	}
	return nil
}

// startDelivery starts the login and all that depends on its token.
func (a *agent) startDelivery(ctx context.Context) {
	for _, sink := range a.Sinks {
		delivered := a.expectDelivery()
		a.start(func() error { return a.fillSink(ctx, sink, delivered) })
	}
	rendered := a.expectDelivery()
	renderer := &render.Renderer{
		Rendering: a.Rendering, Retries: a.Retries, Variables: a.connectionVariables(), Log: a.log, Reload: a.reload,
		Store: a.store, ExitOnSyntaxError: a.ExitAfterAuth,
		RunCommand: func(c *config.Command) { a.runCommand(ctx, c) },
		OnComplete: func(variables []string) {
			replace(a.variables, variables)
			rendered()
		},
	}
	a.start(func() error {
		return a.token.forEach(ctx, func(ctx context.Context, token string) error {
			return renderer.Run(ctx, a.server.Client(token))
		})
	})
	if a.Exec != nil {
		a.start(func() error { return a.superviseProgram(ctx) })
	}
	a.start(func() error { return autoauth.New(a.Method, a.server, a.log).Run(ctx, a.store, a.token.set) })
}

// expectDelivery returns a function for whose first call exit_after_auth waits.
func (a *agent) expectDelivery() func() {
	a.undelivered.Add(1)
	return sync.OnceFunc(func() {
		switch {
		case a.undelivered.Add(-1) > 0:
		case a.ExitAfterAuth && a.Exec == nil:
			a.stop(errFinished)
		default:
			debug.FreeOSMemory() // an idle process would keep the garbage of its start
		}
	})
}

// replace puts a value into a channel with one place and one sender, instead of an unread value.
func replace[T any](c chan T, value T) {
	select {
	case <-c:
	default:
	}
	c <- value
}
