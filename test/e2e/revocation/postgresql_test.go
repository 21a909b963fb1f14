package revocation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

func postgreSQL() *dialect {
	const (
		createUser = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE shop`
		hosted     = `CREATE ROLE keeper LOGIN CREATEROLE PASSWORD 'tulip';
			GRANT shop, shop_owner TO keeper WITH ADMIN OPTION;
			ALTER TABLE orders OWNER TO keeper; ALTER TABLE payroll OWNER TO keeper;
			GRANT CREATE ON SCHEMA public TO keeper;`
		// A session that starts after the pause has the new setting, and all others have been told.
		reload = `SELECT pg_reload_conf(), pg_sleep(0.1)`
	)
	return &dialect{
		name:         "postgresql",
		install:      func(t testing.TB) *testservices.Database { return testservices.NewPostgreSQL(t).Database },
		logIn:        logInToPostgreSQL,
		refusesLogin: hasSQLState("28000", "28P01"),
		refusesQuery: hasSQLState("42501", "42P01", "42883"),
		connection: func(at *net.TCPAddr) object {
			return object{
				"plugin_name":    "postgresql-database-plugin",
				"connection_url": fmt.Sprintf("postgresql://{{username}}:{{password}}@%s/postgres?sslmode=disable", at),
			}
		},
		accounts: []account{
			{name: "a superuser", create: `CREATE ROLE keeper LOGIN SUPERUSER PASSWORD 'tulip'`},
			{name: "that of the guide", create: hosted},
			{name: "that of a hosted database", create: hosted + `GRANT pg_signal_backend TO keeper`},
		},
		roles: []role{
			{name: "group", creation: []string{createUser}},
			{name: "grants", creation: []string{createUser, `GRANT UPDATE ON orders TO "{{name}}"`}},
			{name: "heir", creation: []string{createUser}, revocation: []string{
				`GRANT "{{name}}" TO CURRENT_USER`, `REASSIGN OWNED BY "{{name}}" TO shop_owner`,
				`DROP OWNED BY "{{name}}"`, `DROP ROLE "{{name}}"`,
			}},
			{name: "deputy", creation: []string{createUser + ", keeper"}, isAdministrator: true},
		},
		replicate: databasetest.ReplicatePostgreSQL,
		schema: `CREATE ROLE shop; CREATE ROLE shop_owner; CREATE ROLE visitor LOGIN PASSWORD 'daisy';
			CREATE TABLE orders (n int); CREATE TABLE payroll (n int);
			GRANT SELECT ON orders TO shop; GRANT CREATE ON SCHEMA public TO shop, shop_owner`,
		flush:      `CHECKPOINT`,
		listLogins: `SELECT rolname FROM pg_roles WHERE rolcanlogin`,
		readOnly: func(testing.TB) []string {
			return []string{`ALTER SYSTEM SET default_transaction_read_only = on`, reload}
		},
		writable:      []string{`ALTER SYSTEM RESET default_transaction_read_only`, reload},
		ping:          `SELECT 1`,
		sessionStarts: []string{`SELECT 1`, `SET ROLE shop`, `BEGIN; SELECT n FROM orders`},
		objects: func(name string) (string, []string) {
			return fmt.Sprintf(`CREATE TABLE %[1]s_table (n int);
					CREATE VIEW %[1]s_view AS SELECT count(*) FROM payroll; GRANT SELECT ON %[1]s_view TO PUBLIC;
					CREATE FUNCTION %[1]s() RETURNS bigint LANGUAGE sql SECURITY DEFINER AS 'SELECT count(*) FROM payroll'`, name),
				[]string{fmt.Sprintf(`SELECT * FROM %s_view`, name), fmt.Sprintf(`SELECT %s()`, name)}
		},
		creating: `CREATE ROLE`,
		revoking: `pg_advisory_xact_lock`,
	}
}

func hasSQLState(codes ...string) func(error) bool {
	return func(err error) bool {
		refusal, ok := errors.AsType[*pgconn.PgError](err)
		return ok && slices.Contains(codes, refusal.Code)
	}
}

type postgreSQLSession struct{ conn *pgconn.PgConn }

func logInToPostgreSQL(address string, user login) (session, error) {
	ctx, cancel := context.WithTimeout(context.Background(), databaseTimeout)
	defer cancel()
	conn, err := pgconn.Connect(ctx,
		fmt.Sprintf("postgresql://%s:%s@%s/postgres?sslmode=disable", user.name, user.password, address))
	return postgreSQLSession{conn}, err
}

func (s postgreSQLSession) run(statement string) (column []string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), databaseTimeout)
	defer cancel()
	results, err := s.conn.Exec(ctx, statement).ReadAll()
	if err != nil {
		return nil, err
	}
	for _, row := range results[len(results)-1].Rows {
		column = append(column, string(row[0]))
	}
	return column, nil
}

func (s postgreSQLSession) close() { s.conn.Close(context.Background()) }
