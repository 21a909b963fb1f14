// Package process is the boundary between a command and its operating system process: standard
// streams, environment variables, signals and the exit code. Commands use an Env instead of package
// os, so that tests can run many commands in one process.
package process

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"
)

// Env is what a run takes from its process.
type Env struct {
	Version          string // release of this binary
	Stdin            io.Reader
	Stdout, Stderr   io.Writer
	Getenv           func(string) string
	StdoutIsTerminal bool // stdout is one
	StderrIsTerminal bool // stderr is one
	// NotifyHangup, if set, starts to catch SIGHUP: a server reads its certificates again then.
	NotifyHangup func() <-chan os.Signal
	// IgnoreBrokenPipe, if set, lets a server go on when the reader of its standard output or error has
	// ended.
	IgnoreBrokenPipe func()
	// OnReady, if set, is called with the API addresses once a server serves: for tests.
	OnReady func(addrs []string, rootToken string)
	// DevMultiplier stretches the time-outs of -dev: for tests, which share a machine.
	DevMultiplier float64
}

// VariablePrefixes are those of variables, the first goes first: Grove's, and those of the reference's two
// command lines.
var VariablePrefixes = []string{"GROVE_", "BAO_", "VAULT_"}

// Setting returns flag if it is not empty, and otherwise the variable GROVE_name, BAO_name or
// VAULT_name.
func (env *Env) Setting(flag, name string) string {
	for _, p := range VariablePrefixes {
		flag = cmp.Or(flag, env.Getenv(p+name))
	}
	return flag
}

// enabled reports whether the flag is set, or else the variable true.
func (env *Env) BoolSetting(flag bool, name string) (bool, error) {
	text := env.Setting("", name)
	if flag || text == "" {
		return flag, nil
	}
	yes, err := strconv.ParseBool(text)
	if err != nil {
		return false, fmt.Errorf("%s=%q: want true or false", name, text)
	}
	return yes, nil
}

// ParseDuration takes seconds, Go's durations, and days ("30d") as the reference does.
func ParseDuration(s string) (time.Duration, error) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return seconds(n, 1)
	}
	if days, ok := strings.CutSuffix(s, "d"); ok {
		n, err := strconv.ParseInt(days, 10, 64)
		if err != nil {
			return 0, err
		}
		return seconds(n, 24*60*60)
	}
	return time.ParseDuration(s)
}

func seconds(n, unit int64) (time.Duration, error) {
	if most := int64(1<<63-1) / int64(time.Second) / unit; n > most || n < -most {
		return 0, fmt.Errorf("%d is too long", n)
	}
	return time.Duration(n*unit) * time.Second, nil
}

// ExitError carries the exit code of a command; without err, it has said all it has to say.
type ExitError struct {
	Code int
	Err  error
}

// Error implements error.
func (e *ExitError) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

// Unwrap gives errors.As the error below.
func (e *ExitError) Unwrap() error { return e.Err }

// Exit returns an error that ends the command with the given exit code. err may be nil.
func Exit(code int, err error) error { return &ExitError{code, err} }
