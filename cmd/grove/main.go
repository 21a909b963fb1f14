// Command grove is the server and the command line client of a replicated token store.
//
// Package server implements `grove server`. Package cli implements the client commands, which
// mirror Vault's CLI, with the packages client (HTTP) and output (formatting). Package bench is the
// load generator.
//
// Only main accesses the process's arguments, environment and standard streams, so tests can run
// any command through cli.Run. Every error is printed once, to standard error. Tokens are printed
// only on request and never logged.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cli"
	"github.com/tokengrove/grove/cmd/grove/process"
	"github.com/tokengrove/grove/cmd/grove/tuning"
)

// version is the number of this release. It stands only here: scripts/version reads this line for
// the packages and the image. A build may override it with -ldflags "-X main.version=…".
var version = "0.10.0"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C kills the process
	env := &process.Env{
		Version: version, Program: filepath.Base(os.Args[0]), Getenv: os.Getenv, Environ: os.Environ,
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		StdoutIsTerminal: isTerminal(os.Stdout), StderrIsTerminal: isTerminal(os.Stderr),
		Notify: notify, NotifyHangup: hangup, PrepareServer: prepareServer, ExitByInterrupt: exitByInterrupt,
	}
	os.Exit(cli.Run(ctx, os.Args[1:], env))
}

func isTerminal(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}

func notify(signals ...os.Signal) <-chan os.Signal {
	c := make(chan os.Signal, len(signals))
	for _, sig := range signals {
		if !signal.Ignored(sig) {
			signal.Notify(c, sig)
		}
	}
	return c
}

func hangup() <-chan os.Signal {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}

func exitByInterrupt() {
	self, err := os.FindProcess(os.Getpid())
	if err != nil || self.Pid == 1 { // the first process of a container cannot end by its own signal
		return
	}
	signal.Reset(os.Interrupt)
	if self.Signal(os.Interrupt) == nil {
		time.Sleep(time.Second) // another thread may receive the signal
	}
}

func prepareServer() {
	signal.Ignore(syscall.SIGPIPE) // keep running when the reader of the log exits
	if err := tuning.RaiseTimerSlack(); err != nil {
		fmt.Fprintln(os.Stderr, "cannot raise the timer slack, so the server uses more CPU time:", err)
	}
	if os.Getenv("GOGC") == "" {
		tuning.AdaptGC()
	}
	tuning.SampleContention()
}
