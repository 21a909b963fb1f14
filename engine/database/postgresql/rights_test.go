package postgresql

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

func TestMissingRights(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec(`CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'pw'`)
	db := openAs(t, p, "keeper")
	for remedy, change := range map[string]struct{ take, give string }{
		"CREATEROLE":           {"ALTER ROLE keeper NOCREATEROLE", "ALTER ROLE keeper CREATEROLE"},
		"INHERIT":              {"ALTER ROLE keeper NOINHERIT", "ALTER ROLE keeper INHERIT"},
		"pg_stat_activity":     {"REVOKE ALL ON pg_stat_activity FROM PUBLIC", "GRANT SELECT ON pg_stat_activity TO keeper"},
		"pg_stat_get_activity": {"REVOKE ALL ON FUNCTION pg_stat_get_activity FROM PUBLIC", "GRANT EXECUTE ON FUNCTION pg_stat_get_activity TO keeper"},
		"pg_terminate_backend": {"REVOKE ALL ON FUNCTION pg_terminate_backend FROM PUBLIC", "GRANT EXECUTE ON FUNCTION pg_terminate_backend TO keeper"},
	} {
		open := createWithSession(t, p, db, remedy[1:], createPlain, "SELECT 1")
		p.Exec(change.take)
		if got := db.(database.RightsChecker).MissingRights(t.Context()); !strings.Contains(strings.Join(got, ""), remedy) {
			t.Errorf("after %s: got %q, want %s", change.take, got, remedy)
		}
		databasetest.Refused(t, db.Drop(t.Context(), remedy[1:], nil), fsm.Invalid, "")
		p.Exec(change.give)
		if got := db.(database.RightsChecker).MissingRights(t.Context()); got != nil {
			t.Errorf("after %s: got %q, want nothing", change.give, got)
		}
		must(t, db.Drop(t.Context(), remedy[1:], nil))
		wantNoAccess(t, p, remedy[1:], open)
	}
}

func TestStaticUserNeedsAdminOptionFromVersion16(t *testing.T) {
	t.Parallel()
	p := testservices.NewPostgreSQL(t)
	p.Exec(`CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'pw'; CREATE ROLE app LOGIN`)
	db := openAs(t, p, "keeper")
	missing := func() string { return db.(database.RotationChecker).MissingRotationRight(t.Context(), "app") }
	if p.Count("SELECT current_setting('server_version_num')::int") >= 160000 {
		_, grant, _ := strings.Cut(missing(), "it needs ")
		databasetest.Refused(t, db.SetPassword(t.Context(), "app", "new", nil), fsm.Invalid, `GRANT "app" TO "keeper" WITH ADMIN OPTION`)
		p.Exec(grant)
	}
	if got := missing(); got != "" {
		t.Errorf("got %q, want no missing right", got)
	}
	must(t, db.SetPassword(t.Context(), "app", "new", nil))
}
