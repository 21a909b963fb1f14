package mysql

import (
	"testing"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

// The account has all privileges, so the replica would let it write.
func TestReplica(t *testing.T) {
	at := testservices.NewMariaDB(t)
	root, err := login(t, at, at.Username, at.Password)
	must(t, err)
	must(t, root.do("CREATE DATABASE app"))
	must(t, root.do("CREATE TABLE app.t (n INT)"))
	pair := databasetest.ReplicateMariaDB(t, at)
	k := &databasetest.Kind{Plugin: New(), At: at, Values: values, Create: []string{create}}
	k.TestReplica(t, pair, func(at *testservices.Database, u database.User) (databasetest.Session, error) {
		return login(t, at, u.Name, u.Password)
	})

	db := k.Open(t, at.Host, at.Port, at.Password)
	replica := k.Open(t, pair.Replica.Host, pair.Replica.Port, at.Password).(*server)
	must(t, root.do("CREATE USER locked ACCOUNT LOCK"))
	must(t, root.do("CREATE USER unlocked"))
	must(t, pair.CatchUp())
	for _, replica.confined = range []bool{false, true} {
		for name, want := range map[string]bool{"locked": true, "unlocked": false} {
			if got, err := replica.EndAtReplica(t.Context(), name); got != want || err != nil {
				t.Errorf("%s: got %v and %v, want %v", name, got, err, want)
			}
		}
	}

	must(t, root.do("CREATE USER keeper IDENTIFIED BY 'pw'"))
	must(t, root.do("GRANT PROCESS ON *.* TO keeper"))
	must(t, root.do("GRANT SELECT ON mysql.user TO keeper"))
	must(t, pair.CatchUp())
	keeper, err := New().Open(&database.Connection{
		Username: "keeper", Password: "pw", Values: values(pair.Replica.Host, pair.Replica.Port),
	})
	must(t, err)
	defer keeper.Close()
	_, err = keeper.(*server).EndAtReplica(t.Context(), "locked")
	databasetest.Refused(t, err, fsm.Invalid, "mysql.global_priv")

	u := databasetest.User("midway")
	databasetest.Refused(t, db.Create(t.Context(), u, []string{"COMMIT; SET GLOBAL read_only = 1", create}), fsm.Unavailable, "read-only")
	if _, err := login(t, at, u.Name, u.Password); err == nil {
		t.Error("a user is created after the server has turned read-only")
	}
}
