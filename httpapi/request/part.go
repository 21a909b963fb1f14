package request

import "github.com/tokengrove/grove/fsm/token"

// Part is the http.ResponseWriter of a request that has arrived within a combined request.
type Part interface {
	// Token returns the token of the part.
	Token() token.ID
	// Body returns the JSON of the part, which has passed the limits on bodies with the combined request.
	Body() []byte
	// SharedBarrier waits for the read barrier of all parts. Only its first call does: a part that asks
	// again has seen a later write, and needs a barrier of its own.
	SharedBarrier() (passed bool, err error)
	// Reserve raises the memory of the part's response to n bytes, until all parts are sent.
	Reserve(n int64) error
}
