package e2e

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/grovetest"
)

// runLoginSetup has a secret, a policy to read it, and one to create tokens.
const runLoginSetup = `grove secrets enable -path=kv kv
grove kv put kv/app key=sk-4711
echo 'path "kv/app" { capabilities = ["read"] }
path "database/creds/app" { capabilities = ["read"] }' | grove policy write reader -
echo 'path "auth/token/create" { capabilities = ["update"] }' | grove policy write creator -
`

// mountJWT enables the method jwt with roles, and returns a JWT that all of them accept.
func (c *cluster) mountJWT(roles map[string]map[string]any) string {
	public, private, _ := ed25519.GenerateKey(nil)
	der, _ := x509.MarshalPKIXPublicKey(public)
	c.Write("sys/auth/jwt", map[string]any{"type": "jwt"})
	c.Write("auth/jwt/config", map[string]any{
		"jwt_validation_pubkeys": []string{string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))},
		"jwt_supported_algs":     "EdDSA",
	})
	for name, role := range roles {
		role["role_type"], role["user_claim"], role["bound_subject"] = "jwt", "sub", "job"
		c.Write("auth/jwt/role/"+name, role)
	}
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." +
		encode(fmt.Appendf(nil, `{"sub":"job","iat":%d,"exp":%d}`, time.Now().Unix(), time.Now().Add(time.Hour).Unix()))
	return signed + "." + encode(ed25519.Sign(private, []byte(signed)))
}

func TestRunLogsIn(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	p := c.NewPage()
	p.Env = append(p.Env, "CI_JWT="+c.mountJWT(map[string]map[string]any{
		"full":    {"token_policies": "reader,creator"},
		"reader":  {"token_policies": "reader"},
		"batch":   {"token_policies": "reader,creator", "token_type": "batch"},
		"metered": {"token_policies": "reader,creator", "token_num_uses": 2},
	}))
	p.RunChecked(runLoginSetup + `grove auth enable -path=apps approle
grove write auth/apps/role/ci token_policies=reader,creator role_id=ci
grove write -f -field=secret_id auth/apps/role/ci/secret-id >secret-id
grove token create -policy=reader -policy=creator -field=token >token
unset VAULT_TOKEN
jwt="grove run -login=jwt -login-env=CI_JWT"
$jwt -login-role=full -- grove token lookup   # prints: token-run
$jwt -login-role=full -policy=reader -- grove read kv/app   # prints: sk-4711
COPY="a $CI_JWT" $jwt -login-role=full -- env >variables
test -z "$(grep -F "$CI_JWT" variables)"
for role in reader batch metered; do
$jwt -login-role=$role -env-all=kv/app -- printenv key   # prints: sk-4711
$jwt -login-role=$role -env-all=kv/app -- printenv VAULT_TOKEN   # prints: no-token-from-grove-run
$jwt -login-role=$role -env-all=kv/app -policy=reader -- true   # refused: creating a token
$jwt -login-role=$role -- true   # refused: creating a token
done
$jwt -login-role=absent -- true   # refused: logging in with jwt
$jwt -login-role=full -env=A=kv/absent#key -- true   # refused: denied
CI_JWT= $jwt -login-role=full -- true   # refused: unset or empty
grove run -login-role=full -- true   # refused: needs -login
grove run -login= -- true   # refused: needs a value
echo "$CI_JWT" >jwt
grove run -login=kubernetes -login-path=jwt -login-role=full -login-file=jwt -- grove read kv/app   # prints: sk-4711
grove run -login=approle -login-path=apps -login-role=ci -login-file=secret-id -- grove read kv/app   # prints: sk-4711
grove run -login=token_file -login-file=token -- grove token lookup   # prints: token-run
test -s jwt -a -s secret-id
VAULT_TOKEN=$(cat token) grove token revoke -self
`)
	c.wantOnlyRootToken()
}

func TestRunRefusesLoginThatEndsTooEarly(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	p := c.NewPage()
	p.Env = append(p.Env, "CI_JWT="+c.mountJWT(map[string]map[string]any{
		"capped":   {"token_policies": "reader,creator,roles", "token_ttl": "1m", "token_max_ttl": "10m"},
		"reader":   {"token_policies": "reader", "token_max_ttl": "10m"},
		"metered":  {"token_policies": "reader", "token_ttl": "10m", "token_num_uses": 9},
		"periodic": {"token_policies": "creator", "token_period": "5m"},
		"ending":   {"token_policies": "creator", "token_period": "5m", "token_explicit_max_ttl": "10m"},
	}))
	p.RunChecked(runLoginSetup + `echo 'path "auth/token/create/*" { capabilities = ["update"] }' | grove policy write roles -
grove write auth/token/roles/orphan orphan=true
jwt="grove run -login=jwt -login-env=CI_JWT"
$jwt -login-role=capped -ttl=1h -- touch started   # refused: lower -ttl
$jwt -login-role=capped -explicit-max-ttl=1h -- touch started   # refused: lower -explicit-max-ttl
$jwt -login-role=ending -explicit-max-ttl=1h -- touch started   # refused: lower -explicit-max-ttl
$jwt -login-role=reader -ttl=1h -env-all=kv/app -- touch started   # refused: lower -ttl
$jwt -login-role=metered -ttl=1h -env-all=kv/app -- touch started   # refused: lower -ttl
test ! -e started
for flags in capped "capped -ttl=10m" "capped -explicit-max-ttl=10m" "capped -ttl=1h -explicit-max-ttl=5m" \
  "capped -ttl=1h -role=orphan" "periodic -ttl=1h -explicit-max-ttl=2h"; do
  $jwt -login-role=$flags -- true 2>>warnings
done
test ! -s warnings
$jwt -login-role=periodic -- true 2>&1   # prints: would outlive a kill of grove run by up to 5m
`)
	c.wantOnlyRootToken()
}

func TestRunRefusesBatchLoginThroughAgentThatForcesItsToken(t *testing.T) {
	t.Parallel()
	c := start(t, 1)
	p := c.NewPage()
	p.Env = append(p.Env, "CI_JWT="+c.mountJWT(map[string]map[string]any{"batch": {"token_type": "batch"}}))
	p.WriteFile("token", c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"reader"}}))
	p.WriteFile("proxy.hcl", `auto_auth { method "token_file" { config { token_file_path = "token" } } }
api_proxy { use_auto_auth_token = "force" }
listener "unix" { address = "proxy.sock", tls_disable = true }`)
	p.RunChecked(runLoginSetup + `grove proxy -config=proxy.hcl >proxy.log 2>&1 &
trap "kill $!" EXIT
VAULT_ADDR=unix://proxy.sock
until test -S proxy.sock; do sleep 0.1; done
grove run -login=jwt -login-env=CI_JWT -login-role=batch -env-all=kv/app -- true   # refused: replaces the token
`)
}

func TestRunKeepsItsLoginAliveUntilKilled(t *testing.T) {
	t.Parallel()
	c, skip := startWithFastForward(t)
	db, p := c.mountDatabase("1h"), c.NewPage()
	p.RunScript(runLoginSetup)
	p.Env = append(p.Env, "VAULT_TOKEN=", "CI_JWT="+c.mountJWT(map[string]map[string]any{
		"full":   {"token_policies": "reader,creator", "token_ttl": renewedTTL.String(), "token_max_ttl": "1h"},
		"reader": {"token_policies": "reader"},
	}))
	borrowed := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"reader"}})
	p.WriteFile("token", borrowed)
	const jwt = "jwt -login-env=CI_JWT -login-role="
	var jobs []*job
	for _, login := range []string{jwt + "full", jwt + "reader", "token_file -login-file=token"} {
		j := c.startJob(p, "exec grove run -ttl="+renewedTTL.String()+" -login="+login+
			" -env-all=database/creds/app -- sh -c 'echo got: $username; cat'")
		j.awaitLine("got:")
		jobs = append(jobs, j)
	}
	c.awaitRenewals(4) // both logins, the run token of the first, and the lease of the borrowed token
	if n := db.Roles("v-"); n != len(jobs) {
		t.Errorf("got %d users after the renewals, want %d", n, len(jobs))
	}
	for _, j := range jobs {
		j.Process.Kill()
	}
	skip(renewedTTL)
	c.Await("the users are gone", func() bool { return db.Roles("v-") == 0 })
	c.Expect(204, c.Nodes[0], "PUT", "auth/token/revoke-self", borrowed, nil)
	c.Await("only the root token is left", func() bool { return c.countTokens() == 1 })
}

func TestRunLogsInWithCertificate(t *testing.T) {
	t.Parallel()
	bin, err := e2etest.Build()
	if err != nil {
		t.Fatal(err)
	}
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	nodes, err := grovetest.New(bin, t.TempDir(), 1, grovetest.Options{CertificateFile: cert, KeyFile: key})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nodes.Kill)
	c := &cluster{&e2etest.Driver{Cluster: nodes, T: t}}
	c.Restart(c.Nodes...)
	c.Initialize()
	c.NewPage().RunChecked(runLoginSetup + fmt.Sprintf(`grove auth enable cert
grove write auth/cert/certs/free certificate=@%[2]s token_policies=reader,creator
grove write auth/cert/certs/bound certificate=@%[2]s token_policies=reader,creator token_bind_certificate=true
VAULT_ADDR=%[1]s VAULT_CACERT=%[2]s VAULT_CLIENT_CERT=%[2]s VAULT_CLIENT_KEY=%[3]s VAULT_TOKEN=
grove run -login=cert -login-role=free -- grove read kv/app   # prints: sk-4711
grove run -login=cert -login-role=free -- sh -c 'echo "<$VAULT_CLIENT_KEY>"'   # prints: <>
grove run -login=cert -login-role=bound -- grove read kv/app   # prints: sk-4711
`, c.Nodes[0].TLSURL(), cert, key))
	c.wantOnlyRootToken()
}
