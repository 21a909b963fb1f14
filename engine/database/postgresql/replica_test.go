package postgresql

import (
	"context"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/test/databasetest"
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
