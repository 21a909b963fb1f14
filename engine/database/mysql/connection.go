package mysql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
)

// timedConnector limits connecting with the handshake. The driver's parameter timeout covers only the dial.
type timedConnector struct {
	driver.Connector
	timeout remote.Timeout
}

// Connect implements driver.Connector.
func (c timedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	ctx, cancel := c.timeout.Start(ctx)
	defer cancel()
	return c.Connector.Connect(ctx)
}

// withConn calls work with a connection to a writable server, or fails with database.ErrReadOnly.
func (s *server) withConn(ctx context.Context, work func(context.Context, *sql.Conn) error) error {
	pooled := s.db.Stats().OpenConnections
	for tried := 1; ; tried++ {
		searches := false
		err := s.withAnyConn(ctx, func(ctx context.Context, c *sql.Conn) error {
			err := checkWritable(ctx, c)
			if err == nil {
				return work(ctx, c)
			}
			if errors.Is(err, database.ErrReadOnly) {
				searches = s.search.Continues(tried, pooled)
			} else {
				searches = tried <= pooled // the server may have closed a pooled connection
			}
			if searches {
				discard(c)
			}
			return err
		})
		if !searches {
			return err
		}
	}
}

// withAnyConn calls work with a connection to a server that may be read-only.
func (s *server) withAnyConn(ctx context.Context, work func(context.Context, *sql.Conn) error) error {
	c, err := s.db.Conn(ctx)
	if err != nil {
		return connectionError(ctx, err)
	}
	defer c.Close()
	return work(ctx, c)
}

// checkWritable fails with database.ErrReadOnly at a read-only server. That server would let an administrator write,
// and its replication could stop. The answer is an error code, which needs one round trip and no result set.
func checkWritable(ctx context.Context, c *sql.Conn) error {
	_, err := c.ExecContext(ctx, `SET @grove = IF(CONCAT(@@read_only, @@innodb_read_only) IN ('00', 'OFF0', 'OFFOFF'),
		1, (SELECT 1 UNION SELECT 2))`)
	switch {
	case err == nil:
		return nil
	case hasCode(err, tooManyRows):
		return database.ErrReadOnly
	}
	return connectionError(ctx, err)
}

// discard closes a connection instead of returning it to the pool.
func discard(c *sql.Conn) { _ = c.Raw(func(any) error { return driver.ErrBadConn }) }

var errUserLocked = engine.Unreachable("the database is still changing the user, or a session holds Grove's lock of it")

// withUserLock calls work under a named lock of the server, for which it waits some seconds. Without the lock, a drop
// could find no user while the server is still creating it for a client that has given up. Galera may refuse such locks.
func (s *server) withUserLock(ctx context.Context, c *sql.Conn, name, seconds string, work func() error) error {
	lock := fmt.Sprintf("'grove-%x'", crc32.ChecksumIEEE([]byte(name)))
	_, err := c.ExecContext(ctx, "SET @grove_lock = GET_LOCK("+lock+", "+seconds+")")
	if isRefusal(err) {
		return work()
	} else if err != nil {
		return connectionError(ctx, err)
	}
	defer func() {
		if _, err := c.ExecContext(ctx, "DO RELEASE_LOCK("+lock+")"); err != nil {
			discard(c)
		}
	}()
	switch locked, err := s.column(ctx, c, "COALESCE(@grove_lock, 0)", "", ""); {
	case err != nil:
		return connectionError(ctx, err)
	case !slices.Contains(locked, "1"):
		return errUserLocked
	}
	return work()
}
