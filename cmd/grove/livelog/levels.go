package livelog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
)

// Configure sets the level of the configuration, and gives it to all parts.
func (l *Log) Configure(level hclog.Level) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.configured = level
	l.assign("", level)
}

// Levels returns the level of each part.
func (l *Log) Levels() map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	names := map[string]string{}
	for part, level := range l.levels {
		names[part] = level.String()
	}
	return names
}

// SetLevel changes the level of a part, or of all parts if part is "". The level "" is that of the configuration.
func (l *Log) SetLevel(part, level string) error {
	parsed, err := parseRequestedLevel(level)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.levels[part]; !known && part != "" {
		return fmt.Errorf("logger %.64q not found: the loggers are %s", part,
			strings.Join(slices.Sorted(maps.Keys(l.levels)), ", "))
	}
	if level == "" {
		parsed = l.configured
	}
	l.assign(part, parsed)
	return nil
}

func (l *Log) assign(part string, level hclog.Level) {
	for name := range l.levels {
		if part == "" || name == part {
			l.levels[name] = level
		}
	}
	l.announceLowestLevel()
}

// announceLowestLevel tells the callers of IsTrace and GetLevel which lines have a reader.
func (l *Log) announceLowestLevel() {
	lowest := hclog.Info // for Recent
	for _, level := range l.levels {
		lowest = min(lowest, level)
	}
	for _, f := range l.followers {
		lowest = min(lowest, f.level)
	}
	l.logger.SetLevel(lowest)
}
