package e2e

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// buildShiftable builds a server whose clock can be shifted. It names another release than the usual one.
var buildShiftable = sync.OnceValues(func() (string, error) {
	usual, err := e2etest.Build() // its folder is removed after the tests
	if err != nil {
		return "", err
	}
	dir := filepath.Join(filepath.Dir(usual), "chaos")
	return grovetest.Build(dir, "-tags=chaos", "-ldflags=-s -X main.version=0.0.0-chaos")
})

// shiftClock makes a node start with a clock that runs from the given time. set changes that clock.
func shiftClock(t *testing.T, node *grovetest.Node, at time.Time) (set func(time.Time)) {
	t.Helper()
	bin, err := buildShiftable()
	if err != nil {
		t.Fatal(err)
	}
	offset := filepath.Join(t.TempDir(), "offset")
	node.Binary, node.Env = bin, []string{"GROVE_TEST_CLOCK_OFFSET_FILE=" + offset, "AWS_EC2_METADATA_DISABLED=true"}
	set = func(to time.Time) {
		cmdtest.WriteFile(t, offset+".new", time.Until(to).String())
		if err := os.Rename(offset+".new", offset); err != nil { // never an empty file
			t.Fatal(err)
		}
	}
	set(at)
	return set
}

// startAt starts one node whose clock runs from the given time. setClock moves the clock forward.
func startAt(t *testing.T, at time.Time) (c *cluster, setClock func(time.Time)) {
	t.Helper()
	c = newCluster(t, 1)
	writeOffset := shiftClock(t, c.Nodes[0], at)
	c.Restart(c.Nodes...)
	c.Initialize()
	return c, func(to time.Time) {
		writeOffset(to)
		c.Await("the clock has moved", func() bool {
			a, _ := e2etest.Call(c.Nodes[0], "GET", "sys/health", "", nil) // no body after an error
			now, _ := a.Body["server_time_utc"].(float64)
			return int64(now) >= to.Unix()
		})
	}
}
