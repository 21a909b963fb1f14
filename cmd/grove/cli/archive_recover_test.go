package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyRootBringsAnEarlierStateBack(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("kv put secret/a value=1")
	moment := " " + l.now() + " "
	almighty, narrowed := l.as(`path "*" { capabilities = ["create", "read", "update", "delete", "list", "sudo"] }`), *l
	narrowed.root = l.run("token create -field=token -policy=root -allow=read,update,sudo:sys/*")
	for _, caller := range []*archiveLab{almighty, &narrowed} {
		for _, command := range []string{
			"recover secrets -dry-run" + moment + "secret/a", "recover policy" + moment + "default",
			"recover role" + moment + "auth/token/roles/a", "recover mount" + moment + "secret", "restore" + moment,
			"restore -end -force " + l.folder, "restore -end -dry-run " + l.folder, "drill " + l.folder, "timelines " + l.folder,
		} {
			caller.refuses("needs a root token", "operator archive "+command)
		}
		caller.call(403, "POST sys/storage/raft/archive/config", `{"seal_keys": ["other"]}`)
	}
	almighty.run("operator archive restore -dry-run" + moment)
}

func TestRecoverSecretsInSeveralSteps(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	for i, name := range []string{"a", "b", "c", "long", "long", "long"} {
		l.call(200, "POST secret/data/big/"+name, fmt.Sprintf(`{"data": {"n": %d, "text": %q}}`, i, strings.Repeat("x", 800<<10)))
	}
	recovery := "operator archive recover secrets " + l.now() + " "
	l.run("kv erase -recursive -yes secret/big")
	once := *l // its only use ends with the first step
	once.root = l.run("token create -field=token -policy=root -use-limit=1")
	once.refuses("stopped after at least 2 of 4 secrets: repeat it", recovery+"secret/big/")
	l.prints(recovery+"secret/big/", "2 recovered, 0 overwritten, 0 skipped, 2 unchanged")
	for secret, n := range map[string]string{"secret/big/a": "0", "secret/big/c": "2", "-version=2 secret/big/long": "4"} {
		l.prints("kv get -field=n "+secret, n)
	}
	l.prints("kv get -field=n -version=1 secret/big/long", "3")

	l.run("secrets disable secret")
	l.prints(strings.Replace(recovery, "secrets", "mount", 1)+"secret", "secrets +4")
	l.prints("kv get -field=n -version=1 secret/big/long", "3")
	l.prints("write -f sys/grove/check", "ok +true")
}

func TestRecoverSecrets(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	for _, command := range []string{
		"put secret/team/erased value=1", "put secret/team/erased value=2", "metadata put -custom-metadata=owner=amy secret/team/erased",
		"put secret/team/leaked value=1", "put secret/team/changed value=1", "put secret/team/same value=1",
		"put secret/moved value=1",
	} {
		l.run("kv " + command)
	}
	recovery := "operator archive recover secrets " + l.now() + " "
	for _, command := range []string{
		"destroy -versions=1 secret/team/leaked", "erase -yes secret/team/leaked", "erase -yes secret/team/erased",
		"put secret/team/changed value=2", "put secret/team/later value=1",
		"move secret/moved secret/there", "destroy -versions=1 secret/there",
	} {
		l.run("kv " + command)
	}

	l.refuses("no secret below", recovery+"secret/other/")

	l.prints(recovery+"-dry-run secret/team/", "2 recovered, 0 overwritten, 1 skipped, 1 unchanged", "changed +skipped")
	l.refuses("o value found", "kv get secret/team/erased")
	l.run(recovery + "secret/team/")
	l.prints("kv get -version=1 secret/team/erased", "value +1", "owner:amy")
	l.prints("kv metadata get secret/team/leaked", "destroyed +true")
	l.prints("kv get -field=value secret/team/changed", "2")
	l.prints(recovery+"-overwrite secret/team/", "0 recovered, 1 overwritten, 0 skipped, 2 unchanged", "leaked +unreadable")
	l.prints("kv get secret/team/changed", "value +1", "version +3")
	l.prints("kv get -field=value secret/team/later", "1")

	l.run(recovery + "secret/moved")
	l.prints("kv metadata get secret/moved", "destroyed +true")

	l.run("secrets disable secret")
	l.run("secrets enable -path=new kv-v2")
	l.refuses("field to is empty", recovery+"-to= secret/team/")
	l.prints(recovery+"-to=new/old/ secret/team/", "4 recovered")
	l.prints("kv get -field=value new/old/erased", "2")
}

func TestRecoverPolicy(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.writePolicy("web", `path "first" { capabilities = ["read"] }`)
	recovery := "operator archive recover policy " + l.now() + " "
	l.prints(recovery+"web", "effect +unchanged")
	l.refuses("there was no policy", recovery+"other")
	l.writePolicy("web", `path "second" { capabilities = ["read"] }`)
	l.prints(recovery+"-dry-run web", "first", "replaced_policy .*second")
	l.refuses("overwrite=true", recovery+"web")
	l.run("policy delete web")
	l.prints(recovery+"WEB", "effect +returns")
	l.prints("policy read web", "first")
}

func TestRecoverRoles(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	roles := map[string]string{
		"auth/token/roles/a": "orphan=true", "auth/approle/role/a": "role_id=a", "pki/roles/a": "allow_any_name=true",
		"ssh/roles/a":            "key_type=ca allow_user_certificates=true",
		"auth/jwt/role/a":        "role_type=jwt user_claim=sub bound_subject=a",
		"auth/kubernetes/role/a": "bound_service_account_names=a bound_service_account_namespaces=a",
		"database/roles/a":       "db_name=a creation_statements=a",
	}
	for _, command := range []string{"auth enable approle", "auth enable jwt", "auth enable kubernetes", "secrets enable pki", "secrets enable ssh", "secrets enable database"} {
		l.run(command)
	}
	before := map[string]string{}
	for path, fields := range roles {
		l.run("write " + path + " " + fields)
		before[path] = l.run("read " + path)
	}
	secretID := l.run("write -f -field=secret_id auth/approle/role/a/secret-id")
	recovery := "operator archive recover role " + l.now() + " "
	for path := range roles {
		l.run("delete " + path)
	}
	l.refuses("revive_credentials=true", recovery+"auth/approle/role/a")
	l.refuses("want the path of a role", recovery+"auth/approle/role/a/secret-id")
	l.run("write auth/approle/role/b role_id=a")
	l.refuses("another role has the role ID", recovery+"-revive-credentials auth/approle/role/a")
	l.run("delete auth/approle/role/b")
	for path := range roles {
		if l.run(recovery + "-revive-credentials " + path); l.run("read "+path) != before[path] {
			t.Errorf("%s is\n%s\nwant\n%s", path, l.run("read "+path), before[path])
		}
	}
	l.refuses("invalid", "write auth/approle/login role_id=a", "secret_id="+secretID)
	l.run("write auth/approle/login role_id=a", "secret_id="+l.run("write -f -field=secret_id auth/approle/role/a/secret-id"))
}

func TestRecoverMounts(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	for _, command := range []string{
		"kv put secret/a value=1", "auth enable userpass", "write auth/userpass/users/amy password=first",
		"write auth/userpass/users/bob password=first", "secrets enable pki",
		"write pki/root/generate/internal common_name=root key_type=ec ttl=24h", "write pki/roles/web allow_any_name=true key_type=ec ttl=1h",
	} {
		l.run(command)
	}
	token, revoked := l.run("write -field=token auth/userpass/login/amy password=first"), l.run("write -field=serial_number pki/issue/web common_name=a")
	recovery := "operator archive recover mount " + l.now() + " "
	l.refuses("is enabled at secret/", recovery+"secret")
	later := l.run("write -field=serial_number pki/issue/web common_name=b")
	for _, command := range []string{
		"write pki/roles/web allowed_domains=shop.example", "secrets tune -max-lease-ttl=2h pki",
		"write sys/quotas/rate-limit/issuing path=pki rate=1000",
		"write pki/revoke serial_number=" + revoked, "write auth/userpass/users/amy/password password=second",
		"delete auth/userpass/users/bob", "secrets disable secret", "secrets disable pki", "auth disable userpass",
		"secrets enable -path=secret kv",
	} {
		l.run(command)
	}

	l.refuses("name a free path", recovery+"secret")
	l.prints(recovery+"-to=former secret", "secrets +1")
	l.prints("kv get -field=value former/a", "1")

	l.refuses("revive_credentials=true", recovery+"auth/userpass")
	l.prints(recovery+"-revive-credentials auth/userpass", "user:1")
	l.wantWorking(false, token)
	l.refuses("invalid", "write auth/userpass/login/amy password=first")
	l.run("write auth/userpass/login/amy password=second")

	l.prints(recovery+"pki", "reverted .*sys/mounts/pki/tune pki/roles/web")
	l.prints("read sys/quotas/rate-limit/issuing", "path +pki/")
	l.prints("read -field=revocation_time pki/cert/"+revoked, "^[1-9]")
	l.run("write pki/revoke serial_number=" + later)
	l.run("write pki/issue/web common_name=c")
	l.prints("write -f sys/grove/check", "ok +true")
}

func TestARecoveredLoginMethodKeepsItsExternalGroups(t *testing.T) {
	t.Parallel()
	l := newArchiveLab(t)
	l.run("auth enable jwt")
	l.run("auth enable -path=next jwt")
	addGroup := func(name string) (id string) {
		id = l.run("write -field=id identity/group type=external name=" + name)
		l.run("write identity/group-alias name=" + name + " canonical_id=" + id + " mount_accessor=" +
			l.run("read -field=accessor sys/auth/jwt"))
		return id
	}
	addGroup("contractors")
	addGroup("deleted")
	addGroup("unlinked")
	moved, moment := addGroup("moved"), l.now()
	addGroup("later")
	l.run("identity group link unlinked next unlinked")
	l.run("auth disable jwt")
	l.run("delete identity/group/name/deleted")
	l.run("write identity/group-alias name=elsewhere canonical_id=" + moved + " mount_accessor=" +
		l.run("read -field=accessor sys/auth/next"))

	recovery := "operator archive recover mount -revive-credentials " + moment
	l.refuses("(group deleted, moved, unlinked)", recovery+" auth/jwt")
	l.prints(recovery+" -skip-groups auth/jwt", "group_aliases +2")
	for group, alias := range map[string]string{"contractors": "contractors", "later": "later", "moved": "elsewhere"} {
		l.prints("read -field=alias identity/group/name/"+group, "name:"+alias)
	}
	l.prints("write -f sys/grove/check", "ok +true")

	l.run("operator archive restore -revert-rules " + moment)
	l.prints("read -field=alias identity/group/name/contractors", "name:contractors")
}
