package health

import (
	"time"

	"github.com/tokengrove/grove/fsm"
)

// A node is starved if work waits for a processor although the process uses little of one. The wait alone
// proves nothing, because a node that serves at its full speed has a queue too.
const (
	// starvedWait is a mean that includes the many steps that follow each other at once. A request waits far
	// longer at each of its own.
	starvedWait = 20 * time.Millisecond
	starvedUse  = 0.5
)

var starvation = problemf(fsm.CauseBehind, "this node lags because it gets too little processor time: "+
	"check its limit of CPU, and the other processes of its machine")

func (p Processors) areScarce() bool { return p.Wait >= starvedWait && p.Used < starvedUse }

// beginsToStarve reports whether the node lags for want of processor time, beside a healthy quorum that has enough.
// The voters that report starvation are therefore a minority.
//
// Starvation lasts while the processors are scarce, whatever the age of the state is. That age falls whenever one
// read is lucky, while most requests take many times as long.
func (o *observation) beginsToStarve() bool {
	faster := 0
	for _, in := range o.voters {
		if !in.Problem.Exists() && in.ProcessorWait > 0 && in.ProcessorWait*slowFactor < o.Processors.Wait {
			faster++
		}
	}
	lags := o.Status.StateAge > overdueAge && o.Status.StateAge != fsm.UnknownAge
	return lags && o.Processors.areScarce() && faster > o.Status.CountVoters()/2
}
