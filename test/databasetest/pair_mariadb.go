package databasetest

import (
	"database/sql"
	"fmt"
	"testing"

	_ "github.com/go-sql-driver/mysql" // registers the driver

	"github.com/tokengrove/grove/test/testservices"
)

// ReplicateMariaDB gives a running server a replica with read_only, which has caught up.
func ReplicateMariaDB(t testing.TB, primary *testservices.Database) *Pair {
	t.Helper()
	kind := mariaDBReplication{t}
	lockHolder := kind.open(primary)
	defer lockHolder.Close()
	if _, err := lockHolder.Exec(`FLUSH TABLES WITH READ LOCK`); err != nil {
		t.Fatal(err)
	}
	p := &Pair{Primary: primary, Replica: primary.CopyFiles(t), t: t, kind: kind}
	lockHolder.Close()
	p.Replica.Restart(t)
	kind.follow(p.Replica, primary)
	p.mustCatchUp()
	return p
}

type mariaDBReplication struct{ t testing.TB }

func (r mariaDBReplication) open(at *testservices.Database) *sql.DB {
	r.t.Helper()
	db, err := sql.Open("mysql", fmt.Sprintf("%s:%s@tcp(%s)/?multiStatements=true", at.Username, at.Password, at.Addr()))
	if err != nil {
		r.t.Fatal(err)
	}
	return db
}

// run runs statements as the superuser.
func (r mariaDBReplication) run(at *testservices.Database, statements string) {
	r.t.Helper()
	db := r.open(at)
	defer db.Close()
	if _, err := db.Exec(statements); err != nil {
		r.t.Fatalf("%s: %v", statements, err)
	}
}

// row returns the only row of a query, by the names of its columns.
func (r mariaDBReplication) row(at *testservices.Database, query string) map[string]string {
	r.t.Helper()
	db := r.open(at)
	defer db.Close()
	rows, err := db.Query(query)
	if err != nil || !rows.Next() {
		r.t.Fatalf("%s has no row: %v", query, err)
	}
	defer rows.Close()
	names, _ := rows.Columns() // fails only after Close
	values := make([]any, len(names))
	for i := range values {
		values[i] = new(sql.NullString)
	}
	if err := rows.Scan(values...); err != nil {
		r.t.Fatal(err)
	}
	row := map[string]string{}
	for i, name := range names {
		row[name] = values[i].(*sql.NullString).String
	}
	return row
}

func (r mariaDBReplication) follow(replica, primary *testservices.Database) {
	r.run(replica, fmt.Sprintf(`SET GLOBAL read_only = 1; SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos;
		CHANGE MASTER TO MASTER_HOST = '%s', MASTER_PORT = %d, MASTER_USER = '%s', MASTER_PASSWORD = '%s',
			MASTER_USE_GTID = slave_pos, MASTER_CONNECT_RETRY = 1;
		START SLAVE`, primary.Host, primary.Port, primary.Username, primary.Password))
}

func (r mariaDBReplication) setApplying(replica *testservices.Database, applies bool) {
	if applies {
		r.run(replica, `START SLAVE SQL_THREAD`)
	} else {
		r.run(replica, `STOP SLAVE SQL_THREAD`)
	}
}

func (r mariaDBReplication) mark(primary *testservices.Database) string {
	r.run(primary, `DROP DATABASE IF EXISTS replication_mark`) // is logged although it changes nothing
	return r.row(primary, `SELECT @@gtid_binlog_pos AS position`)["position"]
}

func (r mariaDBReplication) hasApplied(replica *testservices.Database, position string) (bool, error) {
	status := r.row(replica, `SHOW SLAVE STATUS`)
	if status["Slave_IO_Running"] == "No" || status["Slave_SQL_Running"] == "No" {
		return false, fmt.Errorf("replication has stopped: %s%s", status["Last_IO_Error"], status["Last_SQL_Error"])
	}
	return r.row(replica, fmt.Sprintf(`SELECT MASTER_GTID_WAIT('%s', 0.2) AS result`, position))["result"] == "0", nil
}

func (r mariaDBReplication) switchOver(p *Pair) {
	r.run(p.Primary, `SET GLOBAL read_only = 1`)
	p.mustCatchUp()
	r.run(p.Replica, `STOP SLAVE; RESET SLAVE ALL; SET GLOBAL read_only = 0`)
	r.follow(p.Primary, p.Replica)
}
