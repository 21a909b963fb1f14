package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/view"
)

func TestNamespaceCommands(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	vars := map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root}
	for _, step := range []struct {
		args string
		code int
		want string
	}{
		{"list", 2, "No namespaces found"},
		{"list -format=json", 2, "{}"},
		{"create -custom-metadata=a=1 -custom-metadata=b=2 red/", 0, "map[a:1 b:2]"},
		{"patch -custom-metadata=c=x=y -remove-custom-metadata=a red", 0, "map[b:2 c:x=y]"},
		{"patch red", 1, "Nothing to change"},
		{"create -custom-metadata=a red", 1, "want KEY=VALUE"},
		{"create red/dev", 1, "use -namespace=red, and the name dev"},
		{"delete ../mounts/secret", 1, "not the name of a namespace"},
		{"lock /", 1, "not the name of a namespace"},
		{"create -ns=red -field=path dev", 0, "red/dev/"},
		{"lookup dev", 2, "Namespace not found: dev"},
		{"list -namespace=red", 0, "dev/"},
		{"list -detailed", 0, "c:x=y"},
		{"limits -memory=2MiB -tokens=50 red", 0, "of 2 MiB    2 of 1024    0 of 50"},
		{"limits -ns=red", 0, "red/dev/"},
		{"limits -format=json", 0, `"tokens": 50`},
		{"limits -ns=red -tokens=99", 1, "only its parent"},
		{"limits -tokens= red", 2, "whole number"},
		{"limits dev", 2, "namespace not found"},
		{"allow -destination=0::1 -destination=127.0.0.1:80 -field=addresses red", 0, "[127.0.0.1:80 ::1]"},
		{"allow -remove -destination=::1/128 -field=addresses red", 0, "[127.0.0.1:80]"},
		{"allow -remove -destination=127.0.0.1 red", 1, "not among the namespace's own addresses"},
		{"allow -destination=localhost red", 1, "not an IP address"},
		{"allow -field=inherited_addresses red/dev", 0, "[127.0.0.1:80]"},
		{"allow -remove -destination=127.0.0.1:80 -field=addresses red", 0, "[]"},
		{"allow dev", 2, "not found"},
		{"lock", 1, "root namespace has no lock"},
		{"lock -namespace=red/dev", 0, "unlock_key"},
		{"lookup -namespace=red -field=locked dev", 0, "true"},
		{"unlock -unlock-key=wrong red/dev", 2, "key"},
		{"unlock red/dev", 0, "unlocked: red/dev/"},
		{"delete red", 2, "child"},
		{"delete -namespace=red dev", 0, "deleted at: red/dev/"},
		{"delete -namespace=red dev", 0, "does not exist"},
	} {
		r := runCLI(t.Context(), vars, "", strings.Fields("namespace "+step.args)...)
		if r.code != step.code || !strings.Contains(r.out+r.errOut, step.want) {
			t.Errorf("%s: got %d %q %q, want %d and %q", step.args, r.code, r.out, r.errOut, step.code, step.want)
		}
	}
}

func TestNamespaceAllowKeepsAConcurrentWithdrawal(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	grove := func(addr, args string) (int, string) {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": addr, "VAULT_TOKEN": s.root}, "", strings.Fields(args)...)
		return r.code, r.out + r.errOut
	}
	direct := s.addrs[0]
	grove(direct, "namespace create red")
	grove(direct, "namespace allow -destination=::1 red")
	target, err := url.Parse(direct)
	if err != nil {
		t.Fatal(err)
	}
	overtaken := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			grove(direct, "namespace allow -remove -destination=::1 red")
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	defer overtaken.Close()
	if code, out := grove(overtaken.URL, "namespace allow -destination=127.0.0.1 red"); code != 2 || !strings.Contains(out, "has changed") {
		t.Errorf("got %d %q, want a refusal of the stale edit", code, out)
	}
	if _, out := grove(direct, "namespace allow -field=addresses red"); strings.TrimSpace(out) != "[]" {
		t.Errorf("got the addresses %q, want none", out)
	}
}

func TestCommandsOfATeamNeedNoRouteOfTheRootNamespace(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	vars := map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": s.root, "VAULT_NAMESPACE": "red"}
	for _, step := range [][2]string{
		{"namespace create -ns=root red", ""},
		{"write identity/entity name=amy", ""},
		{"identity offboard -disable -dry-run amy", ""},
		{"token revoke -dry-run -filter=renewable==true", ""},
		{"lease revoke -dry-run -prefix auth/token", ""},
		{"policy list -inactive-templates", ""},
		{"status", "Cluster Version"},
	} {
		r := runCLI(t.Context(), vars, "", strings.Fields(step[0])...)
		if r.code != 0 || !strings.Contains(r.out, step[1]) {
			t.Errorf("%s: got %d %q %q, want 0 and %q", step[0], r.code, r.out, r.errOut, step[1])
		}
	}
}

func TestAgentInNamespaces(t *testing.T) {
	t.Parallel()
	admin := &agentCase{T: t, server: startDevServer(t), dir: t.TempDir()}
	admin.write("policy", `path "*" { capabilities = ["read", "update", "sudo"] }`)
	admin.grove("namespace", "create", "red")
	admin.grove("namespace", "create", "-ns=red", "dev")
	admin.grove("namespace", "create", "-ns=red", "ops")
	for _, name := range []string{"root", "red", "red/dev", "red/ops"} {
		ns := "-ns=" + name
		admin.grove("policy", "write", ns, "app", admin.dir+"/policy")
		admin.grove("auth", "enable", ns, "approle")
		admin.grove("write", ns, "auth/approle/role/app", "role_id=app", "token_policies=app", "token_ttl=1h",
			"bind_secret_id=false", "secret_id_bound_cidrs=127.0.0.0/8")
		admin.grove("secrets", "enable", ns, "kv")
		admin.grove("write", ns, "kv/app", "home="+name)
	}
	newCase := func(t *testing.T) *agentCase {
		c := &agentCase{T: t, server: admin.server, dir: t.TempDir()}
		c.write("role", "app")
		return c
	}
	config := func(ofVault, ofMethod string) string {
		return `vault { namespace = "` + ofVault + `" }
		auto_auth {
			method "approle" { namespace = "` + ofMethod + `", config = { role_id_file_path = "DIR/role" } }
			sink "file" { config = { path = "DIR/token" } }
		}
		template {
			contents = "{{ (secret \"kv/app\").Data.home }} {{ env \"VAULT_NAMESPACE\" }}", destination = "DIR/out"
		}
		`
	}
	for name, tc := range map[string]struct{ ofVault, ofMethod, flag, login, secret string }{
		"the block vault names both": {"red", "", "", "red/", "red red"},
		"the method names both":      {"", "/red/", "", "red/", "red red"},
		"each names its own":         {"red/dev", "red", "", "red/", "red/dev red/dev"},
		"the flag overrides both":    {"red", "red", "red/ops", "red/ops/", "red/ops red/ops"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCase(t)
			c.start(config(tc.ofVault, tc.ofMethod), "-exit-after-auth", "-namespace="+tc.flag)
			c.wantExit(0)
			login := c.grove("token", "lookup", "-field=namespace_path", cmdtest.ReadFile(t, c.dir+"/token"))
			if secret := cmdtest.ReadFile(t, c.dir+"/out"); login != tc.login || secret != tc.secret {
				t.Errorf("got a login in %q and %q, want %q and %q", login, secret, tc.login, tc.secret)
			}
		})
	}
	t.Run("the cache keeps equal requests apart", func(t *testing.T) {
		c := newCase(t)
		c.start(config("red", "") + agentListener + "cache {}\napi_proxy { prepend_configured_namespace = true }")
		logIn := func(namespace string, status int) string {
			return c.postJSON("/v1/auth/approle/login", `{"role_id":"app"}`, status, "X-Vault-Namespace", namespace)
		}
		own, dev, ops := logIn("", 200), logIn("dev", 200), logIn("ops", 200)
		if own == dev || dev == ops || logIn("dev", 200) != dev {
			t.Fatalf("want one cached login for each namespace, got:\n%s\n%s\n%s", own, dev, ops)
		}
		logIn("..", http.StatusNotFound)
		c.post("/v1/sys/leases/revoke-prefix/auth/approle/login", http.StatusNoContent,
			"X-Vault-Token", c.server.root, "X-Vault-Namespace", "ops")
		if logIn("ops", 200) == ops || logIn("dev", 200) != dev {
			t.Error("a revocation in ops must end its cached login, and not that of dev")
		}
		c.postJSON("/agent/v1/cache-clear", `{"type":"request_path","value":"/v1/auth/"}`, 200)
		if logIn("", 200) == own || logIn("dev", 200) != dev {
			t.Error("clearing a path in the agent's namespace must drop its login, and not that of dev")
		}
		c.grove("namespace", "lock", "red/dev")
		logIn("dev", http.StatusLocked)
		c.grove("namespace", "delete", "-ns=red", "ops")
		logIn("ops", http.StatusNotFound)
	})
}

func TestCommandsKeepTheirNamespace(t *testing.T) {
	t.Parallel()
	s := startDevServer(t)
	tokens := map[string]string{"root": s.root}
	for _, step := range []struct {
		as, args string
		code     int
		want     string
	}{
		{"root", "namespace create red", 0, ""},
		{"root", "secrets enable -ns=red kv", 0, ""},
		{"root", "kv put -ns=red kv/app key=red-key", 0, ""},
		{"root", "kv get -ns=red kv/none", 2, "No value found at kv/none\nNamespace: red/\n"},
		{"root", "identity entity read -ns=red amy", 2, "grove identity entity list -namespace=red -search"},
		{"root", "auth enable -ns=red userpass", 0, ""},
		{"root", "identity add-person -ns=red amy", 0, "run: grove auth tune -namespace=red"},
		{"root", "run -ns=red -env=KEY=kv/app#key -- /usr/bin/printenv KEY", 0, "red-key"},
		{"root", "run -ns=red -max-depth=1 -env=KEY=kv/app#key -- /usr/bin/printenv KEY", 0, "red-key"},
		{"root", "run -ns=red -policy=default -- /usr/bin/printenv", 1, "would apply in the namespace of your token"},
		{"root", "token create -ns=red -field=token", 0, ""},
		{"red", "secrets list -ns=red", 2, "run: grove token why -namespace=red read sys/mounts"},
		{"red", "token why read sys/mounts", exitDenied, "Use -namespace=red"},
	} {
		vars := map[string]string{"VAULT_ADDR": s.addrs[0], "VAULT_TOKEN": tokens[step.as]}
		r := runCLI(t.Context(), vars, "", strings.Fields(step.args)...)
		if r.code != step.code || !strings.Contains(r.out+r.errOut, step.want) {
			t.Errorf("%s: got %d %q %q, want %d and %q", step.args, r.code, r.out, r.errOut, step.code, step.want)
		}
		if strings.HasPrefix(step.args, "token create") {
			tokens["red"] = strings.TrimSpace(r.out)
		}
	}
}

func TestEventNamesTheNamespaceOfItsToken(t *testing.T) {
	t.Parallel()
	line, err := view.Event([]byte(`{"type":"token.created","token":{"accessor":"a","namespace_path":"red/"}}`), 0)
	if want := "namespace_path=red/"; err != nil || !strings.Contains(line.Text, want) {
		t.Errorf("got %q, %v, want %q", line.Text, err, want)
	}
}
