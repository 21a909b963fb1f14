package livelog

import (
	"bytes"
	"slices"

	"github.com/hashicorp/go-hclog"
)

// A follower's lines wait in a queue of maxWaitingLines, and are cut at maxLineBytes.
const (
	maxWaitingLines = 512
	maxLineBytes    = 16 << 10
)

// follower queues the lines for one client. Log.mu guards its fields.
type follower struct {
	level     hclog.Level
	formatter hclog.SinkAdapter
	lines     chan []byte
	dropped   int // since the last line in the queue
}

// Follow returns the lines of that level or above from now on, until stop is called.
func (l *Log) Follow(level, format string) (lines <-chan []byte, stop func(), err error) {
	f := &follower{lines: make(chan []byte, maxWaitingLines)}
	if f.level, err = parseRequestedLevel(level); err != nil {
		return nil, nil, err
	}
	asJSON, err := isJSON(format)
	if err != nil {
		return nil, nil, err
	}
	f.formatter = newFormatter(f, asJSON)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.followers = append(l.followers, f)
	l.announceLowestLevel()
	return f.lines, func() { l.remove(f) }, nil
}

func (l *Log) remove(f *follower) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.followers = slices.DeleteFunc(l.followers, func(other *follower) bool { return other == f })
	l.announceLowestLevel()
}

func (f *follower) accept(name string, level hclog.Level, message string, args ...any) {
	switch {
	case level < f.level:
		return
	case len(f.lines) > maxWaitingLines-2: // a line may need two places
		f.dropped++
		return
	case f.dropped > 0:
		f.formatter.Accept("grove", hclog.Warn, "dropped lines, because this client reads too slowly", "lines", f.dropped)
		f.dropped = 0
	}
	f.formatter.Accept(name, level, message, args...)
}

// Write queues a formatted line. It does not block, because accept has seen a free place.
func (f *follower) Write(line []byte) (int, error) {
	if len(line) > maxLineBytes {
		f.lines <- slices.Concat(line[:maxLineBytes], []byte("…\n"))
	} else {
		f.lines <- bytes.Clone(line)
	}
	return len(line), nil
}
