package mysql

import (
	"context"
	"database/sql"
)

// Instance implements database.Identified. A read-only server has none.
func (s *server) Instance(ctx context.Context) (instance string) {
	_ = s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error { // an error leaves the instance unknown
		values, err := s.column(ctx, c, "CONCAT_WS(' ', @@server_id, @@hostname, @@port)", "", "")
		if len(values) == 1 {
			instance = values[0]
		}
		return err
	})
	return instance
}
