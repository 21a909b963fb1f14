// Package livelog is the log of a server. Its levels can change while the server runs, and clients can
// follow it at a level of their own.
//
// Contract: no line that leaves the package contains a token in Grove's form. A follower never delays the
// code that logs: a slow one loses lines, and is told how many.
package livelog

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/fsm/token"
)

// maxRecentBytes bounds the lines that Recent returns.
const maxRecentBytes = 1 << 20

// core is the part of the server that has all lines of no other part.
const core = "core"

// partsByName maps the names of sub-loggers to the parts that have a level of their own.
var partsByName = map[string]string{
	"autopilot": "autopilot", "plugin": "plugin", "raft": "raft", "raft-net": "raft", "snapshot": "snapshot",
	"wal": "wal", "log": "wal",
}

// Log distributes the lines of its Logger. It is safe for concurrent use.
type Log struct {
	logger hclog.InterceptLogger

	mu         sync.Mutex
	output     hclog.SinkAdapter
	configured hclog.Level
	levels     map[string]hclog.Level // by part
	followers  []*follower
	recorder   hclog.SinkAdapter // writes to recent
	recent     recentLines
}

// New returns a log that writes to out. Empty texts select the level info and the standard format.
func New(out io.Writer, level, format string) (*Log, error) {
	configured, err := ParseLevel(level)
	if err != nil {
		return nil, err
	}
	asJSON, err := isJSON(format)
	if err != nil {
		return nil, err
	}
	l := &Log{output: newFormatter(out, asJSON), levels: map[string]hclog.Level{core: configured}}
	for _, part := range partsByName {
		l.levels[part] = configured
	}
	l.recorder = newFormatter(&l.recent, false)
	// The logger writes nothing itself. Its level only tells callers whether a line is worth preparing.
	l.logger = hclog.NewInterceptLogger(&hclog.LoggerOptions{
		Name: "grove", Output: io.Discard, Exclude: func(hclog.Level, string, ...any) bool { return true },
	})
	l.logger.RegisterSink(l)
	l.Configure(configured)
	return l, nil
}

// levelAliases maps Vault's names of levels to those of hclog.
var levelAliases = map[string]string{"": "info", "notice": "info", "warning": "warn", "err": "error"}

// ParseLevel parses the name of a level.
func ParseLevel(text string) (hclog.Level, error) {
	name := strings.ToLower(strings.TrimSpace(text))
	level := hclog.LevelFromString(cmp.Or(levelAliases[name], name))
	if level == hclog.NoLevel {
		return level, levelError(text)
	}
	return level, nil
}

// parseRequestedLevel parses the level in a request. Only the configuration may turn the log off.
func parseRequestedLevel(text string) (hclog.Level, error) {
	level, err := ParseLevel(text)
	if level == hclog.Off {
		return level, levelError(text)
	}
	return level, err
}

func levelError(text string) error {
	return fmt.Errorf("log level %.64q: trace, debug, info, warn and error are allowed", text)
}

func isJSON(format string) (bool, error) {
	format = strings.ToLower(format)
	if !slices.Contains([]string{"", "standard", "json"}, format) {
		return false, fmt.Errorf("log format %.64q: standard and json are allowed", format)
	}
	return format == "json", nil
}

// newFormatter returns a sink that writes every line to out, each with one call.
func newFormatter(out io.Writer, asJSON bool) hclog.SinkAdapter {
	return hclog.NewSinkAdapter(&hclog.LoggerOptions{Level: hclog.Trace, Output: tokenlessWriter{out}, JSONFormat: asJSON})
}

// tokenlessWriter keeps the tokens that clients have put into paths and names out of the log, and also the
// passwords and queries in URLs.
type tokenlessWriter struct{ out io.Writer }

var (
	urlPassword = regexp.MustCompile(`(://[^\s/:"]*):[^\s/"]*@`)
	urlQuery    = regexp.MustCompile(`(://[^\s"?]*)\?[^\s"\\]+`)
)

func (w tokenlessWriter) Write(line []byte) (int, error) {
	masked := urlPassword.ReplaceAll(line, []byte("$1:(password)@"))
	masked = urlQuery.ReplaceAll(masked, []byte("$1?(query)"))
	_, err := w.out.Write(token.ReplaceIDs(masked, func(token.ID) string { return "(token)" }))
	return len(line), err
}

// Logger returns the logger for the parts of the server. Its method SetLevel has no effect on any output.
func (l *Log) Logger() hclog.Logger { return l.logger }

// Accept implements hclog.SinkAdapter.
func (l *Log) Accept(name string, level hclog.Level, message string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	written := level >= l.levels[partOf(name)]
	if written {
		l.output.Accept(name, level, message, args...)
	}
	if written || level >= hclog.Info {
		l.recorder.Accept(name, level, message, args...)
	}
	for _, f := range l.followers {
		f.accept(name, level, message, args...)
	}
}

func partOf(loggerName string) string {
	for name := range strings.SplitSeq(loggerName, ".") {
		if part, ok := partsByName[name]; ok {
			return part
		}
	}
	return core
}

// Recent returns the latest lines of the output, and those of the level info or above that the output has omitted.
func (l *Log) Recent() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Clone(l.recent)
}

// recentLines keeps between half and all of maxRecentBytes once that much was written.
type recentLines []byte

func (r *recentLines) Write(line []byte) (int, error) {
	if *r = append(*r, line...); len(*r) > maxRecentBytes {
		_, kept, _ := bytes.Cut((*r)[len(*r)-maxRecentBytes/2:], []byte("\n"))
		*r = bytes.Clone(kept)
	}
	return len(line), nil
}
