package plugin

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"
)

// A plugin may log a burst as long as a stack trace, and then a few lines each second.
const (
	maxLineLength  = 4 << 10
	burstOfLines   = 200
	linesPerSecond = 10
)

// outputLog is an io.Writer that copies the output of a plugin to the server's log, line by line.
// It outlasts restarts, so that a crashing plugin gets no more room than a running one.
type outputLog struct {
	log hclog.Logger
	now func() time.Time

	mu      sync.Mutex
	line    []byte
	limiter *rate.Limiter
	dropped int
}

func newOutputLog(log hclog.Logger) *outputLog {
	return &outputLog{log: log, now: time.Now, limiter: rate.NewLimiter(linesPerSecond, burstOfLines)}
}

func (o *outputLog) Write(b []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for part := range bytes.Lines(b) {
		o.line = append(o.line, part[:min(len(part), maxLineLength-len(o.line))]...)
		if part[len(part)-1] == '\n' {
			o.logLine()
		}
	}
	return len(b), nil
}

// flush logs an unfinished line.
func (o *outputLog) flush() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.logLine()
}

func (o *outputLog) logLine() {
	level, fields := parseLine(bytes.TrimSpace(o.line))
	o.line = o.line[:0]
	if fields == nil || level < o.log.GetLevel() {
		return
	}
	if !o.limiter.AllowN(o.now(), 1) {
		o.dropped++
		return
	}
	if o.dropped > 0 {
		fields, o.dropped = append(fields, "dropped_lines", o.dropped), 0
	}
	o.log.Log(level, "plugin output", fields...)
}

// parseLine returns the level and the fields for a line, or no fields for an empty one. The SDKs write
// JSON. Other text, such as a panic, counts as a warning.
func parseLine(line []byte) (hclog.Level, []any) {
	if len(line) == 0 {
		return hclog.NoLevel, nil
	}
	var entry map[string]any
	_ = json.Unmarshal(line, &entry)
	message, isEntry := entry["@message"].(string)
	if !isEntry {
		return levelOfText(line), []any{"text", strings.ToValidUTF8(string(line), "?")}
	}
	name, _ := entry["@level"].(string)
	level := hclog.LevelFromString(name)
	if level == hclog.NoLevel || level == hclog.Off {
		level = hclog.Info
	}
	fields := []any{"text", message}
	for _, key := range slices.Sorted(maps.Keys(entry)) {
		if !strings.HasPrefix(key, "@") {
			fields = append(fields, "plugin."+key, entry[key])
		}
	}
	return level, fields
}

// levelOfText finds the level in hclog's text format, or in its JSON after that was truncated. Lines for
// debugging may contain secrets, and must not rise to a level that is logged by default.
func levelOfText(line []byte) hclog.Level {
	start := strings.ToLower(string(line[:min(len(line), 48)]))
	for level := hclog.Trace; level <= hclog.Error; level++ {
		if strings.Contains(start, "["+level.String()+"]") || strings.Contains(start, `"@level":"`+level.String()) {
			return level
		}
	}
	return hclog.Warn
}
