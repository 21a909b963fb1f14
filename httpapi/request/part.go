package request

import "github.com/tokengrove/grove/fsm/token"

// Part is the http.ResponseWriter of a request that has arrived within a combined request.
type Part interface {
	// Token returns the token of the part.
	Token() token.ID
	// Body returns the JSON of the part. The limits on bodies were already checked for the whole
	// combined request.
	Body() []byte
	// Brief returns the short form that the client wants for the response to an authorization check,
	// or "".
	Brief() Brief
	// SharedBarrier waits for the read barrier that all parts share. A second call returns false at
	// once: a part that asks again has seen a later write, and needs a barrier of its own.
	SharedBarrier() (passed bool, err error)
	// RefuseToWait returns the error for a part that would have to wait for a turn, and has had no
	// effect yet. Waiting would delay the other parts, so the client sends this part again as a
	// request of its own.
	RefuseToWait() error
	// NoteTeamRefusal records that the part was refused because its team has used up its share, or
	// gets too many logins from the client.
	NoteTeamRefusal()
	// Reserve raises the memory that is reserved for the part's response to n bytes. The reservation
	// lasts until all parts are sent.
	Reserve(n int64) error
}

// Brief names a short form of the response to an authorization check. A short form has no envelope
// and few fields.
type Brief string

// The short forms.
const (
	BriefDecision Brief = "decision" // only whether the check is allowed
	BriefCaller   Brief = "caller"   // also who holds the token
)
