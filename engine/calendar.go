package engine

import (
	"time"

	"github.com/tokengrove/grove/fsm/token"
)

// CalendarOf returns the present calendar of a store. It takes no lock. The time of a store without a
// calendar is real time.
func CalendarOf(store any) token.Calendar {
	if s, ok := store.(interface{ Calendar() token.Calendar }); ok {
		return s.Calendar()
	}
	return token.Calendar{}
}

// Time returns the real time of an instant, for a response or another system.
func (rq *Request) Time(at token.Instant) time.Time { return rq.Calendar.Time(at) }

// RealNow returns the real time of the request, for the dates of certificates, JWTs and other systems.
func (rq *Request) RealNow() time.Time { return rq.Calendar.Time(rq.Now) }

// NowDate is RealNow as a token.Date.
func (rq *Request) NowDate() token.Date { return rq.Calendar.Date(rq.Now) }
