package cluster

import (
	"context"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
)

// Now returns cluster time, which decides all deadlines. It always runs, whatever the local clock does, and
// goes back only when a standby is promoted. Calendar translates it to real time.
func (n *Node) Now() time.Time { return n.clocks.Now() }

// stampEntry returns the time for a new entry. An entry that follows an uncommitted promotion gets the time of the
// promoted state, because the node's clock still has that of the standby.
func (n *Node) stampEntry() (token.Instant, bool) {
	if restored := n.replica.RestoredTime(); restored != nil && restored.Epoch != n.clocks.Clock().Epoch() {
		return restored.Stamp, true
	}
	return n.clocks.Stamp()
}

// RealNow returns the time that the clocks of a majority of the voters read. Until the node has caught up
// with a leader, it returns the local clock.
func (n *Node) RealNow() time.Time { return n.clocks.RealNow() }

// Calendar translates between the time of Now and real time. It does not need the machine's lock.
func (n *Node) Calendar() token.Calendar { return n.clocks.Calendar() }

// TimeInDoubt returns how much later than Now it may be. That is 0, unless all voters were off and no
// majority of them has agreed on the time yet. Deadlines that were set after since are not in doubt.
func (n *Node) TimeInDoubt() (pause time.Duration, since token.Instant) {
	d := n.clocks.Clock().Doubt()
	return d.Pause, d.Since
}

// stamp records the present time in the log.
func (n *Node) stamp(ctx context.Context) {
	if _, err := n.Propose(ctx, &fsm.Tick{}); err != nil {
		n.cfg.Logger.Debug("failed to record the time in the log", "error", err)
	}
}
