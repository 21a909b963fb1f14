// Command grove is the server and the client of a clustered token store.
//
// `grove server` runs a node of a cluster from configuration files as they are written for
// Vault's integrated storage, or, with -dev, a whole cluster in one process. All other
// commands are clients of the HTTP API, with the names, flags, environment variables and
// exit codes of Vault's: 0 success, 1 a wrong call or a server that fails, 2 an error that the API
// answered.
//
// Invariants: nothing but main reads the process's arguments, environment and standard streams,
// so that tests run the same run; every error is printed once, on standard error; a token is
// printed only where the user asked for one, and never logged.
//
// `grove token tree` shows the largest branches and not the first levels, because operators look
// for leaking jobs and for the reach of a revocation.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/tokengrove/grove/cmd/grove/cli"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// version is set at release builds with -ldflags "-X main.version=…".
var version = "0.1.0"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C kills
	env := &process.Env{
		Version: version, Getenv: os.Getenv,
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		StdoutIsTerminal: isTerminal(os.Stdout), StderrIsTerminal: isTerminal(os.Stderr),
		NotifyHangup: hangup, IgnoreBrokenPipe: ignorePipe,
	}
	os.Exit(cli.Run(ctx, os.Args[1:], env))
}

func isTerminal(f *os.File) bool {
	st, err := f.Stat()
	return err == nil && st.Mode()&os.ModeCharDevice != 0
}

func hangup() <-chan os.Signal {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return c
}

func ignorePipe() { signal.Ignore(syscall.SIGPIPE) }
