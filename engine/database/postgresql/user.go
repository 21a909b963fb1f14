package postgresql

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
)

// expirationLayout is the time format of {{expiration}}.
const expirationLayout = "2006-01-02 15:04:05-0700"

// Create implements database.Users.
func (s *server) Create(ctx context.Context, u database.User, statements []string) error {
	if statements = database.DecodeStatements(statements, nil); len(statements) == 0 {
		return engine.Invalid(`the role has no creation_statements, ` +
			`such as CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'`)
	}
	encoded, err := s.encodePassword(u.Password)
	if err != nil {
		return err
	}
	return s.execFilled(ctx, u.Password, statements, placeholders(u.Name, encoded, u.Expires))
}

// Renew implements database.Users.
func (s *server) Renew(ctx context.Context, name string, until time.Time, statements []string) error {
	if statements = database.DecodeStatements(statements, nil); len(statements) == 0 {
		statements = []string{`ALTER ROLE "{{name}}" VALID UNTIL '{{expiration}}'`}
	}
	return s.execFilled(ctx, "", statements, placeholders(name, "", until))
}

// SetPassword implements database.Users.
func (s *server) SetPassword(ctx context.Context, name, password string, statements []string) error {
	statements = database.DecodeStatements(statements, nil)
	if err := database.CheckRotation(statements); err != nil {
		return err
	}
	encoded, err := s.encodePassword(password)
	if err != nil {
		return err
	}
	if len(statements) > 0 {
		return s.execFilled(ctx, password, statements, placeholders(name, encoded, time.Time{}))
	}
	return s.transact(ctx, password, func(run runner) error {
		n, err := run("SELECT FROM pg_roles WHERE rolname = " + literal(name))
		if err == nil && n == 0 {
			err = engine.Invalid("the database has no user %q", name)
		}
		if err == nil {
			_, err = run(fill([]string{`ALTER ROLE "{{name}}" WITH PASSWORD '{{password}}'`},
				placeholders(name, encoded, time.Time{})))
		}
		return err
	})
}

// encodePassword returns the value for {{password}}: the password or its SCRAM verifier.
func (s *server) encodePassword(password string) (string, error) {
	if !s.scram {
		return password, nil
	}
	return scramVerifier(password)
}

// Drop implements database.Users. By default it disables the role's login, terminates its sessions,
// reassigns its objects to the engine's account, revokes its grants and drops it.
func (s *server) Drop(ctx context.Context, name string, statements []string) error {
	if statements = database.DecodeStatements(statements, nil); len(statements) > 0 {
		return s.transact(ctx, "", func(run runner) error {
			n, err := run("SELECT FROM pg_roles WHERE rolname = " + literal(name))
			if err == nil && n > 0 {
				_, err = run(fill(statements, placeholders(name, "", time.Time{})))
			}
			return err
		})
	}
	c, err := s.pool.Acquire(ctx)
	if err != nil {
		return engineError(err, "")
	}
	defer c.Release() // closes the connection if a transaction is open
	// Send everything in one message. Drops are serialized by the lock, so in a mass revocation
	// each extra round trip would delay all others. It is harmless if the server continues after
	// the client has given up.
	_, err = c.Conn().PgConn().Exec(ctx, dropSQL(name)).ReadAll()
	return engineError(err, "")
}

// dropSQL returns the default revocation as two transactions. NOLOGIN is committed first; otherwise
// a session that starts while the others are being terminated would survive.
func dropSQL(name string) string {
	role, start := pgx.Identifier{name}.Sanitize(), fmt.Sprintf(beginSQL, advisoryLock)
	return start + ";" + ifRoleExists(name, `ALTER ROLE `+role+` NOLOGIN;
		IF NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN -- only members may do what follows
			GRANT `+role+` TO CURRENT_USER;
		END IF;`) + "; COMMIT;" + start + ";" + ifRoleExists(name,
		`PERFORM pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = `+literal(name)+
			` AND pid <> pg_backend_pid();
		REASSIGN OWNED BY `+role+` TO CURRENT_USER;
		DROP OWNED BY `+role+`;
		DROP ROLE `+role+`;`) + "; COMMIT"
}

// ifRoleExists wraps PL/pgSQL statements so that they run only if the role exists.
func ifRoleExists(name, statements string) string {
	return "DO " + literal("BEGIN IF EXISTS (SELECT FROM pg_roles WHERE rolname = "+literal(name)+") THEN "+statements+
		" END IF; END")
}

// literal quotes s as a string literal, independent of standard_conforming_strings.
func literal(s string) string {
	return ` E'` + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(s) + `'`
}

// execFilled runs statements in which a role may repeat a long name or password.
func (s *server) execFilled(ctx context.Context, secret string, statements []string, values map[string]string) error {
	if err := database.CheckFill(statements, values); err != nil {
		return err
	}
	return s.exec(ctx, secret, fill(statements, values))
}

// placeholders returns the values for fill.
func placeholders(name, password string, until time.Time) map[string]string {
	return map[string]string{
		"name": name, "username": name, "password": password, "expiration": until.Format(expirationLayout),
	}
}

// fill replaces the placeholders and joins the statements. The server splits them: splitting at
// semicolons here would break PL/pgSQL blocks. Each separator has a line of its own, so that a
// comment at the end of a statement cannot swallow it.
func fill(statements []string, values map[string]string) string {
	return strings.Join(database.Fill(statements, values), "\n;\n")
}

const (
	// advisoryLock is the key of the lock that serializes changes to roles ("grove" in ASCII).
	advisoryLock = 0x67726f7665
	// beginSQL starts a transaction and takes the lock. Its timeouts also end a statement whose
	// client has disconnected.
	beginSQL = `BEGIN; SET LOCAL statement_timeout = 15000; SET LOCAL lock_timeout = 10000; ` +
		`SELECT pg_advisory_xact_lock(%d)`
)

// runner runs statements in a transaction and returns the row count of the first one.
type runner func(sql string) (rows int, err error)

// transact runs f in a transaction that holds advisoryLock. Without the lock, a drop could find no
// role while the server is still creating it for a client that has given up. Concurrent grants on
// one table would also fail with "tuple concurrently updated". secret is redacted from errors.
func (s *server) transact(ctx context.Context, secret string, f func(run runner) error) error {
	c, err := s.pool.Acquire(ctx)
	if err != nil {
		return engineError(err, secret)
	}
	defer c.Release() // closes the connection if a transaction is open
	run := func(sql string) (int, error) {
		// The simple query protocol accepts several statements at once.
		rs, err := c.Conn().PgConn().Exec(ctx, sql).ReadAll()
		if err != nil || len(rs) == 0 {
			return 0, err
		}
		return len(rs[0].Rows), nil
	}
	if _, err = run(fmt.Sprintf(beginSQL, advisoryLock)); err == nil {
		err = f(run)
	}
	if err == nil {
		_, err = run("COMMIT")
	}
	return engineError(err, secret)
}

// exec runs sql with transact.
func (s *server) exec(ctx context.Context, secret, sql string) error {
	return s.transact(ctx, secret, func(run runner) error {
		_, err := run(sql)
		return err
	})
}
