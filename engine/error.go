package engine

import "github.com/tokengrove/grove/fsm"

// Denied is the error for wrong credentials. The client gets a 400 with Text. If Alias is set, the
// failure first counts towards the lockout of that alias.
type Denied struct {
	Alias string
	Text  string
	// Uncounted exempts the failure from counting. Alias is still required, so that a locked-out
	// client sees only the lockout error.
	Uncounted bool
}

// Error implements error.
func (d *Denied) Error() string { return d.Text }

// Invalid returns a 400 error. The message should name the problem and the allowed values.
func Invalid(format string, args ...any) error { return fsm.Errorf(fsm.Invalid, format, args...) }

// ServerError is a refusal that Vault answers with a 500, on which its clients rely. Text reaches the
// client and the audit log in clear.
type ServerError struct{ Text string }

// Error implements error.
func (e *ServerError) Error() string { return e.Text }

// Unanswered is the 503 for a request that a plugin has not answered, and may have acted on. Unlike other 503s, it
// does not invite clients to repeat the request. Text reaches the client.
type Unanswered struct {
	Text    string
	Crashed bool // the process has ended by itself
}

// Error implements error.
func (e *Unanswered) Error() string { return e.Text }

// ErrForbidden is the 403 error for a locked-out user or a disallowed client address.
var ErrForbidden error = fsm.Errorf(fsm.Forbidden, "permission denied")

// ErrNotFound is the 404 error, without a message, for a read of a missing entry.
var ErrNotFound error = fsm.Errorf(fsm.NotFound, "")

// ErrRehearsal is the 400 error for a change in another system that could hurt the cluster of a restored state.
var ErrRehearsal error = fsm.Errorf(fsm.Invalid, "this cluster is a rehearsal, so it leaves the leases, passwords and "+
	"old server of its snapshot alone: to take them over, "+TakeoverAdvice)

// ErrCopy is the 503 error for work that waits until a restored copy takes over.
var ErrCopy error = fsm.Errorf(fsm.Unavailable, "this cluster is a restored copy of another one, which may still run: "+
	"to take its place, "+TakeoverAdvice)

// TakeoverAdvice tells an operator how a copy or a rehearsal replaces its original.
const TakeoverAdvice = "stop the original for good, and run `grove operator take-over`"

// AwaitedTakeover returns ErrRehearsal, ErrCopy, or nil for a cluster that is neither.
func AwaitedTakeover(v fsm.ScopeView) error {
	switch {
	case v.InRehearsal():
		return ErrRehearsal
	case v.IsCopy():
		return ErrCopy
	}
	return nil
}

// ErrNeedsOperator marks the error of a revocation that is parked at once, because further attempts would do harm.
var ErrNeedsOperator error = fsm.Errorf(fsm.Invalid, "the revocation needs an operator")

// Missing returns a 404 error with a message.
func Missing(format string, args ...any) error { return fsm.Errorf(fsm.NotFound, format, args...) }

// InData wraps an error whose message Vault's clients expect in data.error. The response has it
// there and in errors.
type InData struct{ Err error }

// Error implements error.
func (e *InData) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *InData) Unwrap() error { return e.Err }

// Unreachable returns a 503 error for an external service that did not respond in time. The message
// reaches the client and must not contain secrets.
func Unreachable(format string, args ...any) error {
	return fsm.Errorf(fsm.Unavailable, format, args...)
}
