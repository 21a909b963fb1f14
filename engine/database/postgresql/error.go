package postgresql

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
)

// quoted matches the parts of a statement that the server quotes in an error.
var quoted = regexp.MustCompile(`"[^"]*"`)

// noTLS identifies an error for which the driver exports no value or type.
const noTLS = "server refused TLS connection"

const (
	// lockTimeout is the SQLSTATE of a statement that has waited too long for a lock.
	lockTimeout           = "55P03"
	insufficientPrivilege = "42501"
)

// undefinedCodes are the SQLSTATEs for a role, schema, table, function or database that does not exist.
var undefinedCodes = []string{"42704", "3F000", "42P01", "42883", "3D000"}

// lacksObjectOf reports whether a statement has failed for lack of a user's role, or of an object that is named
// after the user. The server folds a name without quotes to lower case.
func lacksObjectOf(name string, err error) bool {
	return slices.Contains(undefinedCodes, sqlState(err)) &&
		strings.Contains(strings.ToLower(err.Error()), strings.ToLower(name))
}

// isNested reports whether an error comes from inside a block, function or trigger.
func isNested(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refusal.Where != ""
}

// sqlState returns the code of a server's error, or "" for any other error.
func sqlState(err error) string {
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code
	}
	return ""
}

// isConflict reports whether a transaction has lost against another one that changes the same privileges.
func isConflict(err error) bool {
	const deadlock, internal = "40P01", "XX000"
	code := sqlState(err)
	return code == deadlock || (code == internal && strings.Contains(err.Error(), "tuple concurrently"))
}

// engineError converts a driver error to engine.Invalid or engine.Unreachable. secret is the
// password in the statement, if any.
func engineError(err error, secret string) error {
	if err == nil {
		return nil
	}
	converted, refusal := new(fsm.Error), new(pgconn.PgError)
	switch {
	case errors.As(err, &converted):
		return err
	case errors.As(err, &refusal):
	case strings.Contains(err.Error(), noTLS):
		return engine.Unreachable("the database does not support TLS")
	default:
		return remote.Failure("the database", err)
	}
	text := serverMessage(refusal, secret)
	if isTransient(refusal.Code) {
		return engine.Unreachable("the database is temporarily unavailable: %s (SQLSTATE %s)", text, refusal.Code)
	}
	return engine.Invalid("the database refuses: %s (SQLSTATE %s)", text, refusal.Code)
}

// serverMessage returns the message of a server error with its detail, which for a failed DROP ROLE
// names the databases in which the role still has objects. It redacts secret and its fragments: a
// syntax error repeats part of a password that the statement did not quote.
func serverMessage(refusal *pgconn.PgError, secret string) string {
	text := refusal.Message
	if refusal.Detail != "" {
		text += " (" + strings.ReplaceAll(refusal.Detail, "\n", "; ") + ")"
	}
	if secret != "" {
		text = quoted.ReplaceAllStringFunc(strings.ReplaceAll(text, secret, "…"), func(q string) string {
			if part := strings.Trim(q, `"`); len(part) > 1 && strings.Contains(secret, part) {
				return `"…"`
			}
			return q
		})
	}
	return text
}

// isTransient reports whether a retry may resolve a SQLSTATE: connection failures, lack of
// resources, shutdown or startup, a read-only server, timeouts, and conflicts with other transactions.
func isTransient(code string) bool {
	switch code[:min(2, len(code))] {
	case "08", "53", "57", "58", "40":
		return true
	}
	return code == lockTimeout || code == "25P03" || code == "25006" || code == "XX000"
}
