package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	driver "github.com/go-sql-driver/mysql"
)

const (
	// signaled is the number of the error that SIGNAL raises.
	signaled = 1644
	// maxColumnBytes limits the values that a team's server may return for one query.
	maxColumnBytes = 256 << 10
)

var errColumn = errors.New("the server's answer to a query is malformed or too long")

// column returns the values of an expression in the rows of a table that have the given user, or its one value if
// no table is named.
func (s *server) column(ctx context.Context, c *sql.Conn, expression, table, user string) (all []string, err error) {
	from, args := "", []any(nil)
	if table != "" {
		from, args = " FROM "+table+" WHERE User = ?", []any{user}
	}
	if s.confined {
		return signaledColumn(ctx, c, expression, strings.Replace(from, "?", fmt.Sprintf("X'%x'", user), 1))
	}
	rows, err := c.QueryContext(ctx, "SELECT "+expression+from, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var value string
		if err := rows.Scan(&value); err != nil {
			return nil, err
		}
		all = append(all, value)
	}
	return all, rows.Err()
}

// signaledColumn reads distinct values from a server that a team runs, each as the text of an error. For a query
// or a prepared statement, the driver allocates as many columns as the server announces, which can end the
// process. Grove cannot check that number, because the driver also does the TLS.
func signaledColumn(ctx context.Context, c *sql.Conn, expression, from string) (all []string, err error) {
	// Each value has the prefix "=", so that an empty one differs from the end.
	const next = "SET @grove = (SELECT CONVERT(COALESCE(MIN(v), 'end') USING utf8mb4) FROM " +
		"(SELECT CAST(CONCAT('=', %s) AS BINARY) AS v%s) AS t WHERE v > X'%x')"
	for last, size := "", 0; size <= maxColumnBytes; size += len(last) {
		if _, err := c.ExecContext(ctx, fmt.Sprintf(next, expression, from, last)); err != nil {
			return nil, err
		}
		_, err := c.ExecContext(ctx, "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = @grove")
		signal, ok := errors.AsType[*driver.MySQLError](err)
		if !ok || signal.Number != signaled {
			return nil, errors.Join(errColumn, err)
		}
		value, more := strings.CutPrefix(signal.Message, "=")
		if !more {
			return all, nil
		}
		all, last = append(all, value), signal.Message
	}
	return nil, errColumn
}
