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

// TooLong returns the error for an answer that exceeds a number of bytes.
func TooLong(limit int64) error { return &http.MaxBytesError{Limit: limit} }

// Reason describes a failed request with a phrase that follows the server's name. Unlike the text
// of most errors, the phrase contains no addresses or host names.
func Reason(err error) string {
	var (
		timeout net.Error
		name    *net.DNSError
		trust   *tls.CertificateVerificationError
		record  tls.RecordHeaderError
		long    *http.MaxBytesError
		guarded *GuardError
	)
	switch {
	case errors.As(err, &guarded):
		return "has " + guarded.Kind + ", " + guardRemedy
	case errors.Is(err, errTeamConnections):
		return "was not called, because " + errTeamConnections.Error()
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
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
