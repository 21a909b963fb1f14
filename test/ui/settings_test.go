package ui

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

const newUserURL = "/ui/login-methods/new?mount=people&tab=users"

func startServerWithUser(t *testing.T) *server {
	s := startServer(t)
	s.api("POST", "sys/auth/people", obj{"type": "userpass", "description": "Employees"})
	s.api("POST", "auth/people/users/ada", obj{"password": typedSecret, "token_ttl": "1h"})
	return s
}

func TestRefusedFormsKeepTheirInput(t *testing.T) {
	t.Parallel()
	s := startServerWithUser(t)
	u := s.signIn(s.Root)
	u.submit(u.get(newUserURL), entries{"name": "bob"}).want(400, `id="password-error"`)
	const newMountURL = "/ui/login-methods/new?type=approle"
	for _, tc := range []struct {
		url   string
		typed entries
		field string
	}{
		{newUserURL, entries{"name": "bob", "token_ttl": "soon", "token_policies": "a"}, "token_ttl"},
		{newUserURL, entries{"name": "bob", "token_bound_cidrs": "nowhere"}, "token_bound_cidrs"},
		{newUserURL, entries{"name": "bob", "token_num_uses": "-1"}, "token_num_uses"},
		{newUserURL, entries{"name": "ada/password"}, "name"},
		{newMountURL, entries{"name": "people/tune"}, "name"},
		{newMountURL, entries{"name": "a/../b"}, "name"},
		{newMountURL, entries{"name": "people"}, "name"},
		{"/ui/token-roles/new", entries{"name": "a", "path_suffix": "!"}, "path_suffix"},
		{"/ui/audit-devices/new?type=file", entries{"options.file_path": "discard", "options.mode": "9"}, "options.mode"},
	} {
		tc.typed["password"] = typedSecret
		_, kept := u.submit(u.get(tc.url), tc.typed).want(400, `id="`+tc.field+`-error"`).wantNo(typedSecret).form()
		for name, text := range tc.typed {
			if name != "password" && kept.Get(name) != text {
				t.Errorf("%s: %s shows %q, want %q", tc.url, name, kept.Get(name), text)
			}
		}
	}
}

func TestSettingsFollowPermissions(t *testing.T) {
	t.Parallel()
	s := startServerWithUser(t)
	s.api("POST", "sys/auth/robots", obj{"type": "approle"})
	reader := s.signIn(s.tokenWithPolicy(`path "auth/people/users/*" { capabilities = ["read", "list"] }`))
	reader.get("/ui/login-methods").want(200, "people", "read on sys/auth").wantNo("robots", `id="create"`)
	reader.get("/ui/login-methods?mount=robots").want(404)
	reader.get("/ui/login-methods?mount=people&tab=tune").want(403, "read and sudo on sys/auth/people/tune")
	reader.get("/ui/audit-devices").want(403, "read and sudo on sys/audit")
	page := reader.get("/ui/login-methods/edit?mount=people&name=ada").want(200, "only view").wantNo(`id="save"`, `id="delete"`)
	reader.submit(page, entries{"token_ttl": "2h"}).want(403, "auth/people/users/ada")

	writer := s.signIn(s.tokenWithPolicy(`path "auth/people/users/a*" { capabilities = ["create", "update"] }`))
	writer.get("/ui/login-methods?mount=people").want(403, `id="create"`)
	page = writer.submit(writer.get(newUserURL), entries{"name": "ada"}).want(409, "may be taken")
	writer.submit(page, entries{"overwrite": "on"}).want(200)
}

func TestAuditDeviceIsReplacedByACopy(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	typed := entries{"options.file_path": "discard", "options.hmac_accessor": "false", "description": "first"}
	page := wantInputs(u.submit(u.get("/ui/audit-devices/new?type=file"), typed), typed)
	u.submit(page, nil).want(200, "There were no changes")
	u.get("/ui/audit-devices/delete?name=file").want(200, "last audit device")
	page = u.submit(u.get("/ui/audit-devices/new?type=file&copy=file"), entries{"name": "file"}).want(400, "already in use")
	wantInputs(u.submit(page, entries{"name": "second"}), typed)
	u.submit(u.get("/ui/audit-devices/delete?name=file").wantNo("last audit device"), nil).want(200, "Disabled", "1 audit device")
}

func TestCopyOfASocketDeviceKeepsItsPrefix(t *testing.T) {
	t.Parallel()
	receiver, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { receiver.Close() })
	s := startServer(t)
	u := s.signIn(s.Root)
	typed := entries{"options.address": receiver.Addr().String(), "options.prefix": "@cee: ", "options.write_timeout": "30s"}
	wantInputs(u.submit(u.get("/ui/audit-devices/new?type=socket"), typed), typed)
	wantInputs(u.submit(u.get("/ui/audit-devices/new?type=socket&copy=socket"), entries{"name": "second"}), typed)

	conn, err := receiver.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if record, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(record, "@cee: {") {
		t.Errorf("got %q, %v, want a record with the prefix", record, err)
	}
}

func TestCopyOfATokenRoleKeepsItsAliases(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "auth/token/roles/first", obj{"allowed_entity_aliases": "web-*"})
	u := s.signIn(s.Root)
	u.submit(u.get("/ui/token-roles/new?copy=first"), entries{"name": "second"}).want(200, "web-*")
}

func TestLDAPAttributesCanBeCleared(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	s.api("POST", "sys/auth/ldap", obj{"type": "ldap"})
	const configURL = "/ui/login-methods?mount=ldap&tab=config"
	u, cleared := s.signIn(s.Root), entries{"groupattr": "", "userattr": "", "upndomain": "example.org"}
	u.submit(u.get(configURL), cleared).want(200, "Saved")
	wantInputs(u.get(configURL), cleared).wantNo(`placeholder="cn"`)
}

func TestGeneratedSecretIsShownOnce(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	page := u.submit(u.get("/ui/lease-engines/new?type=webhook"), nil).want(200, "Not saved yet")
	_, secret, _ := strings.Cut(u.submit(page, nil).want(200, "Copy the secret").Body, "<code><bdi>")
	u.get("/ui/lease-engines?mount=webhook").want(200).wantNo(secret[:20], "Not saved yet")
}

func TestDisablingAnEngineCountsItsLeases(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(receiver.Close)
	s := startServer(t)
	for _, mount := range []string{"hooks", "hooks2"} {
		s.api("POST", "sys/mounts/"+mount, obj{"type": "webhook"})
		s.api("POST", mount+"/config", obj{"allowed_urls": receiver.URL})
		s.api("POST", mount+"/leases", obj{"url": receiver.URL})
	}
	u := s.signIn(s.Root)
	u.get("/ui/lease-engines/delete?name=hooks") // must revoke nothing
	u.get("/ui/lease-engines/delete?name=hooks").want(200, "Leases that end</dt><dd>1<")
}

func TestLongListsHavePages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	for i := range 101 {
		s.api("POST", fmt.Sprintf("auth/token/roles/role-%03d", i), obj{})
	}
	u := s.signIn(s.Root)
	u.get("/ui/token-roles").want(200, ">role-099<", "?from=role-100", "101 token roles").wantNo(">role-100<")
	u.get("/ui/token-roles?from=role-100").want(200, ">role-100<").wantNo(">role-099<")
	u.get("/ui/token-roles?search=E-05").want(200, "10 token roles")
}

func TestLoginMethodInBrowser(t *testing.T) {
	t.Parallel()
	s := startServerWithUser(t)
	b := s.browse(s.Root)
	b.open("/ui/login-methods")
	b.audit("login-methods")
	b.follow("#create")
	b.audit("login-method-types")
	b.follow(`a[href$="approle"]`)
	b.follow("#save")
	b.audit("login-method-empty")
	b.follow("#create")
	b.fill("#name", "deploy")
	b.fill("#token_ttl", "soon")
	b.follow("#save")
	b.waitFor(`document.querySelector("#token_ttl").ariaInvalid === "true"`)
	b.audit("role-error")
	b.fill("#token_ttl", "1h")
	b.follow("#save")
	b.follow(`a[href*="Generate"]`)
	b.follow("#proceed")
	b.audit("secret-id")
	s.api("POST", "auth/approle/login", obj{
		"role_id":   s.api("GET", "auth/approle/role/deploy/role-id", nil).Text("data", "role_id"),
		"secret_id": evaluate[string](b, `document.querySelector("#secrets code").innerText`),
	})

	b.open("/ui/login-methods/delete?name=approle")
	b.waitText("Tokens that end\n1")
	b.fill("#confirm", "people")
	b.follow("#proceed")
	b.waitText("does not match")
	b.audit("login-method-disable")
	b.fill("#confirm", "approle")
	b.follow("#proceed")
	b.waitText("2 login methods")
}

func TestHostileSettingsInBrowser(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	mount := `<b>"db'?#%2f`
	s.api("POST", "sys/mounts/"+url.PathEscape(mount), obj{"type": "database", "description": hostileText})
	s.api("POST", url.PathEscape(mount)+"/roles/reader", obj{
		"db_name": "\na\rb\x00", "creation_statements": []string{"CREATE ROLE \"{{name}}\";\r\n</textarea>", hostileText},
	})
	b := s.browse(s.Root)
	b.open("/ui/lease-engines")
	b.audit("lease-engines-hostile")
	b.follow("tbody a")
	b.follow(`.tabs a[href$="=roles"]`)
	b.follow("tbody a")
	b.waitText("U+202E")
	b.follow("#save")
	b.waitText("There were no changes")
	b.audit("role-hostile")
}

// TestOtherSettingsPagesInBrowser audits further uses of the templates that the tests above cover.
func TestOtherSettingsPagesInBrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("the short tests audit each template once")
	}
	t.Parallel()
	s := startServerWithUser(t)
	s.api("POST", "sys/auth/ldap", obj{"type": "ldap"})
	s.api("POST", "sys/mounts/db", obj{"type": "database"})
	s.api("POST", "sys/audit/file", obj{"type": "file", "options": obj{"file_path": "discard"}})
	b := s.browse(s.Root)
	for name, path := range map[string]string{
		"token-roles":  "/ui/token-roles",
		"users":        "/ui/login-methods?mount=people",
		"tune":         "/ui/login-methods?mount=people&tab=tune",
		"ldap":         "/ui/login-methods?mount=ldap",
		"connection":   "/ui/lease-engines/new?mount=db&type=postgresql-database-plugin",
		"audit-device": "/ui/audit-devices/edit?name=file",
	} {
		b.open(path)
		b.audit(name)
	}
}
