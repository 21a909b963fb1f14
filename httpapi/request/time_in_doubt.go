package request

import (
	"net/http"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Timekeeper is implemented by a Store whose nodes have their own clocks. Its methods do not block, and
// may be called inside a view.
type Timekeeper interface {
	// TimeInDoubt returns by how much the true time may be later than Node.Now. The doubt arises when
	// all voters were off, and their clocks disagree after the restart. Deadlines that were set after
	// since are not in doubt.
	TimeInDoubt() (pause time.Duration, since token.Instant)
	// NoteDeadline asks for a log entry soon after a deadline that causes no entry by itself.
	NoteDeadline(deadline token.Instant)
}

// ErrInDoubt is the refusal of ClockGate.
var ErrInDoubt = apierror.New(http.StatusServiceUnavailable, "the credential or lease may have expired while the cluster "+
	"was off, and the clocks of the voters disagree: correct the clock that sys/health names, or start the other voters")

// doubtfulUntil returns the latest possible current time, for judging a deadline that was set at the
// instant set. It returns 0 if Node.Now is certain for that deadline.
func (c Clock) doubtfulUntil(set token.Instant) token.Instant {
	if clock := c.node.store.clock; clock != nil {
		if pause, since := clock.TimeInDoubt(); pause > 0 && set <= since {
			return c.now.Add(pause)
		}
	}
	return 0
}

// inDoubt reports whether a live token has expired by the clock of one voter. batch is nil for a service token.
func (c Clock) inDoubt(v fsm.ScopeView, rec *token.Record, batch *fsm.BatchToken) bool {
	set := max(rec.Created, rec.Renewed)
	if batch != nil {
		set = batch.Resumed // no entry has recorded Created, which may be later than the last stamp
	}
	switch latest := c.doubtfulUntil(set); {
	case latest == 0:
		return false
	case batch != nil:
		return !fsm.AcrossNamespaces(v).BatchAlive(batch, latest)
	default:
		return rec.Expired(latest) || !fsm.AcrossNamespaces(v).Tokens().IsAlive(rec.Hash, latest)
	}
}

// CheckDoubt returns ErrInDoubt if ClockGate would refuse a live token. It must not be called inside a view.
func (ts Tokens) CheckDoubt(rec *token.Record) error {
	doubtful := ts.rq.Clock().CheckDeadline(max(rec.Created, rec.Renewed), rec.Deadline) != nil
	if !doubtful && rec.Type != token.Batch && ts.rq.Clock().doubtfulUntil(rec.Created) != 0 {
		ts.rq.Scope().View(func(v fsm.ScopeView) { doubtful = ts.rq.Clock().inDoubt(v, rec, nil) })
	}
	if doubtful {
		return ErrInDoubt
	}
	return nil
}

// CheckDeadline returns ErrInDoubt if the deadline has passed by the clock of one voter. set is the
// instant at which the deadline was set.
func (c Clock) CheckDeadline(set, deadline token.Instant) error {
	if latest := c.doubtfulUntil(set); latest != 0 && deadline != 0 && deadline <= latest {
		return ErrInDoubt
	}
	return nil
}

// NoteDeadline must be called after making a credential whose expiry causes no log entry. It asks for
// an entry after the deadline. Cluster time resumes at the last entry after an outage, so that entry
// keeps the credential expired.
//
// A credential that is not stored must carry the result, and pass it to CheckDeadline as set. Its
// time of issue does not tell whether it was made before or after an outage, because the times just
// after the last entry occur both before and after it.
func (c Clock) NoteDeadline(deadline token.Instant) (resumed token.Instant) {
	clock := c.node.store.clock
	if clock == nil {
		return 0
	}
	clock.NoteDeadline(deadline)
	if _, since := clock.TimeInDoubt(); since != 0 {
		return since + 1
	}
	return 0
}

// batchAlive is fsm.ScopeView.BatchAlive. It notes the deadline again, because the node that has issued
// the token may have stopped since.
func (n *Node) batchAlive(v fsm.ScopeView, b *fsm.BatchToken, now token.Instant) bool {
	if clock := n.store.clock; clock != nil && b.Created.Add(b.TTL) > v.Now(timeOfLog) {
		clock.NoteDeadline(b.Created.Add(b.TTL))
	}
	return v.BatchAlive(b, now)
}
