package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/vault/api"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/testservices"
)

// TestLoginByCertificate logs in with the CLI and with Vault's client, on a listener with default
// TLS options.
func TestLoginByCertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	serverCert, serverKey := cmdtest.WriteCert(t, dir, 1)
	file := filepath.Join(dir, "a.hcl")
	cmdtest.WriteFile(t, file, tlsNode(dir, "a", serverCert, serverKey, ""))
	s := startServer(t, nil, nil, "-config="+file, "-log-level=warn")
	vars := map[string]string{"VAULT_ADDR": "https://" + s.addrs[0], "VAULT_CACERT": serverCert}
	vars["VAULT_TOKEN"] = mustRunWith(t, vars, "operator", "init", "-field=root_token")
	ca := testservices.NewAuthority(t, "ca", time.Now())
	cert, key := testservices.Files(t, ca.Below("middle").Issue("web-1"))
	mustRunWith(t, vars, "auth", "enable", "-path=tls", "cert")
	mustRunWith(t, vars, "write", "auth/tls/certs/web", "certificate="+ca.PEM(), "allowed_common_names=web-*", "token_ttl=5m")

	login := []string{"login", "-method=cert", "-path=tls", "-token-only"}
	if r := runCLI(t.Context(), vars, "", login...); r.code != 2 || !strings.Contains(r.errOut, "client certificate must be supplied") {
		t.Errorf("without a certificate: %+v", r)
	}
	id := mustRunWith(t, vars, append(login, "-client-cert="+cert, "-client-key="+key, "name=web")...)
	if !strings.HasPrefix(id, "hvs.") {
		t.Errorf("the token is %q", id)
	}

	cfg := api.DefaultConfig()
	cfg.Address = vars["VAULT_ADDR"]
	if err := cfg.ConfigureTLS(&api.TLSConfig{CACert: serverCert, ClientCert: cert, ClientKey: key}); err != nil {
		t.Fatal(err)
	}
	cl, err := api.NewClient(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cl.ClearToken()
	got, err := cl.Logical().Write("auth/tls/login", nil)
	if err != nil || got.Auth.Metadata["common_name"] != "web-1" || got.Auth.LeaseDuration != 300 {
		t.Fatalf("Vault's client: %+v, %v", got, err)
	}
	cl.SetToken(got.Auth.ClientToken)
	if _, err := cl.Auth().Token().RenewSelf(0); err != nil {
		t.Errorf("renewing with the certificate: %v", err)
	}
	vars["VAULT_TOKEN"] = got.Auth.ClientToken
	if r := runCLI(t.Context(), vars, "", "token", "renew"); r.code != 2 || !strings.Contains(r.errOut, "client certificate must be supplied") {
		t.Errorf("renewing without it: %+v", r)
	}
}
