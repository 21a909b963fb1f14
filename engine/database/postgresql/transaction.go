package postgresql

import (
	"context"
	"fmt"
	"hash/crc32"
	"time"

	"github.com/tokengrove/grove/engine/database"
)

const (
	// userLocks is the first key of the advisory lock of each user's creation ("grov" in ASCII).
	userLocks = 0x67726f76
	// beginSQL starts a transaction, and tells whether the session is read-only. The server enforces
	// the timeouts, so they also free the locks of a node that is lost. A stricter isolation would hide
	// the work of a lock's previous holder.
	beginSQL = `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = '%ds';
		SET LOCAL lock_timeout = '10s'; SET LOCAL idle_in_transaction_session_timeout = '5s';
		SELECT current_setting('transaction_read_only')`
	// minStatementTime ends a statement of the background before the deadline of its attempt.
	minStatementTime = 15 * time.Second
	// shortWaitSQL limits each wait for a lock. All readers of a table queue behind such a wait.
	shortWaitSQL = `SET LOCAL lock_timeout = '1s'`
	// advisoryLock is the key of the lock that gives turns to changes of privileges ("grove" in ASCII).
	advisoryLock = 0x67726f7665
	// maxTries limits the repetitions of a transaction after conflicts.
	maxTries = 10
)

// takeTurnSQL avoids conflicts: concurrent grants on one table fail with "tuple concurrently updated".
// It goes on without the lock after a second, so that a slow holder stops no other user.
var takeTurnSQL = fmt.Sprintf(`%s; DO 'BEGIN PERFORM pg_advisory_xact_lock(%d);
	EXCEPTION WHEN lock_not_available THEN END'`, shortWaitSQL, int64(advisoryLock))

// runner runs statements, and returns the first row of the last one, or nil.
type runner func(sql string) (row [][]byte, err error)

// lockCreationSQL takes the lock that the creation of a user holds. Without it, a drop could find no role while
// the server is still creating it for a client that has given up. Every user may take that lock too, so nothing that
// ends access must wait for it.
func lockCreationSQL(name string) string {
	return fmt.Sprintf("SELECT pg_advisory_xact_lock(%d, %d)", userLocks, crc32.ChecksumIEEE([]byte(name))>>1)
}

// statementTime returns how long the server may run a statement: most of the time that the caller has left.
func statementTime(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	return max(minStatementTime, time.Until(deadline)/4*3)
}

// transact runs f in a transaction at a writable server, and commits unless f has. It returns the errors of the
// driver, or database.ErrReadOnly.
func (s *server) transact(ctx context.Context, f func(run runner) error) error {
	for try := 1; ; try++ {
		if err := s.transactOnce(ctx, f); !isConflict(err) || try == maxTries {
			return err
		}
	}
}

// transactOnce checks the server inside the transaction of f, so no balancer or pooler can separate the two.
func (s *server) transactOnce(ctx context.Context, f func(run runner) error) error {
	pooled := int(s.pool.Stat().TotalConns())
	for readOnly := 0; ; readOnly++ {
		searches := false
		err := s.transactAnywhere(context.WithValue(ctx, readOnlyCount{}, readOnly), func(run runner, writable bool) error {
			if writable {
				return f(run)
			}
			if searches = s.search.Continues(readOnly+1, pooled); !searches {
				_, _ = run("ROLLBACK") // keeps the connection in the pool
			}
			return database.ErrReadOnly
		})
		if !searches {
			return err
		}
	}
}

// transactAnywhere runs f in a transaction at any server.
func (s *server) transactAnywhere(ctx context.Context, f func(run runner, writable bool) error) error {
	c, err := s.pool.Acquire(ctx)
	if err != nil {
		return err
	}
	defer c.Release() // closes the connection if a transaction is open
	conn := c.Conn().PgConn()
	run := func(sql string) ([][]byte, error) {
		// The simple query protocol accepts several statements at once.
		results, err := conn.Exec(ctx, sql).ReadAll()
		if err != nil || len(results) == 0 || len(results[len(results)-1].Rows) == 0 {
			return nil, err
		}
		return results[len(results)-1].Rows[0], nil
	}
	row, err := run(fmt.Sprintf(beginSQL, statementTime(ctx)/time.Second))
	if err != nil {
		return err
	}
	writable := len(row) == 1 && string(row[0]) == "off"
	const outsideTransaction = 'I'
	if err = f(run, writable); err == nil && conn.TxStatus() != outsideTransaction {
		_, err = run("COMMIT")
	}
	return err
}
