package mysql

import (
	"context"
	"database/sql"
	"slices"
)

// hasPrivilegeSQL is an expression that needs a list of global privileges and ")". The table omits the
// privileges of roles, so an account with an active role gets the benefit of the doubt.
const hasPrivilegeSQL = `COALESCE(CURRENT_ROLE(), 'NONE') <> 'NONE' OR EXISTS (SELECT 1
	FROM information_schema.USER_PRIVILEGES
	WHERE CAST(REPLACE(GRANTEE, '''', '') AS BINARY) = CAST(CURRENT_USER() AS BINARY) AND PRIVILEGE_TYPE IN `

// MissingRights implements database.RightsChecker.
func (s *server) MissingRights(ctx context.Context) (missing []string) {
	_ = s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error { // an error leaves the rights unknown
		if _, err := s.column(ctx, c, "Host", "mysql.user", s.account); isRefusal(err) {
			missing = append(missing, "Grove's account cannot list users: it needs SELECT ON mysql.user")
		}
		for _, right := range []struct{ privileges, text string }{
			{"('CREATE USER')", "cannot lock users out: it needs CREATE USER"},
			{"('PROCESS')", "cannot see sessions: it needs PROCESS"},
			{"('CONNECTION ADMIN', 'CONNECTION_ADMIN', 'SUPER')", "cannot end sessions: it needs CONNECTION ADMIN"},
		} {
			if has, _ := s.column(ctx, c, hasPrivilegeSQL+right.privileges+")", "", ""); slices.Contains(has, "0") {
				missing = append(missing, "Grove's account "+right.text)
			}
		}
		return nil
	})
	return missing
}
