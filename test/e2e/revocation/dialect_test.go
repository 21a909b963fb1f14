package revocation

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/databasetest"
	"github.com/tokengrove/grove/test/testservices"
)

// databaseTimeout limits the test's own logins and statements.
const databaseTimeout = 30 * time.Second

type login struct{ name, password string }

var (
	// keeper is Grove's account. In SQL, it is the only one besides the superuser that may read the table payroll.
	keeper = login{"keeper", "tulip"}
	// visitor is an ordinary account that may use the views and functions of all users.
	visitor = login{"visitor", "daisy"}
)

// dialect describes a kind of database.
type dialect struct {
	name string
	// install starts a new server, or skips the test.
	install func(testing.TB) *testservices.Database
	logIn   func(address string, user login) (session, error)
	// refusesLogin recognizes wrong credentials. refusesQuery recognizes a missing right or object.
	refusesLogin, refusesQuery func(error) bool
	// connection returns the fields of Grove's connection that name the plugin and the address.
	connection func(*net.TCPAddr) object

	accounts []account
	roles    []role
	// replicate gives a server a replica. It is nil if a replica would not get the users.
	replicate func(testing.TB, *testservices.Database) *databasetest.Pair

	// These are statements of the superuser.
	schema     string
	flush      string // writes the users to the files, for a copy
	listLogins string
	readOnly   func(testing.TB) []string
	writable   []string

	// These are statements of a user.
	ping          string
	sessionStarts []string
	// objects returns statements that create objects, and queries that read payroll through them. It may be nil.
	objects func(name string) (create string, use []string)

	// These patterns match a message of Grove after which it holds locks, if the database has any.
	creating, revoking string
}

// account is a way to set up keeper.
type account struct {
	name, create string
	// missingGrant gives a right that verify_connection demands, and that Grove needs only at a replica.
	missingGrant string
}

// role is a role of the engine.
type role struct {
	name                 string
	creation, revocation []string
	isAdministrator      bool // its users have the rights of keeper from the start
}

// session is a connection that has logged in.
type session interface {
	// run returns the first column of a statement's result.
	run(statement string) ([]string, error)
	close()
}

// runAs runs statements in a new session, and returns the first column of the last one.
func (d *dialect) runAs(at *testservices.Database, user login, statements ...string) (column []string, err error) {
	s, err := d.logIn(at.Addr(), user)
	if err != nil {
		return nil, fmt.Errorf("logging in as %s: %w", user.name, err)
	}
	defer s.close()
	for _, statement := range statements {
		if column, err = s.run(statement); err != nil {
			return nil, fmt.Errorf("%s: %w", statement, err)
		}
	}
	return column, nil
}

// administer is runAs for the superuser.
func (d *dialect) administer(at *testservices.Database, statements ...string) ([]string, error) {
	return d.runAs(at, login{at.Username, at.Password}, statements...)
}
