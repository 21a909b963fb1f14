package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/testservices"
)

var workloadDuration = flag.Duration("workload.duration", 48*time.Second,
	"duration of TestAgentWorkload; its tokens live half as long, between 24 seconds and a minute")

// workloadNginx balances the nodes on its first port. On the second, it asks OCSP about each client.
const workloadNginx = `pid nginx.pid; daemon off; master_process off; events {}
http {
  access_log off; client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp;
  uwsgi_temp_path tmp; scgi_temp_path tmp;
  upstream grove { %s }
  server {
    listen 127.0.0.1:%[2]d;
    location / { proxy_pass http://grove; proxy_next_upstream error http_503; }
  }
  server {
    listen 127.0.0.1:%[3]d ssl;
    ssl_certificate server.pem; ssl_certificate_key server.pem;
    ssl_client_certificate root.pem; ssl_verify_client on;
    ssl_ocsp leaf; ssl_ocsp_responder http://127.0.0.1:%[2]d/v1/pki/ocsp;
    location / { return 200 $ssl_client_serial; }
  }
}`

const workloadAgent = `
auto_auth {
  method "approle" {
    config = { role_id_file_path = "role-id", secret_id_file_path = "secret-id" }
  }
  sink "file" { config = { path = "token" } }
}
template {
  destination = "login"
  contents = "{{ with secret \"database/creds/app\" }}{{ .Data.username }} {{ .Data.password }}{{ end }}"
}
template {
  destination = "secret.pem"
  contents = <<EOT
{{ with secret "pki/issue/app" "common_name=one" }}{{ .Data.certificate }}
{{ .Data.private_key }}{{ end }}
EOT
}
template {
  destination = "pkiCert.pem"
  contents = "{{ with pkiCert \"pki/issue/app\" \"common_name=two\" }}{{ .Cert }}\n{{ .Key }}{{ end }}"
}`

// application reads the agent's files for each request, opens a new connection, and never retries.
type application struct {
	page     *e2etest.Page
	db       *testservices.PostgreSQL
	nginxURL string
	roots    *x509.CertPool
}

// TestAgentWorkload lets an application use PostgreSQL and nginx while its tokens reach their maximum and
// leaders are killed. No request may fail. The agent has a third of a token's lifetime to replace it.
func TestAgentWorkload(t *testing.T) {
	t.Parallel()
	lifetime := min(max(*workloadDuration/2, 24*time.Second), time.Minute).Truncate(time.Second)
	c := start(t, 3)
	app := &application{page: c.NewPage(), db: c.mountDatabase(min(lifetime, 20*time.Second).String())}
	nginx := app.startNginx(c)
	agent := app.startAgent(c, lifetime)

	end, generations := time.Now().Add(*workloadDuration), int(*workloadDuration/lifetime)+1
	var clients sync.WaitGroup
	defer clients.Wait()
	for file, use := range map[string]func([]byte) (string, error){
		"login": app.queryDatabase, "secret.pem": app.callNginx, "pkiCert.pem": app.callNginx,
		"token": func(token []byte) (string, error) { return string(token), nil },
	} {
		clients.Go(func() {
			if got := app.repeat(file, use, end); got < generations {
				t.Errorf("%s: got %d different credentials, want at least %d", file, got, generations)
			}
		})
	}
	kills, interval := 0, lifetime/5+5*time.Second // no divisor of the lifetime, so that kills hit all its phases
	for tick := time.Tick(interval); time.Until(end) > interval; kills++ {
		<-tick
		c.AwaitVoters(3)
		leader := c.AwaitLeader()
		leader.Kill()
		c.AwaitLeader()
		c.Restart(leader)
	}
	clients.Wait()
	t.Logf("%d leader kills in %s, with tokens of at most %s", kills, *workloadDuration, lifetime)

	// The agent's certificates and users really depend on its tokens.
	c.AwaitVoters(3)
	agent.Process.Kill()
	c.Write("sys/leases/revoke-prefix/auth/approle", nil)
	if _, err := app.callNginx(app.read("secret.pem")); err == nil {
		t.Fatal("nginx accepts the certificate of a revoked token")
	}
	nginx.awaitLine("certificate revoked")
	c.Await("the users are gone", func() bool { return app.db.Roles("v-") == 0 })
}

// startNginx also creates the authority, and makes later scripts reach the cluster through nginx.
func (a *application) startNginx(c *cluster) *job {
	program := e2etest.InstalledProgram(c.T, "nginx")
	port, err := freeport.Get(2)
	if err != nil {
		c.T.Fatal(err)
	}
	a.page.RunScript(`grove secrets enable pki
grove write -field=certificate pki/root/generate/internal common_name=Root key_type=ec >root.pem
grove write pki/roles/app allow_any_name=true key_type=ec ttl=24h revoke_with_token=true
grove write -field=certificate pki/issue/app common_name=nginx ip_sans=127.0.0.1 format=pem_bundle >server.pem
`)
	var servers string
	for _, nd := range c.Nodes {
		servers += "server " + strings.TrimPrefix(nd.URL, "http://") + " max_fails=0; "
	}
	a.page.WriteFile("nginx.conf", fmt.Sprintf(workloadNginx, servers, port, port+1))
	nginx := c.startJob(a.page, "exec "+program+` -p "$PWD" -c nginx.conf -e stderr -g 'error_log stderr info;'`)
	a.nginxURL, a.roots = fmt.Sprint("https://127.0.0.1:", port+1), x509.NewCertPool()
	a.roots.AppendCertsFromPEM(a.read("root.pem"))
	a.page.Env = append(a.page.Env, fmt.Sprint("VAULT_ADDR=http://127.0.0.1:", port))
	c.Await("nginx listens", func() bool { return len(a.read("nginx.pid")) > 0 })
	return nginx
}

func (a *application) startAgent(c *cluster, lifetime time.Duration) *job {
	a.page.RunScript(fmt.Sprintf(`grove auth enable approle
echo 'path "database/creds/app" { capabilities = ["read"] }
path "pki/issue/app" { capabilities = ["update"] }' | grove policy write app -
grove write auth/approle/role/app token_policies=app token_ttl=%s token_max_ttl=%s
grove read -field=role_id auth/approle/role/app/role-id >role-id
grove write -f -field=secret_id auth/approle/role/app/secret-id >secret-id
unset VAULT_TOKEN
`, min(lifetime, 30*time.Second), lifetime))
	a.page.WriteFile("agent.hcl", workloadAgent)
	agent := c.startJob(a.page, "exec grove agent -config=agent.hcl")
	for _, file := range []string{"token", "login", "secret.pem", "pkiCert.pem"} {
		c.Await("the agent writes "+file, func() bool { return len(a.read(file)) > 0 })
	}
	return agent
}

// read returns the content of a file, or nothing if it is missing.
func (a *application) read(file string) []byte {
	content, _ := os.ReadFile(filepath.Join(a.page.Dir, file))
	return content
}

// repeat uses a file up to ten times a second until end, and returns the number of identities that it has had.
func (a *application) repeat(file string, use func([]byte) (identity string, err error), end time.Time) int {
	identities, uses, failures := map[string]bool{}, 0, 0
	for tick := time.Tick(100 * time.Millisecond); (<-tick).Before(end); uses++ {
		identity, err := use(a.read(file))
		if err == nil {
			identities[identity] = true
		} else if failures++; failures <= 5 {
			a.page.T.Errorf("%s, at %s: %v", file, time.Now().Format(time.StampMilli), err)
		}
	}
	a.page.T.Logf("%s: %d uses, %d failures, %d different credentials", file, uses, failures, len(identities))
	return len(identities)
}

// queryDatabase returns the user that PostgreSQL sees.
func (a *application) queryDatabase(login []byte) (user string, err error) {
	ctx := a.page.T.Context()
	name, password, _ := strings.Cut(string(login), " ")
	conn, err := a.db.Login(ctx, name, password)
	if err != nil {
		return "", err
	}
	err = conn.QueryRow(ctx, "SELECT current_user::text").Scan(&user)
	return user, errors.Join(err, conn.Close(ctx))
}

// callNginx returns the serial number that nginx sees.
func (a *application) callNginx(bundle []byte) (serial string, err error) {
	pair, err := tls.X509KeyPair(bundle, bundle)
	if err != nil {
		return "", err
	}
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: a.roots, Certificates: []tls.Certificate{pair}},
	}}
	response, err := client.Get(a.nginxURL)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("got %s for a certificate that ends at %s", response.Status, pair.Leaf.NotAfter)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestAgentPassesOddValues(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	c.Write("sys/mounts/kv", map[string]any{"type": "kv-v2"})
	c.Write("kv/data/app", map[string]any{"data": map[string]string{"odd": " " + oddValue + "\n"}})
	p := c.NewPage()
	p.WriteFile("token", c.Root)
	p.WriteFile("agent.hcl", `
auto_auth {
  method "token_file" { config = { token_file_path = "token" } }
}
env_template "ODD" { contents = "{{ with secret \"kv/data/app\" }}{{ .Data.data.odd }}{{ end }}" }
exec { command = ["sh", "-c", "printenv ODD >value"] }`)
	got := p.RunScript("grove agent -config=agent.hcl >&2\ncat value\n")
	if want := " " + oddValue + "\n\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
