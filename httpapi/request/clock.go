package request

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Clock is the time of a request: the instant at which it has last read the state. It converts cluster
// time to real time, and tells which deadlines are in doubt; see Timekeeper. A Clock does not
// advance, so callers take a new one for each use. Its methods may be called inside a view.
type Clock struct {
	node *Node
	now  token.Instant
}

// Clock returns the Clock at State.Now.
func (rq *Context) Clock() Clock { return Clock{rq.Node, rq.State.Now} }

// Calendar is Node.Calendar.
func (c Clock) Calendar() token.Calendar { return c.node.Calendar() }

// Time returns the real time of an instant, for a response, an audit record or another system.
func (c Clock) Time(at token.Instant) time.Time { return c.Calendar().Time(at) }

// RealNow returns the real time at which the request has last read the state.
func (c Clock) RealNow() time.Time { return c.Time(c.now) }

// NowDate is RealNow as a token.Date.
func (c Clock) NowDate() token.Date { return c.Calendar().Date(c.now) }

// Calendar returns the calendar that converts between cluster time and real time. It takes no lock.
func (n *Node) Calendar() token.Calendar {
	if n.store.calendar == nil {
		return token.Calendar{}
	}
	return n.store.calendar.Calendar()
}

// RealNow returns the present real time.
func (n *Node) RealNow() time.Time { return n.Calendar().Time(n.LocalInstant()) }
