package redis

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/databasetest"
)

func TestStatementsThatWouldNotRunAreRefused(t *testing.T) {
	p := newPair(t)
	p.run(p.first, "ACL", "SETUSER", "app", "on")
	for field, path := range map[string]string{
		"revocation_statements": "roles/r", "renew_statements": "roles/r", "rollback_statements": "roles/r",
		"rotation_statements": "static-roles/app", "root_rotation_statements": "config/c",
	} {
		t.Run(field, func(t *testing.T) {
			v := engine.Values{field: []string{"ACL LOG {{name}} {{password}}"}}
			if path != "config/c" {
				v["db_name"] = "c"
			}
			if path == "static-roles/app" {
				v["username"], v["rotation_period"] = "app", time.Hour
			}
			_, err := p.Do(engine.Write, path, v)
			databasetest.Refused(t, err, fsm.Invalid, field)
			v[field] = []string{" "}
			p.Write(path, v)
		})
	}
}

func TestConnectionIsRefusedForAnEarlierRoleWithStatements(t *testing.T) {
	p := newPair(t)
	p.Write("roles/early", engine.Values{"db_name": "late", "revocation_statements": []string{"ACL DELUSER {{name}}"}})
	v := values(p.first.Host, p.first.Port)
	v["plugin_name"], v["username"], v["password"] = "redis", p.first.Username, p.first.Password
	_, err := p.Do(engine.Write, "config/late", v)
	databasetest.Refused(t, err, fsm.Invalid, `revocation_statements of role "early"`)
}
