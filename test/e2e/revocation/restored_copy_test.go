package revocation

import (
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// Production and a restored copy run side by side, and production's users keep working. Then production is lost,
// and nobody tells the copy. The users are still gone at their maximum TTL.
func TestRestoredCopyBesideProduction(t *testing.T) {
	for d, staticUser := range map[*dialect]string{
		postgreSQL(): `CREATE ROLE app LOGIN`, redis(): `ACL SETUSER app on +ping`,
	} {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			runCopyBesideProduction(t, d, staticUser)
		})
	}
}

func runCopyBesideProduction(t *testing.T, d *dialect, createStaticUser string) {
	const ttl, maxTTL, period = 6 * time.Second, 36 * time.Second, 5 * time.Second
	server := d.install(t)
	if _, err := d.administer(server, d.schema, d.accounts[0].create, createStaticUser); err != nil {
		t.Fatal(err)
	}
	logsIn := func(user login) bool {
		s, err := d.logIn(server.Addr(), user)
		if err == nil {
			s.close()
		} else if !d.refusesLogin(err) {
			t.Fatal(err)
		}
		return err == nil
	}
	seal := "seal \"static\" {\ncurrent_key_id = \"a\"\ncurrent_key = \"" + strings.Repeat("5e", 32) + "\"\n}"
	production, staging := e2etest.Start(t, 1, seal), e2etest.Start(t, 1, seal)
	read := func(c *e2etest.Driver, token, path string) (login, grovetest.Response) {
		r := c.Expect(200, c.Nodes[0], "GET", path, token, nil)
		return login{r.Text("data", "username"), r.Text("data", "password")}, r
	}

	connection := d.connection(&net.TCPAddr{IP: net.ParseIP(server.Host), Port: server.Port})
	connection["username"], connection["password"], connection["allowed_roles"] = keeper.name, keeper.password, "*"
	production.Write("sys/mounts/db", object{"type": "database"})
	production.Write("db/config/main", connection)
	production.Write("db/static-roles/app", object{"db_name": "main", "username": "app", "rotation_period": period.String()})
	production.Write("db/roles/app", object{
		"db_name": "main", "creation_statements": d.roles[0].creation, "default_ttl": ttl.String(), "max_ttl": maxTTL.String(),
	})
	// In the copy, one lease ends by its own deadline, and the other one with its token.
	application := production.Create(production.Nodes[0], production.Root, object{"ttl": ttl.String()})
	var users []login
	var leases []string
	for _, token := range []string{production.Root, application} {
		user, r := read(production, token, "db/creds/app")
		users, leases = append(users, user), append(leases, r.Text("lease_id"))
	}
	latestEnd := time.Now().Add(maxTTL)
	renew := func() {
		production.Write("auth/token/renew", object{"token": application})
		for _, id := range leases {
			production.Write("sys/leases/renew", object{"lease_id": id})
		}
	}

	file := filepath.Join(t.TempDir(), "backup.snap")
	production.WantOutput(production.Nodes[0], 0, "", "operator", "raft", "snapshot", "save", file)
	renew()
	staging.WantOutput(staging.Nodes[0], 0, "grove operator take-over", "operator", "raft", "snapshot", "restore", "-force", file)
	staging.Root = production.Root
	restored, _ := read(staging, staging.Root, "db/static-creds/app")

	passwords, end := map[login]bool{}, time.Now().Add(3*ttl)
	for range time.Tick(ttl / 12) {
		renew()
		for _, user := range users {
			if !logsIn(user) {
				t.Fatalf("%s cannot log in, although production renews its lease", user.name)
			}
		}
		static, _ := read(production, production.Root, "db/static-creds/app")
		if logsIn(static) {
			passwords[static] = true
		} else if again, r := read(production, production.Root, "db/static-creds/app"); again == static &&
			!strings.Contains(r.Raw, "is being changed") {
			t.Fatal("production hands out a static password that does not work")
		}
		if len(passwords) > 2 && time.Now().After(end) {
			break
		}
	}
	if got, _ := read(staging, staging.Root, "db/static-creds/app"); got != restored {
		t.Error("the copy has changed the static password")
	}
	staging.Expect(400, staging.Nodes[0], "POST", "sys/leases/lookup", staging.Root, object{"lease_id": leases[0]})

	production.Nodes[0].Kill()
	staging.Await("the end of all users", func() bool {
		names, err := d.administer(server, d.listLogins)
		return err == nil && !slices.Contains(names, users[0].name) && !slices.Contains(names, users[1].name)
	})
	if late := time.Since(latestEnd); late > ttl {
		t.Errorf("the users were dropped %v after their maximum TTL", late)
	}

	staging.WantOutput(staging.Nodes[0], 0, "", "operator", "take-over")
	staging.Await("a static password that works", func() bool {
		static, _ := read(staging, staging.Root, "db/static-creds/app")
		return logsIn(static)
	})
}
