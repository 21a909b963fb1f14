package sim

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
)

var featureRuns = flag.Int("sim.features", 8, "seeds of the simulations of takeovers and retained mounts")

// featureRun is a simulation of one feature at the newest cluster version.
type featureRun struct {
	*run
	r      *rand.Rand
	serial uint64
	// cases counts the situations that the runs have reached.
	cases map[string]int
}

// simulateFeature calls simulate for each seed. Together, the default seeds must reach all cases.
func simulateFeature(t *testing.T, simulate func(*featureRun) error, cases ...string) {
	first, last, reached := uint64(1), uint64(*featureRuns), map[string]int{}
	if *seed != 0 {
		first, last = *seed, *seed
	}
	for s := first; s <= last; s++ {
		f := &featureRun{run: newRun(s), r: rand.New(rand.NewPCG(s, 120)), cases: reached}
		err := f.start()
		if err == nil {
			err = f.send(&fsm.SetClusterVersion{Version: fsm.ClusterVersion}, 0)
		}
		if err == nil {
			err = simulate(f)
		}
		if err != nil {
			t.Fatalf("seed %d, entry %d: %v", s, f.index, err)
		}
	}
	t.Log(reached)
	for _, want := range cases {
		if reached[want] == 0 && last-first >= 7 {
			t.Errorf("no run has reached the case %q", want)
		}
	}
}

// send applies a command in an entry of its own, also to a replica that has restored the previous index.
func (f *featureRun) send(c fsm.Command, want fsm.Code) error {
	it, err := item(0, c)
	if err != nil {
		return err
	}
	results, err := f.apply(fsm.Group{Items: []fsm.Item{it}})
	if err == nil {
		err = cmp.Or(compare(outcome{code: want, uses: -1}, results[0]), f.machine.Check(), f.compareReplica())
	}
	if err != nil {
		return fmt.Errorf("%T: %w", c, err)
	}
	return nil
}

func (f *featureRun) root() fsm.Caller {
	return fsm.Caller{Token: f.gen.root, Epoch: f.machine.Epoch()}
}

// newName returns a name that no earlier call has returned.
func (f *featureRun) newName(prefix string) string {
	f.serial++
	return fmt.Sprint(prefix, f.serial)
}

// dueRevocations returns the turn of each lease whose resource a worker would remove now.
func (f *featureRun) dueRevocations() map[string]uint64 {
	due := map[string]uint64{}
	isDue := func(l *lease.Lease) bool { return l.State == lease.Revoking && l.Revocation.Next <= f.model.at }
	for _, r := range f.machine.Leases().Revocations("", 1<<20, f.model.at, isDue) {
		due[r.ID] = r.Revocation.Turn
	}
	return due
}
