package postgresql

import (
	"context"
	"strings"
	"time"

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
	return s.execFilled(ctx, lockCreationSQL(u.Name), u.Password, statements, placeholders(u.Name, encoded, u.Expires))
}

// Renew implements database.Users.
func (s *server) Renew(ctx context.Context, name string, until time.Time, statements []string) error {
	if statements = database.DecodeStatements(statements, nil); len(statements) == 0 {
		statements = []string{`ALTER ROLE "{{name}}" VALID UNTIL '{{expiration}}'`}
	}
	return s.execFilled(ctx, "", "", statements, placeholders(name, "", until))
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
		return s.execFilled(ctx, "", password, statements, placeholders(name, encoded, time.Time{}))
	}
	err = s.transact(ctx, func(run runner) error {
		found, err := run("SELECT 1 FROM pg_roles WHERE rolname = " + literal(name))
		if err == nil && found == nil {
			err = engine.Invalid("the database has no user %q", name)
		}
		if err == nil {
			_, err = run(fill([]string{`ALTER ROLE "{{name}}" WITH PASSWORD '{{password}}'`},
				placeholders(name, encoded, time.Time{})))
		}
		return err
	})
	if sqlState(err) == insufficientPrivilege {
		if missing := s.MissingRotationRight(ctx, name); missing != "" {
			return engine.Invalid("%s", missing)
		}
	}
	return engineError(err, password)
}

// encodePassword returns the value for {{password}}: the password or its SCRAM verifier.
func (s *server) encodePassword(password string) (string, error) {
	if !s.scram {
		return password, nil
	}
	return scramVerifier(password)
}

// literal quotes s as a string literal, independent of standard_conforming_strings.
func literal(s string) string {
	return ` E'` + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(s) + `'`
}

// execFilled runs statements in which a role may repeat a long name or password. The SQL in first, if any,
// precedes them. secret is redacted from errors.
func (s *server) execFilled(ctx context.Context, first, secret string, statements []string, values map[string]string) error {
	if err := database.CheckFill(statements, values); err != nil {
		return err
	}
	err := s.transact(ctx, func(run runner) error {
		_, err := run(first + ";" + takeTurnSQL + "; SET LOCAL lock_timeout = '10s';" + fill(statements, values))
		return err
	})
	return engineError(err, secret)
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
