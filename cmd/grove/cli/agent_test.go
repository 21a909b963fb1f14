package cli

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// agentCase is a folder with the credentials of an AppRole. DIR in a configuration stands for it.
type agentCase struct {
	*testing.T
	server *testServer
	dir    string
	log    cmdtest.Buffer
	code   chan int
}

const (
	agentLogin = `auto_auth {
		method "approle" {
			min_backoff = "20ms"
			config = { role_id_file_path = "DIR/role", secret_id_file_path = "DIR/secret" }
		}
		sink "file" { config = { path = "DIR/token" } }
	}
	`
	agentListener = `listener "tcp" {
		address = "127.0.0.1:0", tls_disable = true, require_request_header = true
		agent_api { enable_quit = true }
	}
	`
	agentPassword = "a\"b\n$c'"
)

func (c *agentCase) grove(args ...string) string {
	c.Helper()
	return strings.TrimSpace(mustRun(c.T, c.server.addrs[0], c.server.root, args...))
}

func (c *agentCase) write(name, text string) {
	cmdtest.WriteFile(c.T, filepath.Join(c.dir, name), text)
}

// awaitFile returns the content of a file when it is neither empty nor previous.
func (c *agentCase) awaitFile(name, previous string) (text string) {
	c.Helper()
	eventually(c.T, "new content of "+name, func() bool {
		b, _ := os.ReadFile(filepath.Join(c.dir, name))
		text = string(b)
		return text != "" && text != previous
	})
	return text
}

func (c *agentCase) start(config string, flags ...string) {
	c.write("config", strings.ReplaceAll(config, "DIR", c.dir))
	env := cmdtest.Env(map[string]string{"VAULT_ADDR": c.server.addrs[0]})
	env.Stderr = &c.log
	ctx, cancel := context.WithTimeout(c.Context(), 2*cmdtest.Timeout)
	code := make(chan int, 1)
	go func() {
		defer close(code)
		code <- Run(ctx, append([]string{"agent", "-config", c.dir + "/config"}, flags...), env)
	}()
	c.code = code
	c.Cleanup(func() {
		cancel()
		if <-code; c.Failed() {
			c.Log(c.log.String())
		}
	})
}

func (c *agentCase) wantExit(want int) {
	c.Helper()
	if got := <-c.code; got != want {
		c.Fatalf("got the exit code %d, want %d", got, want)
	}
}

// post sends a request to the listener, with pairs of names and values of headers.
func (c *agentCase) post(path string, status int, headers ...string) string {
	c.Helper()
	return c.postJSON(path, "{}", status, headers...)
}

func (c *agentCase) postJSON(path, fields string, status int, headers ...string) string {
	c.Helper()
	var address []string
	eventually(c.T, "the listener", func() bool {
		address = regexp.MustCompile(`listening: address=(\S+)`).FindStringSubmatch(c.log.String())
		return address != nil
	})
	r, _ := http.NewRequest(http.MethodPost, "http://"+address[1]+path, strings.NewReader(fields))
	r.Header.Set("X-Vault-Request", "true")
	for ; len(headers) > 0; headers = headers[2:] {
		r.Header.Set(headers[0], headers[1])
	}
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		c.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if response.StatusCode != status {
		c.Fatalf("%s: got %d %s, want %d", path, response.StatusCode, body, status)
	}
	return string(body)
}

func TestAgent(t *testing.T) {
	t.Parallel()
	admin := &agentCase{T: t, server: startDevServer(t), dir: t.TempDir()}
	admin.write("policy", `path "*" { capabilities = ["read", "list", "update"] }`)
	admin.grove("policy", "write", "app", admin.dir+"/policy")
	admin.grove("auth", "enable", "approle")
	admin.grove("write", "auth/approle/role/app", "role_id=app", "token_policies=app", "token_ttl=1h")
	admin.grove("kv", "put", "secret/shop/db", "password="+agentPassword)
	for name, test := range map[string]func(*agentCase){
		"exits after the files and their commands": agentWritesFiles,
		"replaces tied certificates":               agentReplacesCertificates,
		"wraps and unwraps":                        agentWraps,
		"forwards and caches":                      agentForwards,
		"restarts its program":                     agentRestartsProgram,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := &agentCase{T: t, server: admin.server, dir: t.TempDir()}
			c.write("role", "\ufeffapp\r\n")
			c.write("secret", c.grove("write", "-f", "-field=secret_id", "auth/approle/role/app/secret-id"))
			test(c)
		})
	}
}

func agentWritesFiles(c *agentCase) {
	c.write("source", `{{ range secrets "secret/shop" }}{{ (secret (print "secret/shop/" .)).Data.data.password }}{{ end }}`)
	c.start(agentLogin+`pid_file = "DIR/pid"
		vault { address = "the variable overrides this" }
		template { source = "DIR/source", destination = "DIR/new/a", perms = "0400", command = "cat DIR/new/* >>DIR/seen" }
		template { contents = "!", destination = "DIR/new/b", command = "cat DIR/new/* >>DIR/seen" }`, "-exit-after-auth")
	c.wantExit(0)
	if got := cmdtest.ReadFile(c.T, c.dir+"/seen"); got != agentPassword+"!" {
		c.Errorf("the command saw %q, want both files once", got)
	}
	for name, want := range map[string]os.FileMode{"new/a": 0o400, "new/b": 0o640, "token": 0o640, "secret": 0, "pid": 0} {
		var got os.FileMode // 0: missing
		if info, err := os.Stat(filepath.Join(c.dir, name)); err == nil {
			got = info.Mode()
		}
		if got != want {
			c.Errorf("%s: got the mode %o, want %o", name, got, want)
		}
	}
}

func agentReplacesCertificates(c *agentCase) {
	c.grove("secrets", "enable", "pki")
	c.grove("write", "pki/root/generate/internal", "common_name=Root", "key_type=ec")
	c.grove("write", "pki/roles/web", "allow_any_name=true", "key_type=ec", "ttl=1h", "revoke_with_token=true")
	c.write("source", `{{ with pkiCert "pki/issue/web" "common_name=web" }}{{ .Cert }}{{ .CA }}`+
		`{{ .Key | writeToFile "`+c.dir+`/key" "" "" "0600" }}{{ end }}`)
	earlier := c.grove("write", "-field=certificate", "pki/issue/web", "common_name=web")
	c.write("cert", earlier)
	c.start(agentLogin + agentListener + `api_proxy { use_auto_auth_token = "force" }
		template { source = "DIR/source", destination = "DIR/cert" }`)
	first, token := c.awaitFile("cert", earlier), c.awaitFile("token", "")
	c.grove("token", "revoke", token)
	c.post("/v1/auth/token/renew-self", 403)
	second := c.awaitFile("cert", first)
	if _, err := tls.X509KeyPair([]byte(second), []byte(c.awaitFile("key", ""))); err != nil || strings.Contains(first, earlier) {
		c.Errorf("want a new certificate with its key after each login: %v", err)
	}
	c.grove("token", "lookup", c.awaitFile("token", token))
	c.post("/v1/auth/token/renew-self", 200, "X-Vault-Token", "replaced")
}

func agentWraps(c *agentCase) {
	const path = "auth/approle/role/app/secret-id"
	run := func(wrappedAt, method, sink string, code int) {
		c.write("secret", c.grove("write", "-f", "-wrap-ttl=1h", "-field=wrapping_token", path))
		c.start(`exit_after_auth = true
		auto_auth {
			method "approle" { ` + method + `
				config { role_id_file_path = "DIR/role", secret_id_file_path = "DIR/secret"
					secret_id_response_wrapping_path = "` + wrappedAt + `" } }
			sink "file" { ` + sink + ` config { path = "DIR/token" } }
		}`)
		c.wantExit(code)
	}
	run("another/path", "exit_on_err = true", "", 1)
	for _, options := range [][2]string{{`wrap_ttl = "1h"`, ""}, {"", "wrap_ttl = 3600"}} {
		run(path, options[0], options[1], 0)
		var wrapped struct{ Token string }
		if err := json.Unmarshal([]byte(c.awaitFile("token", "")), &wrapped); err != nil {
			c.Fatal(err)
		}
		c.grove("token", "lookup", c.grove("unwrap", "-field=token", wrapped.Token))
	}
}

func agentForwards(c *agentCase) {
	c.start(agentLogin + agentListener + `cache { use_auto_auth_token = "true" }`)
	token := c.awaitFile("token", "")
	if body := c.post("/v1/auth/token/renew-self", 200); strings.Contains(body, token) {
		c.Errorf("the response reveals the token: %s", body)
	}
	const create = "/v1/auth/token/create"
	first := c.post(create, 200)
	if again := c.post(create, 200); again != first {
		c.Errorf("got %s, want the cached %s", again, first)
	}
	if got := c.post(create, 412, "X-Vault-Request", ""); !strings.HasPrefix(got, `{"errors":`) {
		c.Errorf("got %s, want an error in the form of the API", got)
	}
	c.post(create, 403, "X-Vault-Token", "another")
	c.grove("token", "revoke", regexp.MustCompile(`"client_token":"(.+?)"`).FindStringSubmatch(first)[1])
	if c.post(create, 200) == first {
		c.Error("the cache returns a revoked token")
	}
	c.post("/agent/v1/quit", 200)
	c.wantExit(0)
}

func agentRestartsProgram(c *agentCase) {
	c.grove("kv", "put", "secret/program", "value="+agentPassword)
	c.write("token", c.grove("token", "create", "-policy=app", "-field=token"))
	c.write("script", `[ "$VALUE" != last ] || exit 7; printf %s "$VALUE" >"$1"; exec sleep 600`)
	c.start(`auto_auth { method "token_file" { config { token_file_path = "DIR/token" } } }
		template_config { static_secret_render_interval = 1 }
		env_template "VALUE" { contents = "{{ (secret \"secret/data/program\").Data.data.value }}" }
		exec { command = ["sh", "DIR/script", "DIR/seen"] }`)
	if got := c.awaitFile("seen", ""); got != agentPassword {
		c.Errorf("got %q, want %q", got, agentPassword)
	}
	c.grove("kv", "put", "secret/program", "value=last")
	c.wantExit(7)
}
