package cluster

import (
	"time"

	"github.com/tokengrove/grove/cluster/clockskew"
	"github.com/tokengrove/grove/cluster/internal/expiry"
	"github.com/tokengrove/grove/cluster/replica"
	"github.com/tokengrove/grove/fsm/token"
)

// clusterClock tells cluster time, and makes sure that the log gets an entry after each noted
// deadline.
type clusterClock struct {
	clocks  *clockskew.Monitor
	replica *replica.Replica
	stamper *expiry.Stamper
}

// Now returns cluster time, which decides all deadlines. It always runs, whatever the local clock does, and
// goes back only when a standby is promoted. Calendar translates it to real time.
func (c *clusterClock) Now() time.Time { return c.clocks.Now() }

// stampEntry returns the time for a new entry. An entry that follows an uncommitted promotion gets
// the time of the promoted state, because the node's clock still runs on the time of the standby.
func (c *clusterClock) stampEntry() (token.Instant, bool) {
	if restored := c.replica.RestoredTime(); restored != nil && restored.Epoch != c.clocks.Clock().Epoch() {
		return restored.Stamp, true
	}
	return c.clocks.Stamp()
}

// RealNow returns the time that the clocks of a majority of the voters read. Until the node has caught up
// with a leader, it returns the local clock.
func (c *clusterClock) RealNow() time.Time { return c.clocks.RealNow() }

// Calendar translates between the time of Now and real time. It does not need the machine's lock.
func (c *clusterClock) Calendar() token.Calendar { return c.clocks.Calendar() }

// TimeInDoubt returns how far Now may lag behind the true cluster time. pause is 0, unless all
// voters were off and no majority of them has agreed on the time yet. since is the cluster time at
// which the voters resumed; deadlines that were set later are not in doubt.
func (c *clusterClock) TimeInDoubt() (pause time.Duration, since token.Instant) {
	d := c.clocks.Clock().Doubt()
	return d.Pause, d.Since
}

// NoteDeadline makes sure that the log gets an entry soon after a deadline, which may have passed
// already. A credential with that deadline then stays expired even if the cluster restarts with
// clocks that are behind. A deadline of 0 means never, and is ignored.
func (c *clusterClock) NoteDeadline(deadline token.Instant) { c.stamper.NoteDeadline(deadline) }
