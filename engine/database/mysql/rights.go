package mysql

import (
	"context"
	"database/sql"
	"slices"
	"strings"
)

// MissingRights implements database.RightsChecker.
func (s *server) MissingRights(ctx context.Context) (missing []string) {
	_ = s.withAnyConn(ctx, func(ctx context.Context, c *sql.Conn) error { // an error leaves the rights unknown
		if _, err := s.column(ctx, c, "Host", "mysql.user", s.account); isRefusal(err) {
			missing = append(missing, "Grove's account cannot list users: it needs SELECT ON mysql.user")
		}
		if s.lacksAll(ctx, c, "CREATE USER") {
			missing = append(missing, "Grove's account cannot lock users out: it needs CREATE USER")
		}
		if hasCode(probeProcess(ctx, c), privilegeMissing) {
			missing = append(missing, "Grove's account cannot see sessions: it needs PROCESS")
		}
		if s.lacksAll(ctx, c, "CONNECTION ADMIN", "CONNECTION_ADMIN", "SUPER") {
			missing = append(missing, "Grove's account cannot end sessions: it needs CONNECTION ADMIN")
		}
		return nil
	})
	return missing
}

// probeProcess fails unless the connection has the privilege PROCESS, without which the list of sessions silently
// omits those of other users. It reads a small table that the server refuses without that privilege.
func probeProcess(ctx context.Context, c *sql.Conn) error {
	_, err := c.ExecContext(ctx, "SET @grove = (SELECT COUNT(*) FROM information_schema.INNODB_CMP)")
	return err
}

// lacksAll reports whether the server shows that the account has none of some global privileges.
func (s *server) lacksAll(ctx context.Context, c *sql.Conn, privileges ...string) bool {
	if s.confined { // it reads no result set, and this table omits the privileges of roles
		has, _ := s.column(ctx, c, `COALESCE(CURRENT_ROLE(), 'NONE') <> 'NONE' OR EXISTS (SELECT 1
			FROM information_schema.USER_PRIVILEGES
			WHERE CAST(REPLACE(GRANTEE, '''', '') AS BINARY) = CAST(CURRENT_USER() AS BINARY)
			AND PRIVILEGE_TYPE IN ('`+strings.Join(privileges, "', '")+`'))`, "", "")
		return slices.Contains(has, "0")
	}
	grants, err := queryColumn(ctx, c, "SHOW GRANTS")
	for _, grant := range grants {
		list, _, isGlobal := strings.Cut(strings.TrimPrefix(grant, "GRANT "), " ON *.* TO ")
		for granted := range strings.SplitSeq(list, ",") {
			granted = strings.TrimSpace(granted)
			if isGlobal && (granted == "ALL PRIVILEGES" || slices.Contains(privileges, granted)) {
				return false
			}
		}
	}
	return err == nil
}
