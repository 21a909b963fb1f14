package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"github.com/tokengrove/grove/test/sample"
)

var (
	seed  = flag.Uint64("sim.seed", 0, "run this seed only (0: seeds 1 to -sim.runs)")
	steps = flag.Int("sim.steps", 500, "log entries of one run")
	runs  = flag.Int("sim.runs", 0, "seeds to run (0: 100, and 1 with -short)")
	logs  = flag.String("sim.logs", "", "the folder into which TestWriteLogs writes")
)

// TestApprovalOfALockedRequestIsLocked repeats a seed in which the requester has locked her login before the
// approval. A replica that had restored a snapshot counted other approvals than the rest.
func TestApprovalOfALockedRequestIsLocked(t *testing.T) {
	if _, err := Run(97, 500); err != nil {
		t.Fatal(err)
	}
}

// TestSim needs 100,000 commands or more: 100 seeds of 500 entries of 1 to 4 commands.
func TestSim(t *testing.T) {
	if *runs == 0 {
		*runs = sample.Size(100, 3)
		if testing.Short() {
			*runs = 1
		}
	}
	if *seed != 0 {
		if _, err := Run(*seed, *steps); err != nil {
			t.Fatal(err)
		}
		return
	}
	var total atomic.Int64
	t.Run("seeds", func(t *testing.T) {
		for i := range *runs {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				n, err := Run(uint64(i+1), *steps)
				if err != nil {
					t.Error(err)
				}
				total.Add(int64(n))
			})
		}
	})
	sum := total.Load()
	t.Logf("%d commands in %d runs", sum, *runs)
	if *steps**runs >= 41_000 && sum < 100_000 {
		t.Errorf("%d commands, want 100000 or more", sum)
	}
}

// TestWriteLogs writes a log for each seed, which scripts/same-state applies with two builds. Without a
// folder, it tries one seed.
func TestWriteLogs(t *testing.T) {
	folder, seeds := *logs, *runs
	if folder == "" {
		folder, seeds = t.TempDir(), 1
	}
	for seed := 1; seed <= seeds; seed++ {
		log, err := Log(uint64(seed), *steps)
		if err != nil || len(log) <= *steps {
			t.Fatalf("seed %d: got %d entries and the error %v, want more than %d", seed, len(log), err, *steps)
		}
		content, err := cbor.Marshal(log)
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, fmt.Sprint("sim-", seed)), content, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
