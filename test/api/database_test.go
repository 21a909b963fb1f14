package api

import (
	"database/sql"
	"fmt"
	"testing"
	"time"

	driver "github.com/go-sql-driver/mysql"
	"github.com/gomodule/redigo/redis"

	"github.com/tokengrove/grove/test/testservices"
)

// TestMariaDBUsers checks that a dynamic MariaDB user can log in until its lease or token ends.
func TestMariaDBUsers(t *testing.T) {
	u := root(t)
	loopbackOnly(t)
	d := testservices.NewMariaDB(t)
	u.checkDynamicUsers(d, obj{"plugin_name": "mysql-database-plugin", "connection_url": fmt.Sprintf("{{username}}:{{password}}@tcp(%s)/", d.Addr())},
		"CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT SELECT ON *.* TO '{{name}}'@'%'",
		func(name, password string) error {
			conf := driver.NewConfig()
			conf.User, conf.Passwd, conf.Net, conf.Addr = name, password, "tcp", d.Addr()
			db, err := sql.Open("mysql", conf.FormatDSN())
			if err != nil {
				return err
			}
			defer db.Close()
			return db.PingContext(t.Context())
		})
}

// TestRedisUsers checks that a dynamic Redis user can log in until its lease or token ends.
func TestRedisUsers(t *testing.T) {
	u := root(t)
	loopbackOnly(t)
	d := testservices.NewRedis(t, false)
	u.checkDynamicUsers(d, obj{"plugin_name": "redis-database-plugin", "host": d.Host, "port": d.Port}, `["~app:*", "+@read"]`, func(name, password string) error {
		c, err := redis.DialContext(t.Context(), "tcp", d.Addr(), redis.DialUsername(name), redis.DialPassword(password))
		if err == nil {
			c.Close()
		}
		return err
	})
}

// checkDynamicUsers rotates the root password and creates two database users. One must be dropped
// when its lease is revoked, the other when its token is revoked.
func (u user) checkDynamicUsers(d *testservices.Database, config obj, creation string, login func(name, password string) error) {
	u.Helper()
	at := u.name("db")
	u.post("sys/mounts/"+at, obj{"type": "database"}).want(204)
	u.Cleanup(func() { u.remove("sys/mounts/" + at) })
	config["username"], config["password"], config["allowed_roles"] = d.Username, "wrong", "r"
	u.post(at+"/config/db", config).refused(400, "the database refuses")
	config["password"] = d.Password
	u.post(at+"/config/db", config).want(204)
	u.post(at+"/rotate-root/db", nil).want(204)
	if login(d.Username, d.Password) == nil {
		u.Error("the old password of Grove's account still works")
	}
	u.post(at+"/roles/r", obj{"db_name": "db", "creation_statements": creation, "default_ttl": "10m"}).want(204)
	for _, end := range []string{"lease", "token"} {
		tk := u.tokenWithPolicy(`path "` + at + `/creds/r" { capabilities = ["read"] }`)
		r := u.as(tk.id).get(at+"/creds/r").want(200).is("lease_duration", 600)
		name, password := r.str("data.username"), r.str("data.password")
		if err := login(name, password); err != nil {
			u.Fatalf("logging in as %s: %v", name, err)
		}
		u.post("sys/leases/renew", obj{"lease_id": r.str("lease_id")}).want(200)
		if end == "lease" {
			u.post("sys/leases/revoke", obj{"lease_id": r.str("lease_id")}).want(204)
		} else {
			u.post("auth/token/revoke", obj{"token": tk.id}).want(204)
		}
		for from := time.Now(); login(name, password) == nil; time.Sleep(20 * time.Millisecond) {
			if time.Since(from) > patience {
				u.Fatalf("%s logs in after the end of the %s", name, end)
			}
		}
	}
}
