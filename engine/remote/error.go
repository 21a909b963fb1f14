package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"

	"github.com/tokengrove/grove/fsm"
)

// unreachable is engine.Unreachable. Package engine imports this one.
func unreachable(format string, args ...any) error {
	return fsm.Errorf(fsm.Unavailable, format, args...)
}

// CallError is the result of a call that has got no answer. It unwraps to an engine.Unreachable error.
type CallError struct {
	Name, Reason string
	// Asked is false if a bound of Grove has prevented the call. The target may be healthy, so the caller must not
	// act as if it had failed. A refusal at the gate of a silent target counts as asked.
	Asked bool
}

// Error implements error.
func (e *CallError) Error() string { return e.Name + " " + e.Reason }

// Unwrap makes the error a 503.
func (e *CallError) Unwrap() error { return unreachable("%s", e.Error()) }

// Failure returns the *CallError for the error of a connection. name describes the server.
func Failure(name string, cause error) error {
	return &CallError{Name: name, Reason: Reason(cause), Asked: !NotAsked(cause)}
}

func notAsked(name, because string) error {
	return &CallError{Name: name, Reason: "was not asked, because " + because}
}

// NotAsked reports whether a bound of Grove or of its machine is the cause of err.
func NotAsked(err error) bool {
	if e, ok := errors.AsType[*CallError](err); ok {
		return !e.Asked
	}
	return errors.Is(err, errTeamConnections) || errors.Is(err, errTeamDials) || lacksDescriptors(err)
}

func lacksDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// TooLong returns the error for an answer that exceeds a number of bytes.
func TooLong(limit int64) error { return &http.MaxBytesError{Limit: limit} }

// IsTooLong reports whether an answer has exceeded its limit.
func IsTooLong(err error) bool { return errors.As(err, new(*http.MaxBytesError)) }

// IsTimeout reports whether a server has used up its time.
func IsTimeout(err error) bool {
	timeout, ok := errors.AsType[net.Error](err)
	return errors.Is(err, context.DeadlineExceeded) || (ok && timeout.Timeout())
}

// Reason describes a failed request with a phrase that follows the server's name. Unlike the text
// of most errors, the phrase contains no addresses or host names.
func Reason(err error) string {
	var (
		name    *net.DNSError
		trust   *tls.CertificateVerificationError
		record  tls.RecordHeaderError
		long    *http.MaxBytesError
		guarded *GuardError
		call    *CallError
	)
	switch {
	case errors.As(err, &call):
		return call.Reason
	case lacksDescriptors(err):
		return "was not called, because this node has too many open files"
	case errors.As(err, &guarded):
		return "has " + guarded.Kind + ", " + guardRemedy
	case errors.Is(err, errTeamConnections):
		return "was not called, because " + errTeamConnections.Error()
	case errors.Is(err, errTeamDials):
		return "was not called, because " + errTeamDials.Error()
	case errors.Is(err, errTeamAnswers):
		return "sends a large answer while " + errTeamAnswers.Error()
	case IsTimeout(err):
		return "did not answer in time"
	case errors.Is(err, errRedirect):
		return "redirects to another server, which is not followed"
	case errors.As(err, &trust):
		return "presents a certificate that is not trusted or does not match its name"
	case errors.As(err, &record), errors.Is(err, http.ErrSchemeMismatch):
		return "does not support TLS"
	case errors.As(err, &long):
		return fmt.Sprintf("answers with more than %d bytes", long.Limit)
	case errors.As(err, &name):
		return "has a host name that cannot be resolved"
	case errors.Is(err, syscall.ECONNREFUSED):
		return "refuses connections"
	}
	return "cannot be reached, or closed the connection"
}
