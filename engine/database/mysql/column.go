package mysql

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	driver "github.com/go-sql-driver/mysql"
)

const (
	// signaled is the number of the error that SIGNAL raises.
	signaled = 1644
	// pieceDigits is the even number of digits that fit into MySQL's 128 characters of an error, after a prefix.
	pieceDigits = 126
	// maxColumnBytes limits the values that a team's server may return for one query.
	maxColumnBytes = 256 << 10
)

var errColumn = errors.New("the server's answer to a query is malformed or too long")

// column returns the values of an expression in the rows of a table that have the given user, or its one value if
// no table is named.
func (s *server) column(ctx context.Context, c *sql.Conn, expression, table, user string) ([]string, error) {
	from, args := "", []any(nil)
	if table != "" {
		from, args = " FROM "+table+" WHERE User = ?", []any{user}
	}
	if s.confined {
		return signaledColumn(ctx, c, expression, strings.Replace(from, "?", fmt.Sprintf("X'%x'", user), 1))
	}
	return queryColumn(ctx, c, "SELECT "+expression+from, args...)
}

// queryColumn reads a result set, so it must not be used with a team's server.
func queryColumn(ctx context.Context, c *sql.Conn, query string, args ...any) (all []string, err error) {
	rows, err := c.QueryContext(ctx, query, args...)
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
	const next = "SET @grove = (SELECT COALESCE(HEX(MIN(v)), '') FROM " +
		"(SELECT CAST(CONCAT('=', %s) AS BINARY) AS v%s) AS t WHERE v > X'%x')"
	for last, size := []byte(nil), 0; size <= maxColumnBytes; size += len(last) {
		if _, err := c.ExecContext(ctx, fmt.Sprintf(next, expression, from, last)); err != nil {
			return nil, err
		}
		if last, err = signaledVariable(ctx, c); err != nil {
			return nil, err
		} else if len(last) == 0 {
			return all, nil
		}
		all = append(all, string(last[1:]))
	}
	return nil, errColumn
}

// signaledVariable decodes the hexadecimal digits in @grove. It reads them in pieces, because the server cuts or
// refuses a long text of an error.
func signaledVariable(ctx context.Context, c *sql.Conn) (value []byte, err error) {
	const cut = "SET @grove_piece = CONVERT(CONCAT('=', SUBSTRING(@grove, %d, %d)) USING utf8mb4)" // never empty
	for len(value) <= maxColumnBytes {
		if _, err := c.ExecContext(ctx, fmt.Sprintf(cut, 2*len(value)+1, pieceDigits)); err != nil {
			return nil, err
		}
		_, err := c.ExecContext(ctx, "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = @grove_piece")
		signal, ok := errors.AsType[*driver.MySQLError](err)
		if !ok || signal.Number != signaled {
			return nil, errors.Join(errColumn, err)
		}
		digits := strings.TrimPrefix(signal.Message, "=")
		if value, err = hex.AppendDecode(value, []byte(digits)); err != nil {
			return nil, errColumn
		} else if len(digits) < pieceDigits {
			return value, nil
		}
	}
	return nil, errColumn
}
