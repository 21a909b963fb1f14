package postgresql

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

func TestReplica(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec("CREATE TABLE things (n int)")
	pair := databasetest.ReplicatePostgreSQL(t, p.Database)
	k := &databasetest.Kind{
		Plugin: New(), At: p.Database, Create: []string{create},
		Values: func(host string, port int) engine.Values {
			return engine.Values{"connection_url": fmt.Sprintf("postgresql://{{username}}:{{password}}@%s:%d/postgres", host, port)}
		},
	}
	k.TestReplica(t, pair, func(at *testservices.Database, u database.User) (databasetest.Session, error) {
		c, err := pgx.Connect(t.Context(), fmt.Sprintf("postgresql://%s:%s@%s/postgres?sslmode=disable", u.Name, u.Password, at.Addr()))
		if err == nil {
			t.Cleanup(func() { c.Close(context.Background()) })
		}
		return session{c}, err
	})

	pair.Lag()
	for _, options := range []string{"", "?sslmode=disable", "?target_session_attrs=prefer-standby"} {
		url := fmt.Sprintf("postgresql://{{username}}:{{password}}@%s,%s/postgres%s", pair.Replica.Addr(), p.Addr(), options)
		db, err := New().Open(&database.Connection{
			Username: p.Username, Password: p.Password, Values: engine.Values{"connection_url": url},
		})
		must(t, err)
		defer db.Close()
		p.Exec(`CREATE ROLE "v-late" LOGIN`)
		if err := db.Drop(t.Context(), "v-late", nil); err != nil || p.Roles("v-") != 0 {
			t.Fatalf("%s: got %v and %d roles, want neither", url, err, p.Roles("v-"))
		}
	}
}

func TestSessionAtTheFormerPrimaryEndsBeforeItsLease(t *testing.T) {
	backend := database.New(map[string]database.Plugin{"pg": New()})
	m := enginetest.New(t, backend)
	p := testservices.NewPostgreSQL(t)
	p.Exec(`CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'pw'; CREATE ROLE signaler LOGIN CREATEROLE PASSWORD 'pw'
		IN ROLE pg_signal_backend; CREATE ROLE shop; GRANT shop TO keeper, signaler WITH ADMIN OPTION`)
	pair := databasetest.ReplicatePostgreSQL(t, p.Database)
	url := func(at *testservices.Database) string {
		return "postgresql://{{username}}:{{password}}@" + at.Addr() + "/postgres?sslmode=disable"
	}
	users, leases := map[string]map[string]any{}, map[string]*engine.Lease{}
	for _, account := range []string{"keeper", "signaler"} {
		m.Write("config/"+account, engine.Values{
			"plugin_name": "pg", "connection_url": url(pair.Primary), "username": account, "password": "pw",
			"allowed_roles": []string{"*"},
		})
		m.Write("roles/"+account, engine.Values{"db_name": account, "creation_statements": []string{createPlain + " IN ROLE shop"}})
		rs, err := m.Do(engine.Read, "creds/"+account, nil)
		must(t, err)
		must(t, rs.Secret.Make(t.Context(), time.Now().Add(time.Hour)))
		internal, err := json.Marshal(rs.Secret.Internal)
		must(t, err)
		users[account], leases[account] = rs.Data, &engine.Lease{Internal: internal}
	}
	pair.SwitchOver()
	moveAndLogIn := func(account string) *pgx.Conn {
		m.Write("config/"+account, engine.Values{"connection_url": url(pair.Primary)})
		c, err := pgx.Connect(t.Context(), fmt.Sprintf("postgresql://%s:%s@%s/postgres?sslmode=disable",
			users[account]["username"], users[account]["password"], pair.Replica.Addr()))
		must(t, err)
		t.Cleanup(func() { c.Close(context.Background()) })
		must(t, session{c}.do("SET ROLE shop"))
		return c
	}
	revoke := func(account string) error {
		return backend.Revoke(t.Context(), m.Request(engine.Write, "", engine.Values{}), leases[account])
	}

	open := moveAndLogIn("signaler")
	poll.Until(t, "the lease ends", func() bool { return revoke("signaler") == nil })
	if (session{open}).do("SELECT 1") == nil {
		t.Error("the session goes on after its lease")
		must(t, open.Close(t.Context()))
	}

	open = moveAndLogIn("keeper")
	if revoke("keeper") == nil {
		t.Fatal("a lease ends, though the account cannot end its session")
	}
	must(t, pair.CatchUp())
	databasetest.Refused(t, revoke("keeper"), fsm.Invalid, fmt.Sprintf("pg_terminate_backend(%d)", open.PgConn().PID()))
	must(t, open.Close(t.Context()))
	poll.Until(t, "the lease ends", func() bool { return revoke("keeper") == nil })
}
