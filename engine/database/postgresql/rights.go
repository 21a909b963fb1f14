package postgresql

import "context"

// MissingRights implements database.RightsChecker.
func (s *server) MissingRights(ctx context.Context) (missing []string) {
	const query = `SELECT rolsuper OR rolcreaterole,
		rolsuper OR (rolcreaterole AND rolinherit) OR pg_catalog.pg_has_role('pg_signal_backend', 'USAGE')
		FROM pg_roles WHERE rolname = current_user`
	c, err := s.pool.Acquire(ctx)
	if err != nil {
		return nil
	}
	defer c.Release()
	results, err := c.Conn().PgConn().Exec(ctx, query).ReadAll()
	if err != nil || len(results) == 0 || len(results[0].Rows) == 0 || len(results[0].Rows[0]) != 2 {
		return nil
	}
	row := results[0].Rows[0]
	if string(row[0]) == "f" {
		missing = append(missing, "Grove's account cannot lock users out: it needs CREATEROLE")
	}
	if string(row[1]) == "f" {
		missing = append(missing, "Grove's account cannot end sessions: it needs INHERIT, and CREATEROLE or pg_signal_backend")
	}
	return missing
}
