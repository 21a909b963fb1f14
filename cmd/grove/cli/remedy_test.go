package cli

import (
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestRefusalsNameTheirRemedy(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	run := func(token, command string) result {
		vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": token}
		return runCLI(t.Context(), vars, "", strings.Fields(command)...)
	}
	asRoot := func(command string) string {
		r := run(apitest.RootID, command)
		if r.code != 0 {
			t.Fatalf("%s: %+v", command, r)
		}
		return strings.TrimSpace(r.out)
	}
	asRoot("secrets enable -path=shop kv-v2")
	asRoot("secrets enable -path=payroll kv-v2")
	asRoot("auth enable -listing-visibility=unauth userpass")
	asRoot("namespace create red")
	asRoot("secrets enable -ns=red -path=notes kv-v2")
	team := asRoot("token create -ns=red -policy=default -field=token")
	asRoot(`write -ns=red sys/policies/acl/reader policy={"path":{"notes/*":{"capabilities":["read"]}}}`)
	reader := asRoot("token create -ns=red -policy=reader -field=token")
	const readShop = `path "shop/data/a" { capabilities = ["read"] }`
	few := s.TokenWithPolicy(readShop)
	limited := s.Token(apitest.Obj{"allow": "read:shop/data/a", "num_uses": 3})
	lastUse := s.Token(apitest.Obj{"allow": "read:shop/data/a", "num_uses": 1})

	for _, tc := range []struct{ token, command, want, unwanted string }{
		{"", "read shop/data/a", "The request had no token. Set VAULT_TOKEN, or log in", ""},
		{"", "kv get -ns=red shop/a", "`grove login -namespace=red` asks for a token", ""},
		{"wrong", "list shop/metadata", "The token in VAULT_TOKEN has ended", ""},
		{few, "login -no-store wrong", "This token has ended", "VAULT_TOKEN"},
		{lastUse, "policy list", "has spent the last use", "token why"},

		{apitest.RootID, "read shpo/data/a", "Did you mean shop/?", ""},
		{apitest.RootID, "kv put Shop/a b=c", "Did you mean shop/?", "secrets enable"},
		{apitest.RootID, "kv get secret/a", "It sees payroll/, shop/.\nIf the mount belongs to a team, name its namespace", ""},
		{apitest.RootID, "kv get secret/a", "If it exists nowhere, an administrator enables it", ""},
		{apitest.RootID, "read notes/data/a", "name its namespace in VAULT_NAMESPACE", ""},
		{few, "kv metadata delete shop2/a", "Did you mean shop/?\nIf the path is right, the token may lack the right", ""},
		{apitest.RootID, "list auth/userpas/users", "Did you mean auth/userpass/?", ""},
		{few, "kv get payrol/a", "It sees shop/.", "payroll"},
		{few, "read shop/data/b", "run: grove token why read shop/data/b", "no mount"},
		{few, "policy list", "run: grove token why list sys/policies/acl", "no mount"},
		{limited, "write shops/data/a b=c", "Did you mean shop/?", ""},
		{"", "login -no-store -method=userpass -path=usrpass username=a password=b", "Did you mean -path=userpass?", "no token"},
		{"", "login -no-store -method=ldap username=a password=b", "The server offers auth/userpass/. Check -method", ""},

		{team, "kv get -ns=rde shop/a", "The namespace in -namespace does not exist", ""},
		{team, "kv rollback -ns=rde -version=1 shop/a", "The namespace in -namespace does not exist", ""},
		{reader, "kv put red/notes/a b=c", "To find out why", "does not work in this namespace"},
		{team, "kv get shop/a", "name the team's namespace in VAULT_NAMESPACE", "no mount"},
		{"", "login -no-store -method=userpass username=a password=b", "name its namespace in VAULT_NAMESPACE", "no login method"},
	} {
		r := run(tc.token, tc.command)
		hasUnwanted := tc.unwanted != "" && strings.Contains(r.errOut, tc.unwanted)
		if r.code != 2 || r.out != "" || !strings.Contains(r.errOut, tc.want) || hasUnwanted {
			t.Errorf("%s: got %+v, want the code 2 and %q without %q", tc.command, r, tc.want, tc.unwanted)
		}
	}
	s.WantUses(limited, 2) // only the refused write has taken one
}

func TestConnectionErrorsNameTheirRemedy(t *testing.T) {
	t.Parallel()
	plain := newFakeServer(t, respondWith(200, `{}`))
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer secure.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	cmdtest.WriteFile(t, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw}))
	otherCA, _ := cmdtest.WriteCert(t, t.TempDir(), 1)

	for _, tc := range []struct{ address, flags, want string }{
		{strings.Replace(plain.URL, "http:", "https:", 1), "", "The server uses plain HTTP: set VAULT_ADDR=" + plain.URL},
		{plain.URL, "-address=" + strings.Replace(secure.URL, "https:", "http:", 1), "uses TLS: set -address=" + secure.URL},
		{secure.URL, "", "Set VAULT_CACERT or -ca-cert"},
		{secure.URL, "-ca-cert=" + otherCA, "No CA in -ca-cert has signed"},
		{secure.URL, "-ca-cert=" + ca + " -tls-server-name=grove", "The certificate is for example.com"},
		{"unix://" + filepath.Join(t.TempDir(), "none"), "", "No server has answered at the address in VAULT_ADDR"},
	} {
		r := runAt(t, tc.address, strings.Fields("token lookup "+tc.flags)...)
		if r.code != 2 || !strings.Contains(r.errOut, tc.want) {
			t.Errorf("%s %s: got %+v, want the code 2 and %q", tc.address, tc.flags, r, tc.want)
		}
	}
}

// The errors are injected, because the default address may belong to a real server.
func TestRemedyForAnUnsetAddress(t *testing.T) {
	t.Parallel()
	s := &session{
		ctx: t.Context(), env: cmdtest.Env(nil), client: client.New(client.DefaultAddress, ""), flags: &pflag.FlagSet{},
	}
	refusedBy := func(address string) error {
		return &url.Error{Op: "Get", URL: address + "/v1/a", Err: &net.OpError{Op: "dial", Err: errors.New("refused")}}
	}
	if got, want := s.connectionRemedy(refusedBy(client.DefaultAddress)), "VAULT_ADDR is not set"; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := s.connectionRemedy(refusedBy("https://standby.example.com")); got != "" {
		t.Errorf("got %q for another server, want no remedy", got)
	}
}

func TestHelpStartsWithAnExample(t *testing.T) {
	t.Parallel()
	start, _, _ := strings.Cut(runCLI(t.Context(), nil, "", "--help").out, "Usage:")
	for _, want := range []string{"grove server -dev", "export VAULT_ADDR=", "grove token create"} {
		if !strings.Contains(start, want) {
			t.Errorf("got %q, want %q", start, want)
		}
	}
}
