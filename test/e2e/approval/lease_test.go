package approval

import (
	"flag"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/testservices"
)

var timed = flag.Bool("approval.timed", false, "require that a database user is gone within five seconds of its token's end")

const credentialsPath = "database/creds/shop"

func TestDatabaseUsersEndWithTheirToken(t *testing.T) {
	t.Parallel()
	db := testservices.NewPostgreSQL(t)
	c := start(t)
	c.Write("sys/mounts/database", fields{"type": "database"})
	c.Write("database/config/shop", fields{
		"plugin_name": "postgresql-database-plugin", "allowed_roles": "shop", "connection_url": db.URL(db.Username, db.Password),
	})
	// Without VALID UNTIL, only a revocation ends the user.
	c.Write("database/roles/shop", fields{
		"db_name": "shop", "default_ttl": "1h", "max_ttl": "24h",
		"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`,
	})
	t.Run("at its fixed end, whatever was renewed", func(t *testing.T) { userEndsInSpiteOfRenewals(c.forTest(t), db) })
	t.Run("in an incident of the approver", func(t *testing.T) { incidentOfApproverEndsUser(c.forTest(t), db) })
}

// databaseUser is an issued user with an open session.
type databaseUser struct {
	name, password string
	session        *pgx.Conn
}

func (c *cluster) connect(db *testservices.PostgreSQL, issued grovetest.Response) (u databaseUser, err error) {
	u = databaseUser{name: issued.Text("data", "username"), password: issued.Text("data", "password")}
	if u.session, err = db.Login(c.T.Context(), u.name, u.password); err == nil {
		c.T.Cleanup(func() { u.session.Close(c.T.Context()) })
	}
	return u, err
}

// awaitGone returns when the database lacks the user, and requires that its session has ended too.
func (c *cluster) awaitGone(db *testservices.PostgreSQL, u databaseUser) (gone time.Time) {
	c.T.Helper()
	c.Await("the user is dropped", func() bool { return db.Roles(u.name) == 0 })
	gone = time.Now()
	if err := u.session.Ping(c.T.Context()); err == nil {
		c.T.Error("the session of the dropped user still works")
	}
	return gone
}

func userEndsInSpiteOfRenewals(c *cluster, db *testservices.PostgreSQL) {
	ivy, bob := c.newPerson("ivy"), c.newPerson("bob")
	var user databaseUser
	var end time.Time
	// On a busy machine, a short token may end before everything is renewed.
	for ttl, renewed := 4*time.Second, false; !renewed; ttl *= 2 {
		if ttl > time.Minute {
			c.T.Fatal("no token has lived until its user was issued and renewed")
		}
		user, end, renewed = c.issueAndRenew(db, ivy, c.obtain(ivy, bob, ttl.String()))
	}
	late := c.awaitGone(db, user).Sub(end)
	c.T.Logf("the user was gone %s after the end of its token", late.Round(time.Millisecond))
	if *timed && late > 5*time.Second {
		c.T.Error("want at most five seconds")
	}
	c.wantRead(200, "auth/token/lookup-self", ivy.token)
}

// issueAndRenew issues a user to a collected token, and tries every renewal. It returns the end that the token had
// before. renewed is false if the token has ended meanwhile.
func (c *cluster) issueAndRenew(
	db *testservices.PostgreSQL, requester person, token string,
) (user databaseUser, end time.Time, renewed bool) {
	// After an error the status is 0, which no check below accepts.
	send := func(node int, method, path, token string, body any) grovetest.Response {
		r, _ := e2etest.Call(c.Nodes[node], method, path, token, body)
		return r
	}
	before := send(0, "GET", "auth/token/lookup-self", token, nil)
	issued := send(1, "GET", credentialsPath, token, nil)
	user, loginErr := c.connect(db, issued)
	const day = "24h"
	lease := fields{"lease_id": issued.Text("lease_id"), "increment": day}
	renewals := []struct {
		what string
		want int
		got  grovetest.Response
	}{
		{"the login", 200, send(2, "POST", "auth/token/renew-self", requester.token, fields{"increment": day})},
		{"the token by itself", 400, send(0, "POST", "auth/token/renew-self", token, fields{"increment": day})},
		{"the token by root", 400, send(1, "POST", "auth/token/renew", c.Root, fields{"token": token, "increment": day})},
		{"the lease by the token", 200, send(2, "POST", "sys/leases/renew", token, lease)},
		{"the lease by root", 200, send(0, "POST", "sys/leases/renew", c.Root, lease)},
	}
	after := send(1, "GET", "auth/token/lookup-self", token, nil)
	if after.Status == 403 {
		return user, end, false
	}

	if loginErr != nil {
		c.T.Fatalf("logging in with %d %s: %v", issued.Status, issued.Raw, loginErr)
	}
	for _, r := range renewals {
		if r.got.Status != r.want {
			c.T.Errorf("the renewal of %s: got %d %s, want %d", r.what, r.got.Status, r.got.Raw, r.want)
		}
	}
	end, err := time.Parse(time.RFC3339Nano, before.Text("data", "expire_time"))
	if err != nil {
		c.T.Fatalf("the end of the token in %s: %v", before.Raw, err)
	}
	return user, end, true
}

func incidentOfApproverEndsUser(c *cluster, db *testservices.PostgreSQL) {
	kim, mallory, cat := c.newPerson("kim"), c.newPerson("mallory"), c.newPerson("cat")
	issue := func(token string) databaseUser {
		u, err := c.connect(db, c.Expect(200, c.Nodes[1], "GET", credentialsPath, token, nil))
		if err != nil {
			c.T.Fatal(err)
		}
		return u
	}
	reached, spared := c.obtain(kim, mallory, "1h"), c.obtain(kim, cat, "1h")
	reachedUser, sparedUser := issue(reached), issue(spared)
	// The login that has approved the token is gone, and another one has approved a request.
	c.post(204, "auth/token/revoke-self", mallory.token, nil)
	uncollected := c.ask(kim, "1h")
	c.approve(c.logIn("userpass", "mallory", "mallory"), uncollected)
	wantOnlyOthersWork := func() {
		c.T.Helper()
		c.wantRead(403, secretPath, reached)
		c.wantUnapproved(kim, uncollected)
		c.wantRead(200, secretPath, spared)
	}

	c.WantOutput(c.Nodes[2], 0, "", "incident", "contain", "breach", "-owner="+mallory.entity)
	wantOnlyOthersWork()
	c.WantOutput(c.Nodes[0], 0, "", "incident", "end", "breach", "-yes")
	c.awaitGone(db, reachedUser)
	c.WantOutput(c.Nodes[1], 0, "", "incident", "release", "breach")
	wantOnlyOthersWork()
	if err := sparedUser.session.Ping(c.T.Context()); err != nil {
		c.T.Errorf("the user of the token with another approver: %v", err)
	}
}
