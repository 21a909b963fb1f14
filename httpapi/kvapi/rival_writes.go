package kvapi

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
)

// A write carries bindings for some versions after the one that its node knows. If more writes than that
// overtake it, it needs a read barrier and another attempt. At a distant node, that costs three round trips, and
// all writes of two round trips overtake it. A node therefore estimates their number for each secret.

// maxExpectedRivals limits what a write pays for the rivals of another secret with the same hash.
const maxExpectedRivals = 1024

// rivalTable holds the estimates. Secrets share them by the hash of their path.
type rivalTable struct {
	seed  maphash.Seed
	slots [1024]rivalWrites
}

func newRivalTable() *rivalTable { return &rivalTable{seed: maphash.MakeSeed()} }

func (t *rivalTable) of(path fsm.SecretPath) *rivalWrites {
	return &t.slots[maphash.Comparable(t.seed, path)%uint64(len(t.slots))]
}

// rivalWrites estimates how many writes overtake the next one of a secret.
type rivalWrites struct {
	running atomic.Int32 // on this node
	recent  atomic.Int32 // the most that have overtaken a recent write, from any node
}

// enter counts a write until leave, and returns the number of rivals that it should expect.
func (r *rivalWrites) enter() int {
	return int(min(max(r.running.Add(1)-1, r.recent.Load()), maxExpectedRivals))
}

func (r *rivalWrites) leave() { r.running.Add(-1) }

// record notes the writes that have overtaken one. Earlier figures fade by an eighth. A concurrent call may
// overwrite the result, which is only an estimate.
func (r *rivalWrites) record(overtaken uint64) {
	r.recent.Store(max(int32(min(overtaken, maxExpectedRivals)), r.recent.Load()*7/8))
}
