package postgresql

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
)

// The steps of a revocation are PL/pgSQL; see forRole. Calls and comparisons have the exact types of
// the catalog, so that no function of a user in the search path is a better match.
const (
	lockOutSQL = `ALTER ROLE {{role}} NOLOGIN;`

	sessionsSQL = `FROM pg_stat_activity WHERE usesysid = target AND pid <> pg_backend_pid()`

	// joinSQL gives the account the rights of the user, which it needs to end sessions and for DROP OWNED.
	// Memberships cannot form a circle, so the user first leaves the roles that lead to the account.
	joinSQL = `IF NOT pg_catalog.pg_has_role(target, 'USAGE') THEN
			FOR parent IN SELECT roleid FROM pg_auth_members
				WHERE member = target AND pg_catalog.pg_has_role(roleid, current_user, 'MEMBER')
			LOOP
				EXECUTE pg_catalog.format('REVOKE %s FROM %s', parent::regrole, target::regrole);
			END LOOP;
			GRANT {{role}} TO CURRENT_USER;
		END IF;`

	terminateSQL = `IF EXISTS (SELECT ` + sessionsSQL + `) THEN
			IF NOT pg_catalog.pg_has_role('pg_signal_backend', 'USAGE') THEN ` + joinSQL + ` END IF;
			PERFORM pg_terminate_backend(pid) ` + sessionsSQL + `;
		END IF;`

	// ownedSQL covers all databases. Default privileges and user mappings have an owner, but hold no data.
	ownedSQL = `FROM pg_shdepend WHERE refclassid = 'pg_authid'::regclass::oid AND refobjid = target AND deptype = 'o'
		AND classid NOT IN ('pg_default_acl'::regclass::oid, 'pg_user_mapping'::regclass::oid)`

	cleanupSQL = `IF NOT EXISTS (SELECT ` + sessionsSQL + `) AND NOT EXISTS (SELECT ` + ownedSQL + `) THEN
			` + joinSQL + `
			DROP OWNED BY {{role}};
			DROP ROLE {{role}};
		END IF;`

	// stateSQL reads a roleState, and needs the name.
	stateSQL = `SELECT rolcanlogin, EXISTS (SELECT ` + sessionsSQL + `),
			(SELECT pid FROM pg_stat_activity WHERE usesysid IS NOT NULL AND usename IS NULL LIMIT 1)
		FROM (SELECT) AS always
		LEFT JOIN (SELECT oid AS target, rolcanlogin FROM pg_roles WHERE rolname = %s) AS r ON true`
)

const (
	// sessionWait limits the wait for sessions that were told to end, and leaves time for the clean-up.
	sessionWait = 10 * time.Second
	pollPause   = 20 * time.Millisecond
)

// roleState is what the server says about a user.
type roleState struct {
	exists, canLogIn, hasSessions bool
	// orphan is the process ID of a session whose role is dropped, or "". The server no longer tells its name.
	orphan string
}

// readState runs sql, and then looks at a user.
func readState(run runner, sql, name string) (roleState, error) {
	row, err := run(sql + fmt.Sprintf(stateSQL, literal(name)))
	if err != nil || len(row) != 3 {
		return roleState{}, cmp.Or(err, engine.Unreachable("the database does not tell whether user %q exists", name))
	}
	return roleState{
		exists: len(row[0]) > 0, canLogIn: string(row[0]) == "t", hasSessions: string(row[1]) == "t",
		orphan: string(row[2]),
	}, nil
}

// Drop implements database.Users. The role's own statements replace only the clean-up.
func (s *server) Drop(ctx context.Context, name string, statements []string) error {
	role, accessErr := s.endAccess(ctx, name)
	if accessErr == nil && !role.exists {
		var err error
		if role, err = s.change(ctx, name, lockCreationSQL(name)); err != nil {
			return engineError(err, "")
		}
		if role.exists {
			role, accessErr = s.endAccess(ctx, name)
		}
	}
	own := fill(database.DecodeStatements(statements, nil), placeholders(name, "", time.Time{}))
	// The role's statements may have rights that the account lacks, through a function.
	triesAnyway := own != "" && lacksMeans(accessErr)
	if accessErr != nil && !triesAnyway {
		return engineError(accessErr, "")
	}
	after, err := s.cleanUp(ctx, name, role, own)
	sessionsHaveEnded := role.exists && accessErr == nil
	switch {
	case err != nil:
		return engineError(err, "")
	case after.canLogIn || after.hasSessions:
		return engine.Invalid("user %q can still log in or has a session: %v", name,
			cmp.Or(engineError(accessErr, ""), engine.Invalid("it has regained access during the revocation")))
	case after.exists && own != "":
		return stays(name, "the role's revocation_statements do not drop it")
	case after.exists:
		return stays(name, "it owns objects: hand them to another role, and drop the user")
	case after.orphan != "" && !sessionsHaveEnded:
		return orphanError(name, after.orphan)
	}
	return nil
}

func orphanError(name, pid string) error {
	return engine.Invalid("the server has no user %q, but a session of a dropped role goes on, which may be this user's: "+
		"end it with SELECT pg_terminate_backend(%s)", name, pid)
}

func stays(name, reason string) error {
	return database.Notice(fmt.Sprintf("user %q stays without login and sessions, because %s", name, reason))
}

// LockOut implements database.Orphaning.
func (s *server) LockOut(ctx context.Context, name string) error {
	return engineError(s.transactAnywhere(ctx, func(run runner, writable bool) error {
		if !writable {
			_, _ = run("ROLLBACK") // keeps the connection in the pool
			return database.ErrReadOnly
		}
		_, err := run(shortWaitSQL + ";" + forRole(name, lockOutSQL))
		return err
	}), "")
}

// EndAtReplica implements database.Replicated.
func (s *server) EndAtReplica(ctx context.Context, name string) (ended bool, err error) {
	var role roleState
	err = s.transactAnywhere(ctx, func(run runner, _ bool) (err error) {
		if role, err = readState(run, "", name); role.hasSessions {
			_, err = run(forRole(name, "PERFORM pg_terminate_backend(pid) "+sessionsSQL+";"))
		}
		return err
	})
	switch {
	case role.hasSessions && sqlState(err) == insufficientPrivilege: // joinSQL would need a write
		return false, engine.Invalid("user %q keeps a session at a read-only server: "+
			"end it, or grant pg_signal_backend to Grove's account", name)
	case err != nil:
		return false, engineError(err, "")
	case !role.exists && role.orphan != "":
		return false, orphanError(name, role.orphan)
	}
	return !role.canLogIn && !role.hasSessions, nil
}

// lacksMeans reports whether the account cannot end a user's access: it lacks a right, or cannot remove the holder
// of a lock. After a passing failure, a clean-up could drop the user, whose sessions no later attempt could end.
func lacksMeans(accessErr error) bool {
	code := sqlState(accessErr)
	return code == lockTimeout || (code != "" && !isTransient(code))
}

// endAccess locks a user out and ends its sessions. The lock-out is committed first: otherwise a
// session that starts while the others are being ended would survive.
func (s *server) endAccess(ctx context.Context, name string) (roleState, error) {
	lockOut := shortWaitSQL + ";" + forRole(name, lockOutSQL)
	role, err := s.change(ctx, name, lockOut)
	if sqlState(err) == lockTimeout { // an open transaction of the user may have changed its role
		_, _ = s.endSessions(ctx, name) // a failure recurs below
		role, err = s.change(ctx, name, lockOut)
	}
	if refused := sqlState(err) != ""; !refused && !role.hasSessions {
		return role, err
	}
	role, sessionErr := s.endSessions(ctx, name)
	return role, cmp.Or(err, sessionErr)
}

// endSessions returns when the server lists no session of a user. The rollback takes back the changes of
// joinSQL, but no signal.
func (s *server) endSessions(ctx context.Context, name string) (roleState, error) {
	terminate := shortWaitSQL + "; SAVEPOINT rights;" + forRole(name, terminateSQL) + "; ROLLBACK TO rights"
	for end := time.Now().Add(sessionWait); ; time.Sleep(pollPause) {
		role, err := s.change(ctx, name, terminate)
		if err == nil && !role.hasSessions {
			return role, nil
		}
		if err != nil || time.Now().After(end) {
			return roleState{exists: true, hasSessions: true},
				cmp.Or(err, engine.Unreachable("a session of user %q does not end", name))
		}
	}
}

// cleanUp runs the role's own statements, or else drops the user. role is its state before.
func (s *server) cleanUp(ctx context.Context, name string, role roleState, own string) (roleState, error) {
	if !role.exists && own == "" {
		return role, nil
	}
	end, err := s.cleanups.Begin(ctx)
	if err != nil {
		return roleState{}, err
	}
	defer end()
	if !role.exists {
		return s.cleanUpWithoutRole(ctx, name, splitStatements(own))
	}
	return s.change(ctx, name, takeTurnSQL+";"+cmp.Or(own, forRole(name, cleanupSQL)))
}

// cleanUpWithoutRole runs statements for a user that is no role: it may be a row in a table. An earlier attempt may
// also have dropped it, so the transaction is repeated without each statement whose object is gone. A block or
// function is never left out, because the rest of its work would be lost.
func (s *server) cleanUpWithoutRole(ctx context.Context, name string, statements []string) (role roleState, err error) {
	for {
		failed := -1
		err = s.transact(ctx, func(run runner) (err error) {
			if _, err := run(takeTurnSQL); err != nil {
				return err
			}
			for i, statement := range statements {
				switch _, err := run(statement); {
				case err == nil:
				case !lacksObjectOf(name, err):
					return err
				case isNested(err):
					return engine.Invalid("%v: a block or function in revocation_statements must also work "+
						"without the user, as DROP ROLE IF EXISTS does", engineError(err, ""))
				default:
					failed = i
					_, err = run("ROLLBACK")
					return err
				}
			}
			role, err = readState(run, "COMMIT;", name)
			return err
		})
		if err != nil || failed < 0 {
			return role, err
		}
		statements = slices.Delete(statements, failed, failed+1)
	}
}

// change commits sql, and then looks at the user. It sends one message, because each round trip under
// the lock of takeTurnSQL would delay a mass revocation.
func (s *server) change(ctx context.Context, name, sql string) (role roleState, err error) {
	err = s.transact(ctx, func(run runner) (err error) {
		role, err = readState(run, sql+"\n; COMMIT;", name)
		return err
	})
	return role, err
}

// forRole wraps PL/pgSQL statements so that they run only if the role exists. They have its quoted name
// in {{role}}, and its OID in the variable target.
func forRole(name, statements string) string {
	statements = strings.ReplaceAll(statements, "{{role}}", pgx.Identifier{name}.Sanitize())
	return "DO " + literal("DECLARE parent oid; target oid := (SELECT oid FROM pg_roles WHERE rolname = "+literal(name)+
		"); BEGIN IF target IS NOT NULL THEN "+statements+" END IF; END")
}
