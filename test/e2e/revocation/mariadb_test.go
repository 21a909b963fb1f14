package revocation

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

func mariaDB() *dialect {
	const (
		createKeeper = `CREATE USER keeper IDENTIFIED BY 'tulip';`
		hosted       = createKeeper + `GRANT CREATE USER, PROCESS, CONNECTION ADMIN ON *.* TO keeper;
			GRANT SELECT ON office.* TO keeper; GRANT ALL ON shop.* TO keeper WITH GRANT OPTION;`
		listUsers = `GRANT SELECT ON mysql.user TO keeper`
	)
	createAt := func(hosts ...string) (statements []string) {
		for _, host := range hosts {
			statements = append(statements,
				fmt.Sprintf(`CREATE USER '{{name}}'@'%s' IDENTIFIED BY '{{password}}'`, host),
				fmt.Sprintf(`GRANT SELECT, CREATE, CREATE ROUTINE ON shop.* TO '{{name}}'@'%s'`, host))
		}
		return statements
	}
	return &dialect{
		name:         "mariadb",
		install:      testservices.NewMariaDB,
		logIn:        logInToMariaDB,
		refusesLogin: hasErrorNumber(1045, 1698, 4151),
		refusesQuery: hasErrorNumber(1142, 1305, 1370, 1446, 1449),
		connection: func(at *net.TCPAddr) object {
			return object{
				"plugin_name":    "mysql-database-plugin",
				"connection_url": fmt.Sprintf("{{username}}:{{password}}@tcp(%s)/", at),
			}
		},
		accounts: []account{
			{name: "that of a hosted database, which cannot list users", create: hosted, missingGrant: listUsers},
			{name: "that of the guide", create: hosted + listUsers},
			{name: "a superuser", create: createKeeper + `GRANT ALL ON *.* TO keeper WITH GRANT OPTION`},
		},
		roles: []role{
			{name: "anywhere", creation: createAt("%")},
			{name: "network", creation: createAt("127.%")},
			{name: "two-hosts", creation: createAt("127.0.0.%", "%")},
			{name: "own-drop", creation: createAt("127.%"), revocation: []string{`DROP USER '{{name}}'@'127.%'`}},
		},
		replicate: databasetest.ReplicateMariaDB,
		schema: `CREATE DATABASE shop; CREATE TABLE shop.orders (n int);
			CREATE DATABASE office; CREATE TABLE office.payroll (n int);
			CREATE USER visitor IDENTIFIED BY 'daisy'; GRANT SELECT, EXECUTE ON shop.* TO visitor;
			DELETE FROM mysql.global_priv WHERE User = ''; FLUSH PRIVILEGES`,
		flush: `FLUSH TABLES`,
		listLogins: `SELECT User FROM mysql.global_priv
			WHERE COALESCE(JSON_EXTRACT(Priv, '$.account_locked'), 'false') <> 'true'`,
		readOnly:      func(testing.TB) []string { return []string{`SET GLOBAL read_only = 1`} },
		writable:      []string{`SET GLOBAL read_only = 0`},
		ping:          `SELECT 1`,
		sessionStarts: []string{`SELECT 1`, `BEGIN; SELECT n FROM shop.orders`},
		objects: func(name string) (string, []string) {
			return fmt.Sprintf(`CREATE TABLE shop.%[1]s_table (n int);
					CREATE FUNCTION shop.%[1]s() RETURNS int SQL SECURITY DEFINER RETURN (SELECT count(*) FROM office.payroll)`, name),
				[]string{fmt.Sprintf(`SELECT shop.%s()`, name)}
		},
		creating: `CREATE USER`,
		revoking: `GET_LOCK|DROP USER`,
	}
}

func hasErrorNumber(numbers ...uint16) func(error) bool {
	return func(err error) bool {
		refusal, ok := errors.AsType[*mysql.MySQLError](err)
		return ok && slices.Contains(numbers, refusal.Number)
	}
}

// mariaDBSession holds one connection, because a pool would replace it after its end.
type mariaDBSession struct {
	pool *sql.DB
	conn *sql.Conn
}

func logInToMariaDB(address string, user login) (session, error) {
	config := mysql.NewConfig()
	config.Net, config.Addr, config.User, config.Passwd = "tcp", address, user.name, user.password
	config.MultiStatements, config.Logger, config.ReadTimeout = true, &mysql.NopLogger{}, databaseTimeout
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	pool := sql.OpenDB(connector)
	conn, err := pool.Conn(context.Background())
	if err != nil {
		pool.Close()
		return nil, err
	}
	return mariaDBSession{pool, conn}, nil
}

func (s mariaDBSession) run(statement string) (column []string, err error) {
	rows, err := s.conn.QueryContext(context.Background(), statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var value string
		if err := rows.Scan(&value); err != nil {
			return nil, err
		}
		column = append(column, value)
	}
	return column, errors.Join(rows.Err(), rows.Close())
}

func (s mariaDBSession) close() {
	s.conn.Close()
	s.pool.Close()
}
