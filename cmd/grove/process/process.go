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

// Env gives a command access to its process.
type Env struct {
	Version          string // release of this binary
	Program          string // file name by which this binary was started
	Stdin            io.Reader
	Stdout, Stderr   io.Writer
	Getenv           func(string) string
	StdoutIsTerminal bool
	StderrIsTerminal bool
	// Environ, if set, returns all environment variables as NAME=VALUE.
	Environ func() []string
	// Notify, if set, catches signals from now on and returns the channel that receives them. Signals that
	// the process was started to ignore, as by nohup, stay ignored.
	Notify func(...os.Signal) <-chan os.Signal
	// NotifyHangup, if set, starts catching SIGHUP and returns the channel that receives it.
	NotifyHangup func() <-chan os.Signal
	// ExitByInterrupt, if set, ends the process by SIGINT, and returns if that is impossible. After any
	// ordinary exit, a shell takes Ctrl-C as handled and continues its script.
	ExitByInterrupt func()
	// PrepareServer, if set, applies the process-wide settings of a server.
	PrepareServer func()
	// OnReady, if set, is called when a server is ready. Only tests set it.
	OnReady func(addrs []string, rootToken string)
	// DevMultiplier scales the timeouts of -dev for tests on a busy machine.
	DevMultiplier float64
}

// IsDropIn reports whether the binary runs under the name of Vault's or OpenBao's.
func (env *Env) IsDropIn() bool { return env.Program == "vault" || env.Program == "bao" }

// VariablePrefixes are the prefixes of environment variables, in order of precedence.
var VariablePrefixes = []string{"GROVE_", "BAO_", "VAULT_"}

// Setting returns flag if it is not empty, and otherwise the variable GROVE_name, BAO_name or
// VAULT_name.
func (env *Env) Setting(flag, name string) string {
	for _, p := range VariablePrefixes {
		flag = cmp.Or(flag, env.Getenv(p+name))
	}
	return flag
}

// BoolSetting is like Setting for a boolean flag.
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

// ParseDuration parses a setting as Vault does: seconds, a Go duration, or days ("30d").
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

// ExitError carries a command's exit code. If Err is nil, no message is printed.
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

// Unwrap returns Err.
func (e *ExitError) Unwrap() error { return e.Err }

// Exit returns an error that ends the command with the given exit code. err may be nil.
func Exit(code int, err error) error { return &ExitError{code, err} }
