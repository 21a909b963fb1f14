package mysql

import (
	"context"
	"database/sql"
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/namespace"
)

const (
	okPacket     = "\x00\x00\x00\x02\x00\x00\x00"
	quitRequest  = "\x01\x00\x00\x00\x01"
	teamConnects = 32
)

func sendPacket(conn net.Conn, sequence byte, body string) {
	conn.Write(append([]byte{byte(len(body)), 0, 0, sequence}, body...))
}

func sendGreeting(conn net.Conn) {
	sendPacket(conn, 0, "\x0a8.0\x00\x01\x00\x00\x0012345678\x00\x01\x82\x21\x02\x00\x08\x00\x15"+
		strings.Repeat("\x00", 10)+"123456789012\x00mysql_native_password\x00")
}

// openAsTeam returns the database of a team whose connections end at serve.
func openAsTeam(t *testing.T, serve func(net.Conn)) database.Database {
	node := &remote.Outside{DialFunc: func(context.Context, *net.Dialer, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go serve(far)
		return near, nil
	}}
	settings := values("10.0.0.1", 3306)
	settings["max_open_connections"] = int64(teamConnects)
	outside := node.For("red", namespace.Table{}, func() []string { return nil })
	db, err := New().Open(&database.Connection{Username: "u", Password: "p", Values: settings, Outside: outside})
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func TestAnnouncedPacketsOfATeamTakeLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := openAsTeam(t, func(conn net.Conn) {
			conn.Write([]byte("\xfe\xff\xff\x00")) // 16 MiB follow
			io.Copy(io.Discard, conn)
		})
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		var calls sync.WaitGroup
		for range teamConnects {
			calls.Go(func() { db.Ping(t.Context()) })
		}
		synctest.Wait()
		runtime.ReadMemStats(&after)
		calls.Wait()
		if got := (after.TotalAlloc - before.TotalAlloc) >> 20; got > 8 {
			t.Errorf("%d connections have allocated %d MiB, want less than one packet", teamConnects, got)
		}
	})
}

// serveUntil answers OK to all requests, and stops answering at the one that contains last. It reports that request.
func serveUntil(last string, arrived chan<- bool) func(net.Conn) {
	return func(conn net.Conn) {
		sendGreeting(conn)
		for {
			request, err := readPacket(conn)
			if err != nil {
				return
			}
			if strings.Contains(string(request), last) {
				arrived <- true
				io.Copy(io.Discard, conn)
				return
			}
			sendPacket(conn, request[3]+1, okPacket)
		}
	}
}

func TestServerGetsTheGoodbyeOfARelayedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		arrived := make(chan bool, 1)
		db := openAsTeam(t, serveUntil(quitRequest, arrived))
		must(t, db.Ping(t.Context()))
		must(t, db.Close())
		if synctest.Wait(); len(arrived) != 1 {
			t.Error("the connection was closed without a goodbye")
		}
	})
}

func TestUnansweredCommitEndsAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		arrived := make(chan bool, 1)
		s := openAsTeam(t, serveUntil("COMMIT", arrived)).(*server)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		err := s.withConn(ctx, func(ctx context.Context, c *sql.Conn) error {
			return execStatements(ctx, c, nil, nil, nil)
		})
		if err == nil || len(arrived) != 1 {
			t.Errorf("got %v after %d commits, want an error after one", err, len(arrived))
		}
	})
}
