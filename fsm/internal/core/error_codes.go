package core

import "fmt"

// Code is the kind of a refusal. The numbers are on the wire and in snapshots (results of
// sessions): never renumber or reuse one.
type Code uint8

// The codes of the refusals of the whole project. Apply never returns OutcomeUnknown. The cluster
// layer returns that code, and also Unavailable.
const (
	Invalid        Code = 1 // the request can never succeed in this form
	Forbidden      Code = 2 // caller unknown, expired, revoked or not allowed
	NotFound       Code = 3
	Unavailable    Code = 4 // certainly not applied; the client may retry
	OutcomeUnknown Code = 5 // applied or not applied
	// NoSession: the machine does not know the session of the proposal, because it was idle for
	// longer than SessionIdle or never opened. The proposal was not applied now. An earlier copy of
	// it may have been.
	NoSession Code = 6
	// Replayed: the idempotency key was used for the same request before. Nothing was applied now;
	// Deduplication.Answer returns the first answer.
	Replayed  Code = 7
	KeyReused Code = 8 // the idempotency key was used for another request
	TooMany   Code = 9 // a limit of the caller is reached; nothing was applied
	// Conflict: the state differs from the client's expectation. Nothing was changed.
	Conflict Code = 11
)

// Error is a refusal that is safe to show to a client. Match it with errors.As.
type Error struct {
	Code    Code
	Message string
}

// Error implements error.
func (e *Error) Error() string { return e.Message }

// Errorf returns an Error with a formatted message.
func Errorf(c Code, format string, args ...any) *Error {
	return &Error{Code: c, Message: fmt.Sprintf(format, args...)}
}
