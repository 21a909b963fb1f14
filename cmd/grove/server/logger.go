package server

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/tokengrove/grove/cmd/grove/logfile"
	"github.com/tokengrove/grove/fsm/token"
)

// logLevels maps Vault's level names to those of hclog.
var logLevels = map[string]string{"": "info", "notice": "info", "warning": "warn", "err": "error"}

// newLogger returns a logger that writes to out.
func newLogger(out io.Writer, level, format string) (hclog.Logger, error) {
	l, err := logLevel(level)
	if err != nil {
		return nil, err
	}
	format = strings.ToLower(format)
	if !slices.Contains([]string{"", "standard", "json"}, format) {
		return nil, fmt.Errorf("log format %q: standard and json are allowed", format)
	}
	return hclog.New(&hclog.LoggerOptions{
		Name: "grove", Level: l, Output: tokenlessWriter{out}, JSONFormat: format == "json",
	}), nil
}

// tokenlessWriter keeps the tokens that clients have put into paths and names out of the log. Each
// write is a whole line.
type tokenlessWriter struct{ out io.Writer }

func (w tokenlessWriter) Write(line []byte) (int, error) {
	_, err := w.out.Write(token.ReplaceIDs(line, func(token.ID) string { return "(token)" }))
	return len(line), err
}

// logLevel parses the name of a log level.
func logLevel(text string) (hclog.Level, error) {
	name := strings.ToLower(strings.TrimSpace(text))
	l := hclog.LevelFromString(cmp.Or(logLevels[name], name))
	if l == hclog.NoLevel {
		return l, fmt.Errorf("log level %q: trace, debug, info, warn and error are allowed", text)
	}
	return l, nil
}

func (f *serverFlags) registerLogFile(c *cobra.Command) {
	fl := c.Flags()
	fl.StringVar(&f.logFile.Path, "log-file", "", "also write the log to this file")
	fl.Int64Var(&f.logFile.MaxBytes, "log-rotate-bytes", 0, "start a new log file at this size")
	fl.DurationVar(&f.logFile.MaxAge, "log-rotate-duration", 0, "start a new log file after this time (default 24h)")
	fl.IntVar(&f.logFile.MaxFiles, "log-rotate-max-files", 0,
		"number of old log files to keep; -1 keeps none (default all)")
}

// overrideLogFile returns c with the values of the flags that are set.
func (f *serverFlags) overrideLogFile(c logfile.Config) logfile.Config {
	return logfile.Config{
		Path: cmp.Or(f.logFile.Path, c.Path), MaxBytes: cmp.Or(f.logFile.MaxBytes, c.MaxBytes),
		MaxAge: cmp.Or(f.logFile.MaxAge, c.MaxAge), MaxFiles: cmp.Or(f.logFile.MaxFiles, c.MaxFiles),
	}
}
