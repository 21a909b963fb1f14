// Package server implements `grove server` and `grove validate`. It reads configuration files in
// the format of Vault's integrated storage, assembles a node from the packages cluster, engine and
// httpapi, and runs the node until a signal arrives or the replica fails.
package server

import (
	"cmp"
	"context"
	"errors"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cluster"
	"github.com/tokengrove/grove/cmd/grove/livelog"
	"github.com/tokengrove/grove/cmd/grove/logfile"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/tuning"
)

// serverFlags are the flags of `grove server`.
type serverFlags struct {
	devFlags
	config    []string
	logLevel  string
	logFormat string
	logFile   logfile.Config
}

// NewCommand returns the command `grove server`.
func NewCommand(env *process.Env) *cobra.Command {
	var f serverFlags
	c := &cobra.Command{
		Use: "server", Short: "Run a node", Args: cobra.NoArgs,
		Long: "Run a node of a cluster from configuration files, or, with -dev, a whole cluster in this process.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := refuseUnsupportedDevFlags(cmd.Flags()); err != nil {
				return err
			}
			return runWithStopDeadline(cmd.Context(), func() error { return serve(cmd.Context(), &f, env) })
		},
	}
	fl := c.Flags()
	f.devFlags.register(c)
	fl.StringArrayVar(&f.config, "config", nil,
		"configuration file (HCL or JSON) or directory of such files; repeatable")
	fl.StringVar(&f.logLevel, "log-level", "", "trace, debug, info, warn or error")
	fl.StringVar(&f.logFormat, "log-format", "", "standard or json")
	f.registerLogFile(c)
	return c
}

func serve(ctx context.Context, f *serverFlags, env *process.Env) error {
	if env.PrepareServer != nil {
		env.PrepareServer()
	}
	var hangup <-chan os.Signal
	if env.NotifyHangup != nil {
		// register now, or a SIGHUP during startup would kill the process
		hangup = env.NotifyHangup()
	}
	switch {
	case f.wantDev(env):
		return serveDev(ctx, f, env, hangup)
	case len(f.config) == 0:
		return errors.New("a node needs -config=FILE, or -dev for a development cluster")
	}
	for {
		// The next start sets the data of a superseded directory aside.
		if err := serveConfig(ctx, f, env, hangup); !errors.Is(err, cluster.ErrSuperseded) {
			return err
		} else if ctx.Err() != nil {
			return nil
		}
	}
}

// serveConfig runs one node until ctx ends or the node fails.
func serveConfig(ctx context.Context, f *serverFlags, env *process.Env, hangup <-chan os.Signal) error {
	c, warnings, err := loadConfig(f.config, env)
	if err != nil {
		return err
	}
	removeData, err := c.Storage.createTemporaryDir(env)
	if err != nil {
		return err
	}
	defer removeData()
	return withDataDir(ctx, c.Storage.Path, func(ctx context.Context, lock *cluster.DataDirLock) error {
		return serveLocked(ctx, f, env, hangup, c, warnings, lock)
	})
}

// serveLocked runs the node of a configuration on its locked data directory.
func serveLocked(
	ctx context.Context, f *serverFlags, env *process.Env, hangup <-chan os.Signal,
	c *config, warnings []string, lock *cluster.DataDirLock,
) error {
	logFile := logfile.New(f.overrideLogFile(c.LogFile), env.Stderr)
	defer logFile.Close()
	live, err := livelog.New(translatingWriter{logFile, lock}, cmp.Or(f.logLevel, c.LogLevel), cmp.Or(f.logFormat, c.LogFormat))
	if err != nil {
		return err
	}
	log, options := live.Logger(), c.startOptions()
	nc, err := c.nodeConfig(log)
	if err != nil {
		return err
	}
	nc.cluster.DataDir, nc.cluster.Lock, nc.api.Log = lock.Path(), lock, live
	nc.showLogFlags(f, "info")
	if err := c.checkProtections(); err != nil {
		return err
	}
	if err := c.prepareInitializer(nc, env); err != nil {
		return err
	}
	warnings = append(warnings, c.review(time.Now())...)
	limitMemory(log)
	nc.fitMemory(tuning.Memory())
	nc.cluster.Now = clock(env, log)
	nc.cluster.Advertise.Version = env.Version
	nc.stdout, nc.getenv = env.Stdout, env.Getenv
	nc.transferLeadership, nc.leave = true, c.LeaveOnTerminate
	for _, w := range warnings {
		log.Warn(w)
	}
	var started atomic.Pointer[cluster.Node]
	defer c.registerService(ctx, env, log, &started)()
	if c.Seal.usesUnsealKeys(nc.cluster.DataDir) {
		reload := func(in *instance) { logFile.Reopen(); f.reload(env, in, nc, options, live) }
		return (&shamirRunner{env: env, config: c, node: nc, hangup: hangup, reload: reload, started: &started}).run(
			ctx)
	}
	if err := waitForKeyService(ctx, env, nc); err != nil || ctx.Err() != nil {
		return err
	}
	in, err := startNodeInterruptibly(ctx, *nc)
	if in == nil {
		return err
	}
	started.Store(in.node)
	removePID, err := writePID(c.PIDFile)
	if err != nil {
		return errors.Join(err, in.stop())
	}
	defer removePID()
	if c.sealType() == "" {
		log.Warn(c.describeDisk())
	}
	announceReady(env, in, c.Storage)
	return waitAndStop(ctx, env, hangup, func() { logFile.Reopen(); f.reload(env, in, nc, options, live) }, in)
}

// announceReady tells the log, tests and systemd that the node serves.
func announceReady(env *process.Env, in *instance, storage *storageBlock) {
	in.log.Info("serving", "api", in.addrs, "cluster", in.node.Addr(), "node", in.node.ID(), "data", storage.Path)
	if !in.node.Status().Initialized && len(storage.Joins) == 0 && !in.initializes {
		in.log.Info("this node is not in a cluster yet: " +
			"run `grove operator init` to create one or `grove operator raft join` to join one")
	}
	if env.OnReady != nil {
		env.OnReady(in.addrs, "")
	}
	if err := process.NotifySystemd(env, "READY=1"); err != nil {
		in.log.Warn("cannot report readiness to systemd", "error", err)
	}
}

// startNodeInterruptibly runs startNode, which can take long because it loads the whole state. If
// ctx ends first, it returns (nil, nil) immediately. Exiting then is equivalent to a crash; if the
// process keeps running, the node is stopped once it has started.
func startNodeInterruptibly(ctx context.Context, c nodeConfig) (*instance, error) {
	type start struct {
		in  *instance
		err error
	}
	done := make(chan start, 1)
	go func() {
		in, err := startNode(c)
		done <- start{in, err}
	}()
	select {
	case s := <-done:
		return s.in, s.err
	case <-ctx.Done():
		go func() {
			if s := <-done; s.err == nil {
				s.in.stop()
			}
		}()
		return nil, nil
	}
}

// reload handles SIGHUP: it reloads certificates, the authorities of retry_join, the plugin blocks and the log
// level, and reopens audit devices. After an error the previous setting stays in effect.
func (f *serverFlags) reload(env *process.Env, in *instance, nc *nodeConfig, started startOptions, live *livelog.Log) {
	log := live.Logger()
	in.reload()
	c, _, err := loadConfig(f.config, env)
	if err != nil {
		log.Error("cannot reload the log level and retry_join, keeping the current settings", "error", err)
		return
	}
	if changed := started.changedIn(c.startOptions()); len(changed) > 0 {
		log.Warn("these options have changed, but keep their values until the node restarts", "options", changed)
	}
	nc.pluginOptions.Store(&c.Plugins)
	if in.declarations != nil { // a sealed node has none
		in.declarations.startDownloads()
	}
	for _, warning := range c.reviewPlugins() {
		log.Warn(warning)
	}
	if err := nc.reloadJoin(c); err != nil {
		log.Error("cannot reload the TLS settings of retry_join, keeping the current ones", "error", err)
	}
	level, err := livelog.ParseLevel(cmp.Or(f.logLevel, c.LogLevel))
	if err != nil {
		log.Error("cannot reload the log level, keeping the current one", "error", err)
		return
	}
	live.Configure(level)
	log.Info("reloaded log level", "level", level)
}
