package e2e

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
)

// TestDiagnoseAdviceFinishesAnUpgrade writes objects as earlier releases have left them.
func TestDiagnoseAdviceFinishesAnUpgrade(t *testing.T) {
	t.Parallel()
	e2etest.NeedPrograms(t, "openssl")
	o := newOperator(start(t, 1))
	o.run(`echo 'path "auth/token/lookup-self" { capabilities = ["read"] }' | grove policy write default -`)
	o.mend("The policy default has no rule for sys/grove/own/*", "")
	o.mend("The policy default has no rule for sys/grove/why", "")
	o.WantOutput(o.Nodes[0], 0, "lookup-self", "policy", "read", "default")

	o.run(`echo 'path "*" { capabilities = ["read", "update", "sudo"] }' | grove policy write admin -`)
	o.mend("No policy grants the right to undo", "", "POLICY", "admin")
	o.mend("No policy grants the right to contain", "", "POLICY", "admin")

	o.run(`grove write auth/token/roles/ci allowed_policies=default; grove token create -role=ci
grove write auth/token/roles/ci token_bind_certificate=true`)
	o.mend("The role ci binds its tokens, but has unbound ones", "grove token revoke -mode=path auth/token/create/ci")

	o.run(`grove namespace create red
grove write -namespace=red auth/token/roles/jobs disallowed_policies=admin allow_all_other_policies=true`)
	o.mend("has disallowed policies and no allowed ones", "", "POLICIES", "default")

	o.run(`grove secrets enable -path=kv kv-v2; echo 'path "kv/data/payroll/" { capabilities = ["deny"] }' | grove policy write old -`)
	o.mend("has a deny that misses the secrets", `echo 'path "kv/payroll/*" { capabilities = ["deny"] }' >old.hcl`, "FILE", "old.hcl")

	o.run(`printf '[req]\ndistinguished_name=name\n[name]\n' >ca.cnf
openssl req -config ca.cnf -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=Old -days 900 \
  -addext basicConstraints=critical,CA:TRUE -keyout ca.key -out ca.crt
grove secrets enable pki; cat ca.key ca.crt | grove write pki/config/ca pem_bundle=-
grove patch pki/issuer/default usage=issuing-certificates,ocsp-signing`)
	o.mend("signs no revocation list", "")

	o.run(`grove auth enable oidc
grove write auth/oidc/role/direct user_claim=sub allowed_redirect_uris=https://grove.example/v1/auth/oidc/oidc/callback`)
	o.mend("returns browsers only to the API",
		"grove write auth/oidc/role/direct allowed_redirect_uris=http://localhost:8250/oidc/callback")

	o.run(`grove auth enable userpass; grove write auth/userpass/users/bob password=a-long-password
grove login -no-store -method=userpass username=bob password=a-long-password
grove incident contain theft -owner=userpass:bob`)
	o.mend("The incident theft is contained, but not ended", "grove incident end theft -yes")
	if passed := strings.Join(new(o.diagnose()).Passed(), " "); !strings.Contains(passed, "filters origins") {
		t.Errorf("got the passed checks %s, want no finding for credentials of this release", passed)
	}
}

func TestDiagnoseNamesMistakesInTheVariablesForTracing(t *testing.T) {
	t.Parallel()
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(collector.Close)
	o := newOperator(newCluster(t, 1))
	node := o.Nodes[0]
	node.Env = append(node.Env, "OTEL_EXPORTER_OTLP_ENDPOINT="+collector.URL, "OTEL_EXPORTER_OTLP_HEADERS=Authorization: MARKED")
	o.Restart(node)
	o.Initialize()
	o.shell = o.NewPage() // with the root token
	corrections := []string{"OTEL_EXPORTER_OTLP_HEADERS=Authorization=MARKED", "OTEL_TRACES_SAMPLER=always_on"}
	o.systemctl["restart"] = func() {
		node.Kill()
		node.Env, corrections = append(node.Env, corrections[0]), corrections[1:]
		o.Restart(node)
	}
	o.mend("Tracing is off because of an invalid variable: OTEL_EXPORTER_OTLP_HEADERS: entry 1", "")
	o.mend("The node traces every request", "")
	if log := cmdtest.ReadFile(t, node.Log()); strings.Contains(log, "MARKED") {
		t.Errorf("got the value of a header in the log: %s", log)
	}
}
