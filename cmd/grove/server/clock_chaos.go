//go:build chaos

package server

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/cmd/grove/process"
)

// offsetVariable names a file that holds this node's clock offset, such as "-15s". A missing or
// empty file means no offset.
const offsetVariable = "GROVE_TEST_CLOCK_OFFSET_FILE"

// offsetReloadInterval is how long the offset is cached.
const offsetReloadInterval = 200 * time.Millisecond

// clock returns the system clock shifted by the offset file, or nil if no file is configured.
func clock(env *process.Env, log hclog.Logger) func() time.Time {
	file := env.Getenv(offsetVariable)
	if file == "" {
		return nil
	}
	log.Warn("this binary is built for tests: its clock can be shifted", "file", file)
	return (&shiftedClock{file: file, log: log}).now
}

// shiftedClock adds the offset in a file to the system time.
type shiftedClock struct {
	file string
	log  hclog.Logger

	mu     sync.Mutex // guards the rest
	offset time.Duration
	read   time.Time
}

// now strips the monotonic reading, so that time differences include the clock's jumps.
func (c *shiftedClock) now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if now.Sub(c.read) >= offsetReloadInterval {
		c.read = now
		c.load()
	}
	return now.Add(c.offset).Round(0)
}

func (c *shiftedClock) load() {
	b, err := os.ReadFile(c.file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.log.Error("cannot read the clock offset, keeping the previous one", "file", c.file, "error", err)
		return
	}
	var d time.Duration
	if text := strings.TrimSpace(string(b)); text != "" {
		if d, err = time.ParseDuration(text); err != nil {
			c.log.Error("invalid clock offset, keeping the previous one: want a duration such as -15s", "file", c.file,
				"error", err)
			return
		}
	}
	if d != c.offset {
		c.log.Warn("clock offset changed", "from", c.offset, "to", d)
		c.offset = d
	}
}
