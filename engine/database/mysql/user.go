package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
)

// callTimeout limits each call to the database.
const callTimeout = 10 * time.Second

// server implements database.Database.
type server struct {
	db      *sql.DB
	account string // the engine's username
}

// Close implements database.Database.
func (s *server) Close() error { return s.db.Close() }

// Ping implements database.Database.
func (s *server) Ping(ctx context.Context) error {
	return s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
		if err := c.PingContext(ctx); err != nil {
			return connectionError(ctx, err)
		}
		return nil
	})
}

// Create implements database.Database. MySQL users do not expire: they can log in until their lease
// is revoked.
func (s *server) Create(ctx context.Context, u database.User, statements []string) error {
	if statements = decode(statements); len(statements) == 0 {
		return engine.Invalid("creation_statements are missing: use, for example, " +
			"CREATE USER '{{name}}'@'%%' IDENTIFIED BY '{{password}}'")
	}
	return s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
		return execStatements(ctx, c, statements, map[string]string{
			"name": u.Name, "username": u.Name, "password": u.Password,
			"expiration": u.Expires.UTC().Format("2006-01-02 15:04:05-0700"),
		}, nil)
	})
}

// Renew implements database.Database. It does nothing, because users do not expire.
func (s *server) Renew(context.Context, string, time.Time, []string) error { return nil }

// SetPassword implements database.Database.
func (s *server) SetPassword(ctx context.Context, name, password string, statements []string) error {
	statements = decode(statements)
	if err := database.CheckRotation(statements); err != nil {
		return err
	}
	return s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
		if len(statements) == 0 {
			at := hostsOrWildcard(hosts(ctx, c, name))
			if name == s.account { // leave accounts with the same name at other hosts unchanged
				at = make([]string, 1)
				if err := c.QueryRowContext(ctx, "SELECT SUBSTRING_INDEX(CURRENT_USER(), '@', -1)").
					Scan(&at[0]); err != nil {
					return connectionError(ctx, err)
				}
			}
			if len(at) == 0 {
				return engine.Invalid("the database has no user %q", name)
			}
			for _, h := range at {
				statements = append(statements, "ALTER USER '{{name}}'@'"+h+"' IDENTIFIED BY '{{password}}'")
			}
		}
		return execStatements(ctx, c, statements, map[string]string{
			"name": name, "username": name, "password": password,
		}, nil)
	})
}

// Drop implements database.Database.
func (s *server) Drop(ctx context.Context, name string, statements []string) error {
	return s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
		if statements = decode(statements); len(statements) == 0 {
			for _, h := range hostsOrWildcard(hosts(ctx, c, name)) {
				at := "'{{name}}'@'" + h + "'"
				statements = append(statements, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM "+at,
					"DROP USER IF EXISTS "+at)
			}
		}
		gone := func(err error) bool {
			at, known := hosts(ctx, c, name)
			return isMissing(err) && (!known || len(at) == 0)
		}
		if err := execStatements(ctx, c, statements, map[string]string{"name": name, "username": name},
			gone); err != nil {
			return err
		}
		return endSessions(ctx, c, name)
	})
}

// decode returns single statements, because the connection accepts only one at a time.
func decode(statements []string) []string {
	return database.DecodeStatements(statements, func(sql string) []string { return strings.Split(sql, ";") })
}

// withConn calls work with a connection and a context limited to callTimeout.
func (s *server) withConn(ctx context.Context, work func(context.Context, *sql.Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := s.db.Conn(ctx)
	if err != nil {
		return connectionError(ctx, err)
	}
	defer c.Close()
	return work(ctx, c)
}

// execStatements runs statements in one transaction, though some commit implicitly. It skips errors
// for which ignore returns true.
func execStatements(
	ctx context.Context, c *sql.Conn, statements []string, values map[string]string, ignore func(error) bool,
) error {
	for _, v := range values { // order: every invalid value gives the same error
		if strings.ContainsAny(v, "'\"`\\\x00\r\n") {
			return engine.Invalid("a name or password has quotes, a backslash or a line break in it, " +
				"and cannot be put into a statement")
		}
	}
	tx, err := c.BeginTx(ctx, nil)
	if err != nil {
		return connectionError(ctx, err)
	}
	defer tx.Rollback() // does nothing after Commit
	for i, text := range database.Fill(statements, values) {
		if _, err := tx.ExecContext(ctx, text); err != nil && (ignore == nil || !ignore(err)) {
			return statementError(ctx, err, i+1, values["password"])
		}
	}
	if err := tx.Commit(); err != nil {
		return connectionError(ctx, err)
	}
	return nil
}

// hosts returns the host parts of all accounts with the given username. known is false if the
// engine's account cannot read mysql.user.
func hosts(ctx context.Context, c *sql.Conn, name string) (all []string, known bool) {
	rows, err := c.QueryContext(ctx, "SELECT Host FROM mysql.user WHERE User = ?", name)
	if err != nil {
		return nil, false
	}
	defer rows.Close()
	for rows.Next() {
		var h string
		if rows.Scan(&h) != nil || strings.ContainsAny(h, "'\\;{") {
			return nil, false
		}
		all = append(all, h)
	}
	return all, rows.Err() == nil
}

// hostsOrWildcard returns the hosts if they are known, and otherwise MySQL's default host "%".
func hostsOrWildcard(all []string, known bool) []string {
	if !known {
		return []string{"%"}
	}
	return all
}

// endSessions kills the user's sessions, as far as the engine's account is allowed to.
func endSessions(ctx context.Context, c *sql.Conn, name string) error {
	rows, err := c.QueryContext(ctx, "SELECT ID FROM information_schema.PROCESSLIST WHERE USER = ?", name)
	if isRefusal(err) {
		return nil // no permission to list sessions; the user is already dropped
	}
	if err != nil {
		return connectionError(ctx, err)
	}
	var ids []int64
	for rows.Next() {
		var id int64
		if err := rows.Scan(&id); err != nil {
			return errors.Join(fmt.Errorf("reading the sessions of a user: %w", err), rows.Close())
		}
		ids = append(ids, id)
	}
	if err := errors.Join(rows.Err(), rows.Close()); err != nil {
		return connectionError(ctx, err)
	}
	for _, id := range ids {
		if _, err := c.ExecContext(ctx, fmt.Sprintf("KILL %d", id)); err != nil && !isRefusal(err) {
			return connectionError(ctx, err)
		}
	}
	return nil
}
