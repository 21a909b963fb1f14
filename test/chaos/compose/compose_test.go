package compose

import (
	"context"
	"errors"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
)

var (
	containers = flag.Bool("containers", false, "run the tests that need root and Docker")
	binary     = flag.String("binary", "", "absolute path of a static server to test instead of building one")
)

// effects maps a kind of fault to a check that runs while the fault is active. Kinds without a
// visible effect have no entry.
var effects = map[string]func(t *testing.T, v *faultTarget, s fault.Step){
	fault.Kill:           checkDown,
	fault.RollingRestart: checkDown,
	fault.Replace:        checkReplaced,
	fault.Blackout:       checkNoAnswer,
	fault.Pause:          checkNoAnswer,
	fault.RestartStorm:   checkDown,
	fault.Partition:      checkNoAnswer,
	fault.Deaf:           checkNoAnswer,
	fault.Mute:           checkNoAnswer,
	fault.RefuseIn:       checkMissesWrites,
	fault.RefuseOut:      checkNoAnswer,
	fault.Slow:           checkSlowNetwork,
	fault.DiskFull:       checkDiskFull,
	fault.Damage:         checkDown,
	fault.CrashImage:     checkDown,
	fault.SlowDisk:       checkSlowDisk,
	fault.Move:           checkDown,
	fault.Swap:           checkNoAnswer,
	fault.Renumber:       checkNoAnswer,
}

// TestEachKind injects each kind of fault once into three containers. The fault must have its
// effect, and the nodes must recover after healing.
func TestEachKind(t *testing.T) {
	c := newCluster(t)
	if _, err := c.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	v := (*faultTarget)(c)
	for i, kind := range fault.Kinds() {
		t.Run(kind, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			start := time.Now()
			s := fault.Step{Number: i + 1, Kind: kind, Nodes: []int{1}, Level: 80}
			switch kind {
			case fault.Bridge, fault.Ring, fault.Renumber, fault.AllDisksStall, fault.AllDisksFull:
				s.Nodes = []int{1, 0, 2}
			case fault.Blackout, fault.Swap:
				s.Nodes = []int{1, 0}
			case fault.MostClocks:
				s.Nodes, s.Shift = []int{1, 0}, time.Minute
			}
			err := v.Inject(ctx, s)
			if err == nil && effects[kind] != nil {
				effects[kind](t, v, s)
			}
			if err := errors.Join(err, v.Heal(ctx, s), v.Await(ctx, (*Cluster)(v).numbers()), v.awaitVoters(ctx)); err != nil {
				t.Fatal(err)
			}
			t.Logf("%v", time.Since(start).Round(time.Millisecond))
		})
	}
}

// newCluster returns three containers that are not started yet, or skips the test.
func newCluster(t *testing.T) *Cluster {
	t.Helper()
	if !*containers {
		t.Skip("needs root and Docker: go test ./test/chaos/compose -containers")
	}
	if _, err := run(t.Context(), "docker", "info"); err != nil || os.Geteuid() != 0 {
		t.Skip("NO DOCKER, OR NOT ROOT: NO CONTAINERS ARE TESTED")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(Config{Root: root, Size: 3, DiskBytes: 96 << 20, Binary: *binary, Logf: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Stop(); err != nil {
			t.Error(err)
		}
		if _, err := os.Stat(c.dir); err == nil {
			t.Errorf("%s is left", c.dir)
		}
	})
	return c
}

// read sends node n a read that requires contact with the leader.
func read(v *faultTarget, n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	return v.nodes[n].call(ctx, http.MethodGet, "auth/token/lookup-self", v.token, nil, nil)
}

func checkDown(t *testing.T, v *faultTarget, s fault.Step) {
	if err := read(v, s.Nodes[0]); err == nil {
		t.Error("the node answers")
	}
	if err := v.Await(t.Context(), []int{0, 2}); err != nil {
		t.Error(err)
	}
}

// checkNoAnswer checks a node that cannot reach a majority and therefore must not answer.
func checkNoAnswer(t *testing.T, v *faultTarget, s fault.Step) {
	if err := read(v, s.Nodes[0]); err == nil {
		t.Error("the node answers")
	}
}

// checkMissesWrites checks a node that the others cannot reach. They commit a write without it.
func checkMissesWrites(t *testing.T, v *faultTarget, s fault.Step) {
	err := v.nodes[0].call(t.Context(), http.MethodPost, "auth/token/create", v.token, map[string]any{"ttl": "1h"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	checkDown(t, v, s)
}

func checkReplaced(t *testing.T, v *faultTarget, s fault.Step) {
	checkDown(t, v, s)
	if left, err := os.ReadDir(v.nodes[s.Nodes[0]].data()); err != nil || len(left) > 0 {
		t.Errorf("on the disk that was wiped: %v, %v", left, err)
	}
	voters, err := v.nodes[0].servers(t.Context(), v.token)
	if _, in := voters[v.nodes[s.Nodes[0]].name]; in || err != nil {
		t.Errorf("the node was taken out; members: %v, %v", voters, err)
	}
}

// checkSlowNetwork checks the latency under a delay of 170 ms in each direction. A follower needs
// one round trip to the leader, and the leader needs one to the followers.
func checkSlowNetwork(t *testing.T, v *faultTarget, s fault.Step) {
	var times []time.Duration
	for range 3 {
		start := time.Now()
		if err := v.Await(t.Context(), s.Nodes); err != nil {
			t.Fatal(err)
		}
		times = append(times, time.Since(start))
	}
	if fastest := slices.Min(times); fastest < 250*time.Millisecond {
		t.Errorf("reads took %v over a slow line", times)
	}
}

// checkSlowDisk checks a node whose syncs take 420 ms. It serves a write that was made on another
// node only after the write is synced to its own log.
func checkSlowDisk(t *testing.T, v *faultTarget, s fault.Step) {
	start := time.Now()
	token := createToken(t, v.nodes[0], v.token)
	if err := v.nodes[s.Nodes[0]].call(t.Context(), http.MethodGet, "auth/token/lookup-self", token, nil, nil); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < 400*time.Millisecond {
		t.Errorf("a write took %v to a node with a slow disk", took)
	}
}

func checkDiskFull(t *testing.T, v *faultTarget, s fault.Step) {
	if err := os.WriteFile(filepath.Join(v.nodes[s.Nodes[0]].data(), "more"), make([]byte, 1<<16), 0o600); err == nil {
		t.Error("there is room on the disk")
	}
}
