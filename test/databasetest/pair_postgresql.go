package databasetest

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

// ReplicatePostgreSQL gives a running server a hot standby, which has caught up.
func ReplicatePostgreSQL(t testing.TB, primary *testservices.Database) *Pair {
	t.Helper()
	kind := postgreSQLReplication{t}
	kind.run(primary, `CHECKPOINT`) // shortens the recovery of the copy
	p := &Pair{Primary: primary, Replica: primary.CopyFiles(t), t: t, kind: kind}
	kind.startAsReplica(p.Replica, primary)
	p.mustCatchUp()
	return p
}

type postgreSQLReplication struct{ t testing.TB }

func postgreSQLAddress(at *testservices.Database) string {
	return fmt.Sprintf("postgresql://%s:%s@%s/postgres?sslmode=disable", at.Username, at.Password, at.Addr())
}

// run runs a statement as the superuser, and returns its first value, if any.
func (r postgreSQLReplication) run(at *testservices.Database, statement string) string {
	r.t.Helper()
	conn, err := pgconn.Connect(r.t.Context(), postgreSQLAddress(at))
	if err != nil {
		r.t.Fatal(err)
	}
	defer conn.Close(r.t.Context())
	result := conn.ExecParams(r.t.Context(), statement, nil, nil, nil, nil).Read()
	if result.Err != nil {
		r.t.Fatalf("%s: %v", statement, result.Err)
	}
	if len(result.Rows) == 0 {
		return ""
	}
	return string(result.Rows[0][0])
}

func (r postgreSQLReplication) startAsReplica(stopped, primary *testservices.Database) {
	stopped.AppendFile(r.t, "standby.signal", "")
	stopped.AppendFile(r.t, "postgresql.conf", fmt.Sprintf("primary_conninfo = '%s'\n", postgreSQLAddress(primary)))
	stopped.Restart(r.t)
}

func (r postgreSQLReplication) setApplying(replica *testservices.Database, applies bool) {
	if applies {
		r.run(replica, `SELECT pg_wal_replay_resume()`)
		return
	}
	r.run(replica, `SELECT pg_wal_replay_pause()`)
	poll.Until(r.t, "the replica pauses", func() bool {
		return r.run(replica, `SELECT pg_get_wal_replay_pause_state()`) == "paused"
	})
}

func (r postgreSQLReplication) mark(primary *testservices.Database) string {
	return r.run(primary, `SELECT pg_logical_emit_message(true, 'mark', '')`)
}

func (r postgreSQLReplication) hasApplied(replica *testservices.Database, position string) (bool, error) {
	return r.run(replica, fmt.Sprintf(`SELECT pg_last_wal_replay_lsn() >= '%s'`, position)) == "t", nil
}

func (r postgreSQLReplication) switchOver(p *Pair) {
	p.Primary.StopWith(syscall.SIGINT) // a clean shutdown sends the whole log to the replica
	if r.run(p.Replica, `SELECT pg_promote()`) != "t" {
		r.t.Fatal("the replica is not promoted")
	}
	r.startAsReplica(p.Primary, p.Replica)
}
