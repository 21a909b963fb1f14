package request

import "github.com/tokengrove/grove/fsm/token"

// Part is the http.ResponseWriter of a request that has arrived within a combined request.
type Part interface {
	// Token returns the token of the part.
	Token() token.ID
	// Body returns the JSON of the part, which has passed the limits on bodies with the combined request.
	Body() []byte
	// Brief returns the short form that the response to a check is to have, or "".
	Brief() Brief
	// SharedBarrier waits for the read barrier of all parts. Only its first call does: a part that asks
	// again has seen a later write, and needs a barrier of its own.
	SharedBarrier() (passed bool, err error)
	// RefuseToWait returns the error of a part that would have to take a turn, and has had no effect. Its
	// client sends it alone instead, because the other parts would wait with it.
	RefuseToWait() error
	// NoteTeamRefusal records that the team of the part has had its share.
	NoteTeamRefusal()
	// Reserve raises the memory of the part's response to n bytes, until all parts are sent.
	Reserve(n int64) error
}

// Brief names a response to a check that has no envelope and few fields.
type Brief string

// The short forms.
const (
	BriefDecision Brief = "decision" // only whether the check is allowed
	BriefCaller   Brief = "caller"   // also who holds the token
)
