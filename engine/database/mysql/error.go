package mysql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	driver "github.com/go-sql-driver/mysql"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// missingUserCodes are the errors for an unknown user from DROP USER or ALTER USER, from REVOKE
// ALL, and from other REVOKE statements, and the error for a name that is too long to exist.
var missingUserCodes = []uint16{1396, 1269, 1141, 1470}

// transientCodes are the errors that a retry may resolve: too many connections or errors, a server
// that is stopping, offline or read-only, and lock conflicts.
var transientCodes = []uint16{1040, 1203, 1226, 1129, 1053, 3032, readOnly, 1205, 1213}

const (
	unknownSession   = 1094 // KILL names a session that has ended
	privilegeMissing = 1227
	tooManyRows      = 1242 // of a subquery
	readOnly         = 1290
)

// isMissing reports whether a statement failed because its user does not exist.
func isMissing(err error) bool { return hasCode(err, missingUserCodes...) }

func hasCode(err error, codes ...uint16) bool {
	var e *driver.MySQLError
	return errors.As(err, &e) && slices.Contains(codes, e.Number)
}

// isRefusal reports whether err is an error response from the server.
func isRefusal(err error) bool {
	var e *driver.MySQLError
	return errors.As(err, &e)
}

// connectionError converts the error of a failed or lost connection to an engine error.
func connectionError(ctx context.Context, err error) error {
	var e *driver.MySQLError
	switch {
	case ctx.Err() != nil:
		return remote.Failure("the database", context.DeadlineExceeded)
	case errors.As(err, &e):
		return serverError(e, "the connection", e.Message)
	case errors.Is(err, driver.ErrNoTLS):
		return engine.Unreachable("the database does not support TLS")
	}
	return remote.Failure("the database", err)
}

func serverError(e *driver.MySQLError, subject, text string) error {
	if slices.Contains(transientCodes, e.Number) {
		return engine.Unreachable("the database is temporarily unavailable: error %d: %s", e.Number, text)
	}
	return engine.Invalid("the database refuses %s: error %d: %s", subject, e.Number, text)
}

// statementError converts the error of the n-th statement to an engine error. It removes the
// server's excerpt of the statement, which may contain part of a password.
func statementError(ctx context.Context, err error, n int, password string) error {
	var e *driver.MySQLError
	if !errors.As(err, &e) {
		return connectionError(ctx, err)
	}
	text, _, _ := strings.Cut(e.Message, " near ")
	if password != "" && strings.Contains(text, password) {
		text = "message omitted because it contains the password"
	}
	return serverError(e, fmt.Sprintf("statement %d", n), text)
}
