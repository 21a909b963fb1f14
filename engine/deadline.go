package engine

import "github.com/tokengrove/grove/fsm/token"

// Deadlines protects the deadlines of credentials against wrong clocks. Engines use it through the methods
// of Request with the same names.
type Deadlines interface {
	NoteDeadline(deadline token.Instant) (resumed token.Instant)
	CheckDeadline(set, deadline token.Instant) error
}

// NoteDeadline must follow the making of a credential that has a deadline and no lease. The cluster then
// records that the deadline has passed. A credential that is not stored must carry the result.
func (rq *Request) NoteDeadline(deadline token.Instant) (resumed token.Instant) {
	if rq.Deadlines == nil {
		return 0
	}
	return rq.Deadlines.NoteDeadline(deadline)
}

// CheckDeadline must precede the use of an unexpired credential. It returns an error if the deadline may
// have passed while the cluster was off. set is the time at which the credential was stored, or else the
// result of NoteDeadline.
func (rq *Request) CheckDeadline(set, deadline token.Instant) error {
	if rq.Deadlines == nil {
		return nil
	}
	return rq.Deadlines.CheckDeadline(set, deadline)
}
