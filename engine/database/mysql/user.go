package mysql

import (
	"context"
	"database/sql"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/database/internal/cleanup"
	"github.com/tokengrove/grove/engine/database/internal/writable"
)

// server implements database.Database.
type server struct {
	db       *sql.DB
	account  string // the engine's username
	confined bool   // the server belongs to a namespace
	search   *writable.Search
	cleanups *cleanup.Slots
}

// Close implements database.Database.
func (s *server) Close() error { return s.db.Close() }

// Ping implements database.Database.
func (s *server) Ping(ctx context.Context) error {
	return s.withConn(ctx, func(context.Context, *sql.Conn) error { return nil })
}

// Create implements database.Database. MySQL users do not expire: they can log in until their lease
// is revoked.
func (s *server) Create(ctx context.Context, u database.User, statements []string) error {
	if statements = decode(statements); len(statements) == 0 {
		return engine.Invalid("creation_statements are missing: use, for example, " +
			"CREATE USER '{{name}}'@'%%' IDENTIFIED BY '{{password}}'")
	}
	values := map[string]string{
		"name": u.Name, "username": u.Name, "password": u.Password,
		"expiration": u.Expires.UTC().Format("2006-01-02 15:04:05-0700"),
	}
	return s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
		return s.withUserLock(ctx, c, u.Name, lockWait, func() error { return execStatements(ctx, c, statements, values, nil) })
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
			at := hostsOrWildcard(s.hosts(ctx, c, name))
			if name == s.account { // leave accounts with the same name at other hosts unchanged
				var err error
				if at, err = s.column(ctx, c, "SUBSTRING_INDEX(CURRENT_USER(), '@', -1)", "", ""); err != nil {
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

// decode returns single statements, because the connection accepts only one at a time.
func decode(statements []string) []string {
	return database.DecodeStatements(statements, func(sql string) []string { return strings.Split(sql, ";") })
}

// execStatements runs statements in one transaction, though some commit implicitly. It skips errors
// for which ignore returns true. It stops if the server turns read-only meanwhile.
func execStatements(
	ctx context.Context, c *sql.Conn, statements []string, values map[string]string, ignore func(error) bool,
) error {
	for _, v := range values { // order: every invalid value gives the same error
		if strings.ContainsAny(v, "'\"`\\\x00\r\n") {
			return engine.Invalid("a name or password has quotes, a backslash or a line break in it, " +
				"and cannot be put into a statement")
		}
	}
	if err := database.CheckFill(statements, values); err != nil {
		return err
	}
	// The commit and the rollback of a sql.Tx would wait for a silent server without a deadline.
	if _, err := c.ExecContext(ctx, "START TRANSACTION"); err != nil {
		return connectionError(ctx, err)
	}
	for i, text := range database.Fill(statements, values) {
		if err := checkWritable(ctx, c); err != nil {
			rollBack(ctx, c)
			return err
		}
		if _, err := c.ExecContext(ctx, text); err != nil && (ignore == nil || !ignore(err)) {
			rollBack(ctx, c)
			return statementError(ctx, err, i+1, values["password"])
		}
	}
	if err := checkWritable(ctx, c); err != nil {
		rollBack(ctx, c)
		return err
	}
	if _, err := c.ExecContext(ctx, "COMMIT"); err != nil {
		rollBack(ctx, c)
		return connectionError(ctx, err)
	}
	return nil
}

func rollBack(ctx context.Context, c *sql.Conn) {
	if _, err := c.ExecContext(ctx, "ROLLBACK"); err != nil {
		discard(c)
	}
}

// hosts returns the host parts of all accounts with the given username. known is false if the
// engine's account cannot read mysql.user.
func (s *server) hosts(ctx context.Context, c *sql.Conn, name string) (all []string, known bool) {
	all, err := s.column(ctx, c, "Host", "mysql.user", name)
	if err != nil || strings.ContainsAny(strings.Join(all, ""), "'\\;{") {
		return nil, false
	}
	return all, true
}

// hostsOrWildcard returns the hosts if they are known, and otherwise MySQL's default host "%".
func hostsOrWildcard(all []string, known bool) []string {
	if !known {
		return []string{"%"}
	}
	return all
}
