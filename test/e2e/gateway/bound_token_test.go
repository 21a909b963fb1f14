package gateway

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/poll"
	"github.com/tokengrove/grove/test/testservices"
)

const certificateHeader = "X-Forwarded-Tls-Client-Cert"

// boundShop is a node with TLS, and a token that is bound to a key and has the audience "shop".
type boundShop struct {
	*cluster
	api, token string
	dir, site  string // the folder of the servers' files, and their certificate with its key
	caFile     string
	holder     *tls.Certificate
	senders    []sender
}

// sender is somebody who has the token.
type sender struct {
	name        string
	certificate *tls.Certificate
	hasKey      bool
}

// TestBoundToken: real clients and gateways work with a bound token, and only with its key.
func TestBoundToken(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "curl")
	s := startBoundShop(t)
	t.Run("Vault's client", s.testVaultClient)
	t.Run("curl", func(t *testing.T) {
		for _, path := range []string{"auth/token/lookup-self", "sys/internal/ui/mounts", "sys/grove/usage"} {
			s.wantOnlyHolders(t, s.api+"/v1/"+path, "403")
		}
	})
	t.Run("checks", s.testChecks)
	t.Run("middleware", s.testMiddleware)
	t.Run("JWT", s.testJWT)
	for name, line := range map[string]string{
		"nginx": "listen 127.0.0.1:8080;\n", "HAProxy": "bind 127.0.0.1:8080\n", "Caddy": "bind 127.0.0.1\n",
	} {
		t.Run(name, func(t *testing.T) { s.wantOnlyHolders(t, s.startTLSGateway(t, name, line)+"/orders/7", "401") })
	}
}

func startBoundShop(t *testing.T) *boundShop {
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	ca := testservices.NewAuthority(t, "clients", time.Now())
	s := &boundShop{api: fmt.Sprint("https://127.0.0.1:", port), dir: t.TempDir(), holder: ca.Issue("holder")}
	cert, key := testservices.Files(t, ca.Issue("site", func(c *x509.Certificate) {
		c.DNSNames, c.IPAddresses, c.ExtKeyUsage = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1)}, nil
	}))
	s.site, s.caFile = filepath.Join(s.dir, "site.pem"), filepath.Join(s.dir, "clients-ca.pem")
	cmdtest.WriteFile(t, s.site, cmdtest.ReadFile(t, cert)+cmdtest.ReadFile(t, key))
	cmdtest.WriteFile(t, s.caFile, ca.PEM())
	s.cluster = start(t, 1, fmt.Sprintf("listener \"tcp\" {\naddress = \"127.0.0.1:%d\"\ntls_cert_file = %q\ntls_key_file = %q\n}", port, cert, key))
	s.openGatewaysPage()
	s.Write("sys/policies/acl/jwt", map[string]any{"policy": `path "identity/oidc/token/shop" { capabilities = ["read"] }`})
	created, err := s.vaultClient(t, s.holder, s.Root).Logical().Write("auth/token/create",
		map[string]any{"policies": []string{"shop", "jwt"}, "bind_certificate": true, "audience": []string{"shop"}})
	if err != nil {
		t.Fatal(err)
	}
	thief := ca.Issue("holder")
	thief.Certificate = append(thief.Certificate, s.holder.Leaf.Raw) // a chain proves only its first key
	s.token, s.senders = created.Auth.ClientToken, []sender{
		{"the first certificate", s.holder, true}, {"a renewed certificate", ca.Reissue(s.holder), true},
		{"no certificate", nil, false}, {"another key", thief, false},
	}
	return s
}

// in returns the cluster for a subtest.
func (s *boundShop) in(t *testing.T) *cluster {
	return &cluster{&e2etest.Driver{Cluster: s.Cluster, T: t}}
}

func (s *boundShop) vaultClient(t *testing.T, certificate *tls.Certificate, token string) *api.Client {
	config, files := api.DefaultConfig(), &api.TLSConfig{CACert: s.caFile}
	if config.Address = s.api; certificate != nil {
		files.ClientCert, files.ClientKey = testservices.Files(t, certificate)
	}
	if err := config.ConfigureTLS(files); err != nil {
		t.Fatal(err)
	}
	c, err := api.NewClient(config)
	if err != nil {
		t.Fatal(err)
	}
	c.SetToken(token)
	return c
}

// curl sends the token, and returns the status. That is "000" without an answer.
func (s *boundShop) curl(t *testing.T, certificate *tls.Certificate, args ...string) string {
	args = append(args, "-4s", "-m", "60", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "--cacert", s.caFile, "-H", bearer(s.token))
	if certificate != nil {
		cert, key := testservices.Files(t, certificate)
		args = append(args, "--cert", cert, "--key", key)
	}
	status, _ := exec.CommandContext(t.Context(), "curl", args...).Output()
	return string(status)
}

// wantOnlyHolders requests a URL as each sender. Those without the key put the certificate in a header.
func (s *boundShop) wantOnlyHolders(t *testing.T, target, refusal string) {
	t.Helper()
	for _, from := range s.senders {
		want, args := "200", []string{target}
		if !from.hasKey {
			want, args = refusal, append(args, "-H", certificateHeader+": "+base64.StdEncoding.EncodeToString(s.holder.Leaf.Raw))
		}
		if got := s.curl(t, from.certificate, args...); got != want {
			t.Errorf("%s with %s: got %s, want %s", target, from.name, got, want)
		}
	}
}

func (s *boundShop) testVaultClient(t *testing.T) {
	for _, from := range s.senders {
		c := s.vaultClient(t, from.certificate, s.token)
		for path, body := range map[string]map[string]any{
			"sys/capabilities-self": {"path": "a"}, "auth/token/renew-self": nil, "cubbyhole/a": {"a": "b"},
		} {
			_, err := c.Logical().Write(path, body)
			refusal, refused := errors.AsType[*api.ResponseError](err)
			if from.hasKey && err != nil || !from.hasKey && (!refused || refusal.StatusCode != 403) {
				t.Errorf("%s with %s: got %v, want success only with the key, and else 403", path, from.name, err)
			}
		}
	}
}

// testChecks asks as a service does, which has taken the certificate from its own connection.
func (s *boundShop) testChecks(t *testing.T) {
	c := s.in(t)
	for _, from := range s.senders {
		pem, status := "", 401
		if from.certificate != nil {
			pem = testservices.PEM(from.certificate.Leaf)
		}
		if from.hasKey {
			status = 200
		}
		c.Expect(status, c.Nodes[0], "GET", "sys/grove/authorize?path=app/shop/orders/7&capability=read&gateway=shop&audience=shop"+
			"&client_certificate="+url.QueryEscape(pem), s.token, nil)
		for want, got := range map[string]string{
			fmt.Sprint(`"active":`, from.hasKey): string(c.Write("sys/grove/oauth2/introspect",
				map[string]any{"token": s.token, "audience": "shop", "client_certificate": pem}).Raw),
			fmt.Sprint(`"status":`, status): string(c.Write("sys/grove/requests", map[string]any{"requests": []any{map[string]any{
				"path": "sys/grove/authorize", "token": s.token, "body": map[string]any{
					"path": "app/shop/orders/7", "capability": "read", "gateway": "shop", "audience": "shop", "client_certificate": pem,
				},
			}}}).Raw),
		} {
			if !strings.Contains(got, want) {
				t.Errorf("with %s: got %s, want %s", from.name, got, want)
			}
		}
	}
}

func (s *boundShop) testMiddleware(t *testing.T) {
	mux := http.NewServeMux()
	for _, audience := range []string{"shop", "billing"} {
		grove := s.in(t).goClient(client.Config{
			Token: s.Root, CacheSize: 10, Combine: true, Gateway: "shop", Audience: audience, CallerCertificate: client.PeerCertificate,
		})
		poll.Until(t, "the cache is in use", func() bool { return grove.CacheStatus() == nil })
		mux.Handle("/"+audience, grove.Require("read", "app/shop/orders/7", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
	}
	site, err := tls.LoadX509KeyPair(s.site, s.site)
	if err != nil {
		t.Fatal(err)
	}
	service := httptest.NewUnstartedServer(mux)
	service.TLS = &tls.Config{Certificates: []tls.Certificate{site}, ClientAuth: tls.RequestClientCert}
	service.StartTLS()
	defer service.Close()
	s.wantOnlyHolders(t, service.URL+"/shop", "401")
	if got := s.curl(t, s.holder, service.URL+"/billing"); got != "401" {
		t.Errorf("got %s from another audience, want 401", got)
	}
}

// testJWT shows that a login cannot turn the token's JWT into a token without a binding.
func (s *boundShop) testJWT(t *testing.T) {
	c, nd := s.in(t), s.Nodes[0]
	c.Write("identity/oidc/key/k", map[string]any{"algorithm": "ES256", "allowed_client_ids": "shop"})
	c.Write("identity/oidc/role/shop", map[string]any{"key": "k", "client_id": "shop"})
	c.Write("sys/auth/jwt", map[string]any{"type": "jwt"})
	c.Write("auth/jwt/config", map[string]any{
		"jwks_url": s.api + "/v1/identity/oidc/.well-known/keys", "jwks_ca_pem": cmdtest.ReadFile(t, s.caFile),
		"jwt_supported_algs": "ES256",
	})
	c.Write("auth/jwt/role/r", map[string]any{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "shop"})
	s.wantOnlyHolders(t, s.api+"/v1/identity/oidc/token/shop", "403")
	for token, status := range map[string]int{s.Root: 200, s.token: 400} {
		signed, err := s.vaultClient(t, s.holder, token).Logical().Read("identity/oidc/token/shop")
		if err != nil {
			t.Fatal(err)
		}
		c.Expect(status, nd, "POST", "auth/jwt/login", "", map[string]any{"role": "r", "jwt": signed.Data["token"]})
	}
}

// startTLSGateway runs an example with the change that the manual's table has for one of its lines.
func (s *boundShop) startTLSGateway(t *testing.T, name, line string) (address string) {
	program := e2etest.InstalledProgram(t, strings.ToLower(name))
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	application := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(application.Close)
	node := fmt.Sprint(":", s.Nodes[0].Port())
	local := []string{
		":8080", fmt.Sprint(":", port), "127.0.0.1:3000", application.Listener.Addr().String(), "/etc/shop", s.dir,
		":8200", node, ":8210", node, ":8220", node,
	}
	row := regexp.MustCompile(`\| ` + name + " \\|.*`(.*/etc/shop[^`]*)`").FindStringSubmatch(e2etest.ReadManual(t, "docs/gateways.md"))
	if row == nil {
		t.Fatal("the manual has no row for TLS")
	}
	change := strings.NewReplacer(local...).Replace(row[1]) + "\n"
	if name == "Caddy" {
		change = line + strings.NewReplacer("{", "{\n", "}", "\n}").Replace(change)
	}
	p := s.in(t).openGatewaysPage()
	p.CopyFiles("docs/gateways", append(local, line, change)...)
	p.Env = append(p.Env, "PATH="+filepath.Dir(program)+":"+p.Variable("PATH"))
	p.Run("# Admit bound")
	p.Start("# " + name)
	address = fmt.Sprint("https://localhost:", port)
	poll.Until(t, "the gateway serves", func() bool { return s.curl(t, nil, address) != "000" })
	return address
}
