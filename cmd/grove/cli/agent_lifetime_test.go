package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

const (
	keptLogin = `auto_auth {
		method "approle" {
			config = { role_id_file_path = "DIR/role", secret_id_file_path = "DIR/secret", remove_secret_id_file_after_reading = false }
		}
		sink "file" { config = { path = "DIR/token" } }
	}
	`
	persistentCache = `cache {
		persist "kubernetes" { path = "DIR/cache", service_account_token_file = "DIR/account" %s }
	}
	template { destination = "DIR/child", contents = "{{ (secret \"auth/token/create\" \"\").Auth.ClientToken }}" }
	template { destination = "DIR/tied", contents = "{{ (pkiCert \"pki/issue/tied\" \"common_name=a\").Cert }}" }
	template { destination = "DIR/ssh", contents = "{{ (secret \"ssh/issue/user\" \"valid_principals=a\").Data.signed_key }}" }
	`
)

func TestAgentKeepsValidCredentials(t *testing.T) {
	t.Parallel()
	admin := &agentCase{T: t, server: startDevServer(t), dir: t.TempDir()}
	admin.write("policy", `path "*" { capabilities = ["read", "update", "sudo"] }`)
	for _, command := range []string{
		"policy write app " + admin.dir + "/policy", "auth enable approle", "secrets enable pki", "secrets enable ssh",
		"write auth/approle/role/app role_id=app token_policies=app token_ttl=1h",
		"write pki/root/generate/internal common_name=Root key_type=ec",
		"write pki/roles/web allow_any_name=true key_type=ec ttl=1h",
		"write pki/roles/unstored allow_any_name=true key_type=ec ttl=1h no_store=true",
		"write pki/roles/tied allow_any_name=true key_type=ec ttl=1h revoke_with_token=true",
		"write pki/roles/leased allow_any_name=true key_type=ec ttl=1h generate_lease=true",
		"write ssh/config/ca key_type=ssh-ed25519",
		"write ssh/roles/user key_type=ca allow_user_certificates=true allowed_users=* ttl=1h",
	} {
		admin.grove(strings.Fields(command)...)
	}
	for name, test := range map[string]func(*agentCase){
		"reuses the certificate in the destination": agentReusesCertificates,
		"continues with the persistent cache":       agentContinues,
		"caches only what descends from a login":    agentCachesDescendants,
		"evicts and clears":                         agentEvicts,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &agentCase{T: t, server: admin.server, dir: t.TempDir()}
			c.write("role", "app")
			c.write("secret", c.grove("write", "-f", "-field=secret_id", "auth/approle/role/app/secret-id"))
			test(c)
		})
	}
}

// changedByRun runs the agent once, and returns those of the named files that it has changed.
func (c *agentCase) changedByRun(config string, names ...string) string {
	c.Helper()
	read := func(name string) string { text, _ := os.ReadFile(c.dir + "/" + name); return string(text) }
	before, changed := map[string]string{}, []string{}
	for _, name := range names {
		before[name] = read(name)
	}
	c.start(config, "-exit-after-auth")
	c.wantExit(0)
	for _, name := range names {
		if read(name) != before[name] {
			changed = append(changed, name)
		}
	}
	return strings.Join(changed, " ")
}

func agentReusesCertificates(c *agentCase) {
	const all = "cert key"
	for _, step := range []struct {
		name, role, arguments string
		prepare               func()
		want                  string
	}{
		{name: "first", role: "tied", want: all},
		{name: "tied", role: "leased", want: all},
		{name: "leased", role: "web", want: all},
		{name: "valid", role: "web"},
		{name: "more names", role: "web", arguments: `"alt_names=b,C" "ip_sans=::1"`, want: all},
		{name: "the same names", role: "web", arguments: `"alt_names=c, b" "ip_sans=0::1"`},
		{name: "fewer names", role: "web", want: all},
		{name: "shorter", role: "web", arguments: `"ttl=10m"`, want: all},
		{name: "lost key", role: "web", prepare: func() { c.write("key", "") }, want: all},
		{name: "revoked", role: "unstored", prepare: func() { c.grove("write", "pki/revoke", "certificate=@"+c.dir+"/leaf") }, want: all},
		{name: "not stored", role: "unstored"},
	} {
		if step.prepare != nil {
			step.prepare()
		}
		c.write("source", fmt.Sprintf(`{{ with pkiCert "pki/issue/%s" "common_name=a" %s }}{{ .Cert }}{{ .CA }}
			{{- .Key | writeToFile "%[3]s/key" "" "" "0600" }}{{ .Cert | writeToFile "%[3]s/leaf" "" "" "0600" }}{{ end }}`,
			step.role, step.arguments, c.dir))
		if got := c.changedByRun(keptLogin+`template { source = "DIR/source", destination = "DIR/cert" }`, "cert", "key"); got != step.want {
			c.Errorf("%s: got changes of %q, want %q", step.name, got, step.want)
		}
	}
}

func agentContinues(c *agentCase) {
	const all = "token child tied ssh"
	content := func(name string) string { return cmdtest.ReadFile(c.T, c.dir+"/"+name) }
	c.write("account", "a.b.c")
	for _, step := range []struct {
		name, option string
		prepare      func()
		want         string
	}{
		{name: "init container", want: all},
		{name: "sidecar"},
		{name: "revoked child", prepare: func() { c.grove("token", "revoke", content("child")) }, want: "child"},
		{name: "revoked SSH", prepare: func() { c.grove("write", "ssh/revoke", "signed_key=@"+c.dir+"/ssh") }, want: "ssh"},
		{name: "revoked login", prepare: func() { c.grove("token", "revoke", content("token")) }, want: "token child tied"},
		{name: "last import", option: ", keep_after_import = false"},
		{name: "no file", want: all},
		{name: "damaged", prepare: func() { c.write("cache/grove-agent-cache", "damaged") }, want: all},
	} {
		if step.prepare != nil {
			step.prepare()
		}
		if got := c.changedByRun(keptLogin+fmt.Sprintf(persistentCache, step.option), strings.Fields(all)...); got != step.want {
			c.Errorf("%s: got changes of %q, want %q", step.name, got, step.want)
		}
	}
	if got := strings.Count(c.log.String(), "cannot use the persistent cache"); got != 1 {
		c.Errorf("got %d warnings, want 1", got)
	}
	c.write("role", "another")
	c.start(keptLogin + fmt.Sprintf(persistentCache, ", exit_on_err = true"))
	c.wantExit(1)
}

func issuedToken(body string) (token, accessor string) {
	var response struct {
		Auth struct {
			Token    string `json:"client_token"`
			Accessor string
		}
	}
	json.Unmarshal([]byte(body), &response)
	return response.Auth.Token, response.Auth.Accessor
}

func agentCachesDescendants(c *agentCase) {
	c.start(keptLogin + agentListener + `cache { use_auto_auth_token = true }`)
	const create, header = "/v1/auth/token/create", "X-Vault-Token"
	logIn := func() string {
		token, _ := issuedToken(c.postJSON("/v1/auth/approle/login", `{"role_id":"app","secret_id":"`+c.awaitFile("secret", "")+`"}`, 200))
		return token
	}
	child, _ := issuedToken(c.post(create, 200))
	for name, step := range map[string]struct {
		request func() string
		shared  bool
	}{
		"login":                 {logIn, true},
		"child of a login":      {func() string { return c.post(create, 200, header, logIn()) }, true},
		"grandchild":            {func() string { return c.post(create, 200, header, child) }, true},
		"child of a stranger":   {func() string { return c.post(create, 200, header, c.server.root) }, false},
		"orphan of a stranger":  {func() string { return c.post(create+"-orphan", 200, header, c.server.root) }, false},
		"limited uses":          {func() string { return c.postJSON(create, `{"num_uses":5}`, 200) }, false},
		"token of grove run":    {func() string { return c.postJSON(create, `{"display_name":"run"}`, 200) }, false},
		"request with no-store": {func() string { return c.post(create, 200, "Cache-Control", "no-store") }, false},
	} {
		if first := step.request(); (step.request() == first) != step.shared {
			c.Errorf("%s: got shared %t, want %t", name, !step.shared, step.shared)
		}
	}
}

func agentEvicts(c *agentCase) {
	c.start(keptLogin + agentListener + `cache { use_auto_auth_token = true }
		template { destination = "DIR/child", contents = "{{ (secret \"auth/token/create\" \"\").Auth.ClientToken }}" }`)
	own, child := c.awaitFile("token", ""), c.awaitFile("child", "")
	const create = "/v1/auth/token/create"
	for _, step := range []struct {
		path, body string
		status     int
		evicts     bool
	}{
		{"/agent/v1/cache-clear", `{"type":"all"}`, 200, true},
		{"/proxy/v1/cache-clear", `{"type":"token","value":"TOKEN"}`, 200, true},
		{"/agent/v1/cache-clear", `{"type":"token","value":"` + own + `"}`, 200, true},
		{"/agent/v1/cache-clear", `{"type":"token_accessor","value":"ACCESSOR"}`, 200, true},
		{"/agent/v1/cache-clear", `{"type":"request_path","value":"/v1/auth/token"}`, 200, true},
		{"/agent/v1/cache-clear", `{"type":"request_path","value":"/v1/database"}`, 200, false},
		{"/agent/v1/cache-clear", `{"type":"lease","value":"unknown"}`, 200, false},
		{"/agent/v1/cache-clear", `{"type":"token"}`, 400, false},
		{"/agent/v1/cache-clear", `{"type":"other","value":"TOKEN"}`, 400, false},
		{"/v1/auth/token/revoke-accessor", `{"accessor":"ACCESSOR"}`, 204, true},
	} {
		first := c.post(create, 200)
		token, accessor := issuedToken(first)
		c.postJSON(step.path, strings.NewReplacer("TOKEN", token, "ACCESSOR", accessor).Replace(step.body), step.status)
		if got := c.post(create, 200) != first; got != step.evicts {
			c.Errorf("%s %s: got evicted %t, want %t", step.path, step.body, got, step.evicts)
		}
	}
	if c.awaitFile("child", "") != child || c.awaitFile("token", "") != own {
		c.Error("clearing the cache has replaced the agent's own credentials")
	}
	c.postJSON("/v1/auth/token/revoke", `{"token":"`+child+`"}`, 204)
	c.awaitFile("child", child)
}
