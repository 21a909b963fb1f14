package request

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// Calendar returns the calendar that converts between cluster time and real time. It takes no lock.
func (n *Node) Calendar() token.Calendar {
	if n.store.calendar == nil {
		return token.Calendar{}
	}
	return n.store.calendar.Calendar()
}

// RealNow returns the present real time.
func (n *Node) RealNow() time.Time { return n.Calendar().Time(n.LocalInstant()) }

// Calendar is Node.Calendar.
func (rq *Context) Calendar() token.Calendar { return rq.Node.Calendar() }

// Time returns the real time of an instant, for a response, an audit record or another system.
func (rq *Context) Time(at token.Instant) time.Time { return rq.Calendar().Time(at) }

// RealNow returns the real time of State.Now.
func (rq *Context) RealNow() time.Time { return rq.Time(rq.State.Now) }

// NowDate is RealNow as a token.Date.
func (rq *Context) NowDate() token.Date { return rq.Calendar().Date(rq.State.Now) }
