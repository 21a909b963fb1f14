package postgresql

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// neededRights has a condition for each right that revocations need.
var neededRights = []struct{ condition, text string }{
	{
		`(SELECT rolsuper OR rolcreaterole FROM pg_roles WHERE rolname = current_user)`,
		"cannot lock users out: it needs CREATEROLE, and SELECT ON pg_roles",
	},
	{
		`EXISTS (SELECT usesysid, usename FROM pg_stat_activity WHERE pid = pg_backend_pid())`,
		"cannot see sessions: it needs SELECT ON pg_stat_activity, and EXECUTE ON FUNCTION pg_stat_get_activity",
	},
	{
		`(SELECT rolsuper OR (rolcreaterole AND rolinherit) OR pg_catalog.pg_has_role('pg_signal_backend', 'USAGE')
			FROM pg_roles WHERE rolname = current_user)`,
		"cannot end sessions: it needs INHERIT, and CREATEROLE or pg_signal_backend",
	},
	{
		`pg_terminate_backend(pid) FROM pg_catalog.generate_series(1, 0) AS pid`, // checks the right, and has no row
		"cannot end sessions: it needs EXECUTE ON FUNCTION pg_terminate_backend",
	},
}

// MissingRights implements database.RightsChecker.
func (s *server) MissingRights(ctx context.Context) (missing []string) {
	for _, right := range neededRights {
		if s.denies(ctx, right.condition) {
			missing = append(missing, "Grove's account "+right.text)
		}
	}
	return missing
}

// MissingRotationRight implements database.RotationChecker. From PostgreSQL 16 on, CREATEROLE covers only the
// roles that the account administers.
func (s *server) MissingRotationRight(ctx context.Context, name string) string {
	const administers = `current_setting('server_version_num')::int < 160000 OR rolname = current_user
		OR pg_catalog.pg_has_role(oid, 'MEMBER WITH ADMIN OPTION') FROM pg_roles WHERE rolname = `
	if !s.denies(ctx, administers+literal(name)) {
		return ""
	}
	return fmt.Sprintf("Grove's account cannot change the password of %q: it needs GRANT %s TO %s WITH ADMIN OPTION, INHERIT FALSE",
		name, pgx.Identifier{name}.Sanitize(), pgx.Identifier{s.pool.Config().ConnConfig.User}.Sanitize())
}

// denies reports whether the server finds a condition false, or refuses it for lack of a right.
func (s *server) denies(ctx context.Context, condition string) (isFalse bool) {
	err := s.transactAnywhere(ctx, func(run runner, _ bool) error {
		row, err := run("SELECT " + condition)
		isFalse = len(row) == 1 && string(row[0]) == "f"
		return err
	})
	return isFalse || sqlState(err) == insufficientPrivilege
}
