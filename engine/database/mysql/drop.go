package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

var (
	// accountPattern matches the user's name and what follows: a host, or the start of anything else.
	accountPattern = lazyregexp.New(`\{\{(?:user)?name\}\}['"\x60]?\s*` +
		`(?:@\s*(?:['"\x60]([\w.%:/-]+)['"\x60]|([\w.]+))|(@|/\*|--|#))?`)
	creatingPattern = lazyregexp.New(`(?i)\b(CREATE\s+(OR\s+REPLACE\s+)?USER|GRANT)\b`)
	// indirectPattern matches statements that may make an account which they do not spell out.
	indirectPattern = lazyregexp.New(`(?i)(^|\s)(CALL|EXECUTE|RENAME)\s`)
)

// Hosts implements database.HostUsers.
func (*server) Hosts(creation []string) []string {
	statements := decode(creation)
	if slices.ContainsFunc(statements, indirectPattern.MatchString) {
		return nil
	}
	return namedHosts(slices.DeleteFunc(statements, func(s string) bool { return !creatingPattern.MatchString(s) }))
}

// namedHosts returns the hosts that follow the user's name in statements, or nil if one is unreadable.
func namedHosts(statements []string) (hosts []string) {
	text := strings.Join(statements, ";")
	for _, at := range accountPattern.FindAllStringSubmatchIndex(text, -1) {
		match := accountPattern.FindStringSubmatch(text[at[0]:at[1]])
		quoted, bare, unreadable := match[1], match[2], match[3]
		if unreadable != "" {
			return nil
		}
		hosts = append(hosts, cmp.Or(quoted, bare, "%"))
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Drop implements database.Database.
func (s *server) Drop(ctx context.Context, name string, statements []string) error {
	return s.DropAt(ctx, name, database.Hosts{}, statements)
}

// DropAt implements database.HostUsers. Success needs a list of the accounts, the hosts of the creation, or a
// statement that has found the user: "no such user" proves nothing for a guessed host.
func (s *server) DropAt(ctx context.Context, name string, hosts database.Hosts, statements []string) error {
	statements = decode(statements)
	if !hosts.Certain {
		hosts.Names = slices.Concat(hosts.Names, namedHosts(statements), []string{"%"})
	}
	r := &revocation{server: s, name: name, fallback: hosts.Names, proven: hosts.Certain}
	if len(statements) > 0 { // they may be slow, so they wait for their turn after the lock-out, and without a connection
		err := s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
			r.conn = c
			r.endAccess(ctx)
			return nil
		})
		if err != nil {
			return err
		}
		end, err := s.cleanups.Begin(ctx)
		if err != nil {
			return err
		}
		defer end()
	}
	return s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
		r.conn = c
		defer r.release()
		run := func() error { return r.run(ctx, statements) }
		if err := s.withUserLock(ctx, c, name, "0", run); !errors.Is(err, errUserLocked) {
			return err
		}
		// Every user may take the lock, so only the result waits for it. The second run repeats any failure.
		_ = run()
		return s.withUserLock(ctx, c, name, lockWait, run)
	})
}

// EndAtReplica implements database.Replicated.
func (s *server) EndAtReplica(ctx context.Context, name string) (ended bool, err error) {
	err = s.withAnyConn(ctx, func(ctx context.Context, c *sql.Conn) error {
		r := &revocation{server: s, conn: c, name: name}
		defer r.release()
		locked, err := r.isLockedOut(ctx)
		err = cmp.Or(r.endSessions(ctx), err) // in this order, no login can follow the last look at the sessions
		ended = locked && err == nil
		return err
	})
	return ended, err
}

// revocation is one attempt to drop a user.
type revocation struct {
	server     *server
	conn       *sql.Conn
	name       string
	fallback   []string // the hosts to try without a list of the accounts
	proven     bool     // the hosts that were tried are those of the user
	lacksRight bool
}

// release closes a connection that lacks a right, because only new connections get a global privilege that is granted.
func (r *revocation) release() {
	if r.lacksRight {
		discard(r.conn)
	}
}

// isLockedOut reports whether the user has no account, or only locked ones.
func (r *revocation) isLockedOut(ctx context.Context) (bool, error) {
	hosts, err := r.server.column(ctx, r.conn, "Host", "mysql.user", r.name)
	switch {
	case isRefusal(err):
		return false, engine.Invalid("the database is read-only, and may have user %q: "+
			"grant SELECT ON mysql.user to Grove's account", r.name)
	case err != nil:
		return false, connectionError(ctx, err)
	case len(hosts) == 0:
		return true, nil
	}
	locked, err := r.server.column(ctx, r.conn, "account_locked = 'Y'", "mysql.user", r.name)
	if isRefusal(err) { // MariaDB has no such column
		locked, err = r.server.column(ctx, r.conn, `Priv REGEXP '"account_locked": *true'`, "mysql.global_priv", r.name)
	}
	switch {
	case isRefusal(err):
		return false, engine.Invalid("the database is read-only, and still has user %q, which may be locked: "+
			"grant SELECT ON mysql.global_priv to Grove's account", r.name)
	case err != nil:
		return false, connectionError(ctx, err)
	}
	return !slices.Contains(locked, "0"), nil
}

const lockOut = "ALTER USER %s ACCOUNT LOCK"

// endAccess reports no failure: the clean-up runs anyway, and both steps are repeated after it.
func (r *revocation) endAccess(ctx context.Context) {
	_, _ = r.forEachAccount(ctx, lockOut)
	_ = r.endSessions(ctx)
}

func (r *revocation) run(ctx context.Context, statements []string) error {
	r.endAccess(ctx)
	cleanupErr := r.cleanUp(ctx, statements)
	stays, lockErr := r.forEachAccount(ctx, lockOut)
	switch err := cmp.Or(cleanupErr, lockErr, r.endSessions(ctx), checkWritable(ctx, r.conn)); {
	case err != nil:
		return err
	case !r.proven:
		return engine.Invalid("user %q was not found at a guessed host, and may exist at another one: "+
			"grant SELECT ON mysql.user to Grove's account", r.name)
	case stays:
		return database.Notice(fmt.Sprintf("user %q stays locked, because the role's revocation_statements do not drop it", r.name))
	}
	return nil
}

func (r *revocation) cleanUp(ctx context.Context, statements []string) error {
	if len(statements) == 0 {
		// Sessions that Grove may not end lose their privileges on tables at once. DROP USER decides the result.
		_, _ = r.forEachAccount(ctx, "REVOKE ALL PRIVILEGES, GRANT OPTION FROM %s")
		_, err := r.forEachAccount(ctx, "DROP USER %s")
		return err
	}
	// All readers of a table queue behind a statement that waits for it.
	if _, err := r.conn.ExecContext(ctx, "SET lock_wait_timeout = 1"); err != nil {
		return connectionError(ctx, err)
	}
	defer r.conn.ExecContext(ctx, "SET lock_wait_timeout = "+lockWait) // a failure leaves the shorter wait
	return r.exec(ctx, statements, func(err error) bool {
		left, _ := r.server.hosts(ctx, r.conn, r.name)
		return len(left) == 0 && isMissing(err)
	})
}

// forEachAccount runs a statement for each account of the user, and reports whether one exists.
func (r *revocation) forEachAccount(ctx context.Context, format string) (found bool, err error) {
	hosts, listed := r.server.hosts(ctx, r.conn, r.name)
	if !listed {
		hosts = r.fallback
	}
	for _, host := range hosts {
		missing := false
		failure := r.exec(ctx, []string{fmt.Sprintf(format, "'{{name}}'@'"+host+"'")}, func(err error) bool {
			missing = !listed && isMissing(err)
			return missing
		})
		found = found || (failure == nil && !missing)
		err = cmp.Or(err, failure)
	}
	r.proven = r.proven || listed || found
	return found, err
}

func (r *revocation) exec(ctx context.Context, statements []string, ignore func(error) bool) error {
	return execStatements(ctx, r.conn, statements, map[string]string{"name": r.name, "username": r.name}, ignore)
}

// endSessions kills the sessions of the user.
func (r *revocation) endSessions(ctx context.Context) (failure error) {
	switch err := probeProcess(ctx, r.conn); {
	case hasCode(err, privilegeMissing):
		r.lacksRight = true
		return engine.Invalid("user %q may keep a session, which Grove cannot see: grant PROCESS to Grove's account", r.name)
	case err != nil:
		return connectionError(ctx, err)
	}
	ids, err := r.server.column(ctx, r.conn, "ID", "information_schema.PROCESSLIST", r.name)
	if err != nil {
		return connectionError(ctx, err)
	}
	for _, text := range ids {
		id, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return fmt.Errorf("reading the sessions of a user: %w", err)
		}
		switch _, err := r.conn.ExecContext(ctx, fmt.Sprintf("KILL %d", id)); {
		case err == nil || hasCode(err, unknownSession):
		case isRefusal(err):
			r.lacksRight = true
			failure = engine.Invalid("user %q keeps session %d: end it, or grant CONNECTION ADMIN to Grove's account", r.name, id)
		default:
			return connectionError(ctx, err)
		}
	}
	return failure
}
