package migrate_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/migrate"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// editedObject is an object whose field gets three values, one after the other or at different servers.
type editedObject struct {
	name        string // in the report
	write, read string // the paths
	field       string
	fixed       obj // the other fields of a write
	values      [3]any
}

// newEditedPair has copied an object of each kind, with its first value.
func newEditedPair(t *testing.T) (*pair, []editedObject) {
	p := newPair(t)
	for path, kind := range map[string]string{
		"mounts/one": "kv", "mounts/two": "kv-v2", "mounts/pki": "pki", "mounts/ssh": "ssh", "mounts/transit": "transit",
		"auth/people": "userpass", "auth/apps": "approle", "auth/ldap": "ldap",
	} {
		p.writeOld("sys/"+path, obj{"type": kind})
	}
	p.writeOld("transit/keys/k", obj{"exportable": true, "allow_plaintext_backup": true})
	p.writeOld("transit/keys/k/rotate", nil)
	p.writeOld("transit/keys/k/rotate", nil)
	p.writeOld("two/data/a", obj{"data": obj{"n": 1}})
	p.writeOld("auth/apps/role/r", nil)
	entity := entities + p.writeOld("identity/entity", obj{}).Text("data.id")
	group := "identity/group/id/" + p.writeOld("identity/group", obj{"name": "g"}).Text("data.id")
	accessor := p.old.Get(root, "sys/auth/people").Text("data.accessor")
	alias := p.writeOld("identity/entity-alias", obj{"name": "amy", "mount_accessor": accessor})
	aliasPath := "identity/entity-alias/id/" + alias.Text("data.id")

	texts, seconds := [3]any{"a", "b", "c"}, [3]any{600, 1200, 1800}
	lists := [3]any{[]string{"a"}, []string{"b"}, []string{"c"}}
	pairs := [3]any{obj{"k": "a"}, obj{"k": "b"}, obj{"k": "c"}}
	var policies [3]any
	for i := range policies {
		policies[i] = fmt.Sprintf(`path "one/%d" { capabilities = ["read"] }`, i)
	}
	at := func(path, field string, values [3]any, fixed obj) editedObject {
		return editedObject{path, path, path, field, fixed, values}
	}
	objects := []editedObject{
		at("one/bank", "password", texts, nil),
		at("two/metadata/a", "custom_metadata", pairs, nil),
		at("sys/policies/acl/web", "policy", policies, nil),
		at("auth/token/roles/r", "allowed_policies", lists, nil),
		at("auth/people/users/bob", "token_ttl", seconds, obj{"password": "pw"}),
		at("auth/ldap/config", "userdn", texts, obj{"url": "ldaps://127.0.0.1:1"}),
		at("pki/roles/web", "max_ttl", seconds, nil),
		at("pki/config/crl", "expiry", [3]any{"24h", "72h", "96h"}, nil), // the second is the default
		at("ssh/roles/web", "allowed_users", texts, obj{"key_type": "ca", "allow_user_certificates": true}),
		at("sys/quotas/rate-limit/q", "rate", seconds, obj{"path": "one/limited"}),
		at("identity/oidc/scope/s", "description", texts, nil),
		at(entity, "policies", lists, nil),
		at(group, "metadata", pairs, nil),
		{entities + alias.Text("data.canonical_id"), aliasPath, aliasPath, "custom_metadata", nil, pairs},
		{"one/", "sys/mounts/one/tune", "sys/mounts/one/tune", "description", nil, texts},
		{"two/", "two/config", "two/config", "max_versions", nil, [3]any{5, 6, 7}},
		{"auth/apps/role/r", "auth/apps/role/r/role-id", "auth/apps/role/r/role-id", "role_id", nil, texts},
		{"transit/keys/k", "transit/keys/k/config", "transit/keys/k", "min_encryption_version", nil, [3]any{1, 2, 3}},
	}
	p.edit(p.writeOld, objects, 0)
	p.copyExactly()
	return p, objects
}

func (p *pair) edit(write func(string, obj) *apitest.Response, objects []editedObject, value int) {
	p.Helper()
	for _, o := range objects {
		write(o.write, apitest.Merged(obj{o.field: o.values[value]}, o.fixed))
	}
}

func (p *pair) wantValues(objects []editedObject, value int) {
	p.Helper()
	for _, o := range objects {
		p.Get(root, o.read).Is("data."+o.field, o.values[value])
	}
}

func differencesOf(kind string, objects []editedObject) (all []string) {
	for _, o := range objects {
		all = append(all, kind+" "+o.name)
	}
	return all
}

func TestChangesOfTheOldServerComeAlong(t *testing.T) {
	p, objects := newEditedPair(t)
	for _, value := range []int{1, 2, 0} {
		p.edit(p.writeOld, objects, value)
		p.copyExactly()
		p.wantValues(objects, value)
	}
}

func TestChangesOfGroveStay(t *testing.T) {
	p, objects := newEditedPair(t)
	p.edit(p.writeNew, objects, 1)
	for _, r := range []*migrate.Report{p.plan(), p.copy(), p.copy(), p.verify()} {
		if p.wantDifferences(r, differencesOf("kept", objects)...); len(r.Unaccepted())+r.Changes() > 0 {
			t.Errorf("got the open kinds %q and %d changes, want none", r.Unaccepted(), r.Changes())
		}
	}
	p.wantValues(objects, 1)

	p.config.Overwrite = true
	p.copyExactly()
	p.wantValues(objects, 0)
}

func TestChangesOfBothServersAreConflicts(t *testing.T) {
	p, objects := newEditedPair(t)
	p.edit(p.writeNew, objects, 1)
	p.edit(p.writeOld, objects, 2)
	for range 2 {
		r := p.copy()
		p.wantDifferences(r, differencesOf("conflict", objects)...)
		wantMention(t, r.Unaccepted(), "conflict")
	}
	p.wantValues(objects, 1)

	p.edit(p.writeNew, objects, 2) // the operator resolves them, and the old server's changes come along again
	p.copyExactly()
	p.edit(p.writeOld, objects, 0)
	p.copyExactly()
	p.wantValues(objects, 0)
}

func TestObjectThatBothServersHaveCreatedIsAConflict(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/mounts/one", obj{"type": "kv"})
	p.writeNew("sys/mounts/one", obj{"type": "kv"})
	p.writeOld("one/bank", obj{"password": "old"})
	p.writeNew("one/bank", obj{"password": "own"})
	p.wantDifferences(p.copy(), "conflict one/bank")

	p.writeOld("auth/token/roles/r", obj{"allowed_policies": "a"})
	p.writeNew("auth/token/roles/r", nil)
	for range 2 {
		p.wantDifferences(p.copy(), "conflict one/bank", "conflict auth/token/roles/r")
	}
	p.Get(root, "one/bank").Is("data.password", "own")
	p.Delete(root, "one/bank").Want(204)
	p.Delete(root, "auth/token/roles/r").Want(204)
	p.copyExactly()
	p.Get(root, "one/bank").Is("data.password", "old")
}

func TestLaterRunReplacesTheDefaultsOfGrove(t *testing.T) {
	p := newPair(t)
	p.writeOld("sys/auth/cert", obj{"type": "cert"})
	p.killAt("/v1/sys/auth/cert")
	p.writeOld("sys/namespaces/red", nil)
	for _, in := range []string{"", "red/"} {
		p.writeOld(in+"sys/policies/acl/default", obj{"policy": `path "sys/grove/own/*" { capabilities = ["read"] }`})
	}
	p.writeOld("sys/quotas/rate-limit/q", obj{"rate": 10000})
	p.writeOld("sys/quotas/config", obj{"rate_limit_exempt_paths": []string{"sys/health"}})
	p.writeOld("auth/cert/config", obj{"enable_identity_alias_metadata": true})
	p.killAt("/v1/auth/cert/config")
	p.wantDifferences(p.copy())
	p.wantEqual("sys/quotas/config", "data.rate_limit_exempt_paths")
	p.wantEqual("red/sys/policies/acl/default", "data.policy")
}

func TestKilledRunLeavesNoConflict(t *testing.T) {
	for _, write := range []string{"/v1/identity/entity/id/", "/v1/identity/group/id/", "/role-id", "/v1/sys/mounts/kv"} {
		t.Run(write, func(t *testing.T) {
			p := newSecretPair(t, 1)
			bob := entities + p.writeOld("identity/entity", obj{"metadata": obj{"k": "a"}}).Text("data.id")
			p.writeOld("identity/group", obj{"name": "g", "metadata": obj{"k": "a"}})
			p.writeOld("sys/auth/apps", obj{"type": "approle"})
			p.writeOld("auth/apps/role/r", obj{"token_ttl": 60})
			p.writeOld("kv/config", obj{"delete_version_after": "1h"})
			p.killAt(write)
			p.writeOld(bob, obj{"name": "bob"})
			p.writeOld("auth/apps/role/r", obj{"token_ttl": 120})
			p.copyExactly()
			p.wantEqual(bob, "data.name", "data.metadata")
			p.wantEqual("auth/apps/role/r/role-id", "data.role_id")
		})
	}
}

func TestVersionsThatGroveHasChangedStay(t *testing.T) {
	for _, route := range []string{"delete", "destroy"} {
		t.Run(route, func(t *testing.T) {
			p := newSecretPair(t, 2)
			p.copyExactly()
			p.writeNew("kv/"+route+"/a", obj{"versions": []int{1}})
			p.wantDifferences(p.copy(), "kept kv/metadata/a")
			p.writeOld("kv/data/a", obj{"data": obj{"n": 3}})
			p.wantDifferences(p.copy(), "kept kv/metadata/a")
			p.Get(root, "kv/data/a?version=1").Want(404)
			p.Get(root, "kv/data/a").Is("data.data.n", 3)

			p.writeNew("kv/data/a", obj{"data": obj{"n": "own"}})
			p.wantDifferences(p.copy(), "kept kv/metadata/a")
			p.writeOld("kv/destroy/a", obj{"versions": []int{2}})
			p.wantDifferences(p.copy(), "kept kv/metadata/a")
			p.Get(root, "kv/data/a?version=2").Want(404)
			p.writeOld("kv/metadata/a", obj{"max_versions": 5})
			p.wantDifferences(p.copy(), "conflict kv/metadata/a")
			p.writeNew("kv/metadata/a", obj{"max_versions": 5})
			p.wantDifferences(p.copy(), "kept kv/metadata/a")
			p.Get(root, "kv/data/a").Is("data.data.n", "own")
		})
	}
}

func TestRestrictionsReachObjectsThatGroveHasChanged(t *testing.T) {
	p, staff := newGuardedPair(t)
	amy := entities + p.writeOld("identity/entity", obj{}).Text("data.id")
	p.copyExactly()
	p.writeNew(staff, obj{"metadata": obj{"k": "own"}})
	p.writeNew(amy, obj{"metadata": obj{"k": "own"}})
	bob := p.addOldBob()
	p.writeOld(staff, obj{"member_entity_ids": bob})
	p.writeOld(amy, obj{"disabled": true})
	p.wantDifferences(p.copy(), "kept "+staff, "kept "+amy)
	p.Get(root, staff).Is("data.member_entity_ids", apitest.Arr{bob}).Is("data.metadata.k", "own")
	p.Get(root, amy).Is("data.disabled", true).Is("data.metadata.k", "own")

	p.writeNew(staff, obj{"member_entity_ids": []string{}})
	p.writeNew(amy, obj{"disabled": false})
	p.wantDifferences(p.copy(), "kept "+staff, "kept "+amy)
	p.Get(root, amy).Is("data.disabled", false)
	if members, _ := p.Get(root, staff).At("data.member_entity_ids").(apitest.Arr); len(members) > 0 {
		t.Errorf("got the members %v, want none", members)
	}
}

func TestAliasMovesUnlessGroveHasMovedIt(t *testing.T) {
	p := newBobPair(t)
	bob := loginBob(p.old)
	alias := "identity/entity-alias/id/" + p.old.Get(root, entities+bob).At("data.aliases").([]any)[0].(obj)["id"].(string)
	amy := p.writeOld("identity/entity", obj{}).Text("data.id")
	p.copyExactly()
	p.writeOld(alias, obj{"canonical_id": amy})
	p.copyExactly()
	p.Get(root, alias).Is("data.canonical_id", amy)

	p.writeNew(alias, obj{"canonical_id": bob})
	p.wantDifferences(p.copy(), "kept "+entities+amy, "kept "+entities+bob)
	p.Get(root, alias).Is("data.canonical_id", bob)
}

func TestTargetThatGroveHasRemovedStaysOutOfAnEnforcement(t *testing.T) {
	const path = "identity/mfa/login-enforcement/e"
	p := newPair(t)
	method := p.writeOld("identity/mfa/method/totp", obj{"issuer": "old"}).Text("data.method_id")
	p.writeOld(path, obj{"mfa_method_ids": method, "auth_method_types": "ldap,userpass"})
	p.copyExactly()
	p.writeNew(path, obj{"mfa_method_ids": p.Get(root, path).At("data.mfa_method_ids"), "auth_method_types": "ldap"})
	p.writeOld(path, obj{"mfa_method_ids": method, "auth_method_types": "github,ldap,userpass"})
	p.wantDifferences(p.copy(), "kept "+path)
	p.Get(root, path).Is("data.auth_method_types", []string{"github", "ldap"})
}

func TestChangeOfGroveOutlastsWithheldGrants(t *testing.T) {
	p := newOwnTextPair(t)
	p.writeNew(entities+p.bob, obj{"metadata": obj{"team": "own"}})
	p.copy()
	p.run(func(c *migrate.Config) { c.Accept = []migrate.DifferenceKind{migrate.Restriction} })
	p.Get(root, entities+p.bob).Is("data.metadata.team", "own")
}

func TestFingerprintsAreEncryptedAndEndWithTheInventory(t *testing.T) {
	const inventory = "sys/grove/migration/inventory"
	p := newPair(t)
	p.writeOld("sys/mounts/one", obj{"type": "kv"})
	p.writeOld("one/bank", obj{"password": "guessable"})
	p.copyExactly()
	source := p.old.Get(root, "sys/auth/token").Text("data.accessor")
	var digests map[string]string
	stored, _ := p.Get(root, inventory).At("data.fingerprints").(obj)[source+"  one/bank"].(string)
	if err := json.Unmarshal([]byte(stored), &digests); err != nil || digests["data"] == "" {
		t.Fatalf("got the fingerprint %q, want a digest of the data", stored)
	}
	for _, c := range p.Store.Log {
		if _, body, _ := fsm.EncodeCommand(c); bytes.Contains(body, []byte(digests["data"])) {
			t.Errorf("%T has the digest of a secret in clear", c)
		}
	}
	for capabilities, gets := range map[string]bool{`"read", "sudo"`: false, `"read", "update", "sudo"`: true} {
		token := p.TokenWithPolicy(`path "sys/*" { capabilities = [` + capabilities + `] }`)
		if got, _ := p.Get(token, inventory).Want(200).At("data.fingerprints").(obj); len(got) > 0 != gets {
			t.Errorf("a token with %s gets %d fingerprints", capabilities, len(got))
		}
	}
	p.Delete(root, inventory).Want(204)
	p.Get(root, inventory).Is("data.fingerprints", obj{})
}

func TestDeletionInGroveAndChangeAtTheOldServerConflict(t *testing.T) {
	p := newSecretPair(t, 1)
	p.writeOld("sys/mounts/one", obj{"type": "kv"})
	p.writeOld("sys/mounts/moved", obj{"type": "kv"})
	p.writeOld("sys/namespaces/red", nil)
	for _, path := range []string{"one/a", "moved/a", "moved/same", "auth/token/roles/r"} {
		p.writeOld(path, obj{"token_num_uses": 1})
	}
	p.copyExactly()
	for _, path := range []string{"one/a", "kv/metadata/a", "auth/token/roles/r", "sys/mounts/moved"} {
		p.Delete(root, path).Want(204)
	}
	p.wantDifferences(p.copy(), "kept one/a", "kept kv/metadata/a", "kept auth/token/roles/r", "kept moved/")

	for _, path := range []string{"one/a", "moved/a", "moved/new", "auth/token/roles/r"} {
		p.writeOld(path, obj{"token_num_uses": 2})
	}
	p.writeOld("kv/data/a", obj{"data": obj{"n": 2}})
	p.Delete(root, "sys/namespaces/red")
	for range 2 {
		p.wantDifferences(p.copy(), "conflict one/a", "conflict kv/metadata/a", "conflict auth/token/roles/r",
			"kept moved/", "conflict moved/a", "conflict moved/new", "conflict sys/namespaces/red")
	}
	p.Get(root, "one/a").Want(404)
	p.config.Overwrite = true
	p.copyExactly()
}

func TestDeletedMountConflictsOnlyThroughLaterChanges(t *testing.T) {
	for _, c := range []struct {
		route, kind, folder string
		change              obj
	}{
		{"sys/mounts/m", "transit", "m/keys/", obj{"type": "ed25519", "exportable": true, "allow_plaintext_backup": true}},
		{"sys/mounts/m", "pki", "m/roles/", obj{"allow_any_name": true}},
		{"sys/mounts/m", "ssh", "m/roles/", obj{"key_type": "ca", "allow_user_certificates": true}},
		{"sys/auth/m", "approle", "auth/m/role/", obj{"token_policies": "app"}},
	} {
		t.Run(c.kind, func(t *testing.T) {
			p := newPair(t)
			p.writeOld(c.route, obj{"type": c.kind})
			p.writeOld(c.folder+"same", c.change)
			p.writeOld(c.folder+"changed", c.change)
			p.copy()
			p.Delete(root, c.route).Want(204)
			kept := "kept " + path.Dir(path.Dir(c.folder)) + "/"
			for range 2 {
				p.wantDifferences(p.copy(), kept)
			}

			p.writeOld(c.folder+"new", c.change)
			if c.kind == "transit" {
				p.writeOld(c.folder+"changed/rotate", nil)
			} else {
				c.change["ttl"], c.change["token_ttl"] = "1h", "1h"
				p.writeOld(c.folder+"changed", c.change)
			}
			for range 2 {
				p.wantDifferences(p.copy(), kept, "conflict "+c.folder+"new", "conflict "+c.folder+"changed")
			}
		})
	}
}

func TestDestructionReachesASecretThatGroveKeeps(t *testing.T) {
	p := newSecretPair(t, 2)
	p.copyExactly()
	p.writeNew("kv/metadata/a", obj{"custom_metadata": obj{"k": "own"}})
	p.writeOld("kv/destroy/a", obj{"versions": []int{1}})
	r := p.copy()
	p.wantDifferences(r, "kept kv/metadata/a")
	wantMention(t, r.Differences, "Grove keeps its own custom_metadata.")
	p.Get(root, "kv/metadata/a").Is("data.versions.1.destroyed", true).Is("data.custom_metadata.k", "own")
}

func TestEntityThatGroveHasDisabledIsKept(t *testing.T) {
	p := newPair(t)
	amy := entities + p.writeOld("identity/entity", obj{}).Text("data.id")
	bob := entities + p.writeOld("identity/entity", obj{"disabled": true}).Text("data.id")
	p.copyExactly()
	p.writeNew(amy, obj{"disabled": true})
	p.writeOld(bob, obj{"disabled": false})
	for range 2 {
		p.wantDifferences(p.copy(), "kept "+amy, "changed-field "+bob)
	}
}
