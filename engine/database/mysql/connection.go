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

// withConn calls work with a connection.
//
// After a switchover behind one address, pooled connections stay at the old server, which is read-only
// and lacks the later users. withConn closes them, until it has a writable connection or a new one.
func (s *server) withConn(ctx context.Context, work func(context.Context, *sql.Conn) error) error {
	for pooled := s.db.Stats().OpenConnections; ; pooled-- {
		c, err := s.db.Conn(ctx)
		if err != nil {
			return connectionError(ctx, err)
		}
		if pooled == 0 || s.isWritable(ctx, c) {
			defer c.Close()
			return work(ctx, c)
		}
		discard(c)
	}
}

// isWritable is false for a broken connection too. A server that does not tell counts as writable.
func (s *server) isWritable(ctx context.Context, c *sql.Conn) bool {
	off, err := s.column(ctx, c, "CONCAT(@@read_only, @@innodb_read_only) IN ('00', 'OFF0', 'OFFOFF')", "", "")
	if isRefusal(err) || errors.Is(err, errColumn) {
		return c.PingContext(ctx) == nil // the refusal may be the last word of a server that has closed the connection
	}
	return slices.Contains(off, "1")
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
