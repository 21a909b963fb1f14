package check

import (
	"fmt"
	"math"
	"time"

	"github.com/tokengrove/grove/test/chaos/fault"
	"github.com/tokengrove/grove/test/chaos/history"
)

// fullDiskViolations checks that the nodes refuse only writes while all disks are full; see docs/health.md. The
// injection may restart a node, and ends when every node serves reads.
func (x *index) fullDiskViolations() (found []Violation) {
	noRestore := outsideRestores(x.h, math.MaxInt64)
	for _, e := range x.h.Events {
		if e.Kind != fault.AllDisksFull {
			continue
		}
		reads := x.freeReads(e.Injected, x.firstRoom(e.Injected, e.Healing))
		for _, o := range reads {
			if !noRestore.Available(0, o.Invoke, o.Return) {
				continue
			}
			if x.judged.add(caseReadOnFullDisks, o.Number); o.Failed() {
				text := fmt.Sprintf("a %s needs no room, and got an error from node %d while all disks were full: %d %s",
					o.Kind, o.Node, o.Answer.Status, o.Answer.Error)
				found = append(found, Violation{"P10", o.Token, text, proof(o)})
			}
		}
	}
	return found
}

// firstRoom returns the start of the first creation that succeeds after from, or to if that is earlier. A snapshot can
// make room at a quorum. A node that is still full then uses up its reserve, and may refuse reads.
func (x *index) firstRoom(from, to time.Duration) time.Duration {
	for i := range x.h.Operations {
		if o := &x.h.Operations[i]; o.Kind == history.Create && o.Outcome == history.Applied && from < o.Invoke {
			to = min(to, o.Invoke)
		}
	}
	return to
}

// freeReads returns the consistent reads and the uses of unlimited tokens within an interval.
func (x *index) freeReads(from, to time.Duration) (reads []*history.Operation) {
	unlimited := map[history.Token]bool{}
	for i := range x.h.Operations {
		o := &x.h.Operations[i]
		if o.Kind == history.Create {
			unlimited[o.Token] = o.Request.Uses == 0
		}
		isFree := isConsistentRead(o) || (o.Kind == history.Use && unlimited[o.Token])
		if isFree && from < o.Invoke && o.Return < to {
			reads = append(reads, o)
		}
	}
	return reads
}
