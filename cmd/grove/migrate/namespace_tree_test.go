package migrate_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
)

func TestATreeOfNamespacesComesAlong(t *testing.T) {
	p := newPair(t)
	ids := map[string]string{}
	for _, n := range [][2]string{{"", "red"}, {"red/", "dev"}, {"", "blue"}} {
		at := n[0] + n[1] + "/"
		p.writeOld(n[0]+"sys/namespaces/"+n[1], obj{"custom_metadata": obj{"team": n[1]}})
		p.writeOld(at+"sys/policies/acl/app", obj{"policy": fmt.Sprintf(`path "kv/%s" { capabilities = ["read"] }`, n[1])})
		p.writeOld(at+"sys/mounts/kv", obj{"type": "kv-v2"})
		p.writeOld(at+"kv/data/s", obj{"data": obj{"home": at}})
		p.writeOld(at+"sys/auth/userpass", obj{"type": "userpass"})
		p.writeOld(at+"auth/userpass/users/bob", obj{"password": "secret"})
		ids[at] = p.writeOld(at+"identity/entity", obj{"name": "bob", "policies": "app"}).Text("data.id")
		p.writeOld(at+"identity/entity-alias", obj{
			"name": "bob", "canonical_id": ids[at], "mount_accessor": p.old.Get(root, at+"sys/auth/userpass").Text("data.accessor"),
		})
		p.writeOld(at+"identity/group", obj{"name": "ops", "member_entity_ids": []string{ids[at]}})
	}
	p.writeOld("sys/namespaces/closed", nil)
	p.writeOld("sys/namespaces/api-lock/lock/closed", nil)

	plan := p.run(func(c *migrate.Config) { c.DryRun = true })
	r := p.run(func(*migrate.Config) {})
	for _, report := range []*migrate.Report{plan, r} {
		if f := report.Failures; len(f) != 1 || fmt.Sprint(f[0].Objects) != "[sys/namespaces/closed]" || len(report.Differences) > 0 {
			t.Fatalf("got the failures %v and the differences %v, want only the locked namespace", f, report.Differences)
		}
	}
	if plan.Changes() < r.Changes() || !strings.Contains(fmt.Sprint(r.Manual), "red/dev/auth/") {
		t.Errorf("got %d planned and %d real changes, and the notes %v", plan.Changes(), r.Changes(), r.Manual)
	}
	for at, id := range ids {
		p.Get(root, at+"kv/data/s").Is("data.data.home", at)
		p.Get(root, at+"identity/entity/name/bob").Is("data.id", id)
		p.Post(root, at+"identity/lookup/entity", obj{
			"alias_name": "bob", "alias_mount_accessor": p.Get(root, at+"sys/auth/userpass").Text("data.accessor"),
		}).Is("data.id", id)
		p.Get(root, at+"identity/group/name/ops").Is("data.member_entity_ids", []string{id})
	}
	p.Get(root, "red/sys/namespaces/dev").Is("data.custom_metadata.team", "dev")
	if again := p.run(func(*migrate.Config) {}); again.Changes() != 0 {
		t.Errorf("a second run has changed %v", again.Counts)
	}

	p.Call("DELETE", root, "red/sys/policies/acl/app", nil)
	p.Call("DELETE", root, "sys/namespaces/blue", nil)
	if kept := p.run(func(c *migrate.Config) { c.KeepExisting = true }); kept.Changes() != 0 {
		t.Errorf("-keep-existing has brought back %v", kept.Counts)
	}

	p.Post(root, "red/sys/policies/acl/all", obj{"policy": `path "*" { capabilities = ["update", "sudo"] }`})
	admin := p.Post(root, "red/auth/token/create", obj{"policies": []string{"all"}}).Text("auth.client_token")
	p.Post(admin, "red/sys/grove/migration/entity", obj{"id": ids["blue/"], "name": "x"}).Refused(403, "root namespace")
}
