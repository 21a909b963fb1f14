package cli

import (
	"bytes"
	"encoding/base64"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestChangeOfAnAuthorityAsksOnATerminal(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	post := func(path string, body apitest.Obj) *apitest.Response { return s.Post(apitest.RootID, path, body) }
	for _, kind := range []string{"pki", "ssh", "kv"} {
		post("sys/mounts/"+kind, apitest.Obj{"type": kind}).Want(204)
	}
	post("pki/root/generate/internal", apitest.Obj{"common_name": "Root", "key_type": "ec"}).Want(200)
	csr := post("pki/intermediate/generate/internal", apitest.Obj{"common_name": "Services", "key_type": "ec"}).Text("data.csr")
	signed := post("pki/root/sign-intermediate", apitest.Obj{"csr": csr, "common_name": "Services"})
	ca := signed.Text("data.serial_number")
	bundle := base64.StdEncoding.EncodeToString([]byte(csr + "\n  " + signed.Text("data.certificate")))
	leaf := post("pki/sign-verbatim", apitest.Obj{"csr": csr}).Text("data.serial_number")
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": apitest.RootID}
	if r := runCLI(t.Context(), vars, "", "certificate", "list"); strings.Count(r.out, " CA ") != 1 {
		t.Errorf("got %+v, want one row with the status CA", r)
	}
	for _, tc := range []struct{ command, answer string }{ // no answer means no question
		{"grove certificate revoke pki/ " + ca, "n"},
		{"grove write pki/revoke serial_number=" + ca, "n"},
		{"grove write -f pki/issuer/default/revoke", "n"},
		{"grove write -f pki/root/replace", "n"},
		{"grove write pki/revoke certificate=" + bundle, "n"},
		{"grove write pki/root/rotate/internal common_name=Second key_type=ec", ""},
		{"grove write pki/config/issuers default_follows_latest_issuer=true", ""},
		{"grove write pki/root/rotate/internal common_name=Third key_type=ec", "n"},
		{"grove write pki/issuers/generate/root/internal common_name=Third key_type=ec", "n"},
		{"grove delete pki/issuer/default", "n"},
		{"grove delete pki/root", "n"},
		{"grove secrets disable pki", "n"},
		{"grove delete kv/root", ""},
		{"grove certificate revoke pki " + leaf, ""},
		{"grove certificate revoke -yes pki " + ca, ""},
		{"grove write ssh/config/ca key_type=ed25519", ""},
		{"grove write ssh/config/issuers disable_replacement=false", ""},
		{"grove write ssh/config/ca key_type=ed25519", "y"},
		{"grove write ssh/issuers/import key_type=ed25519 set_default=1", "n"},
		{"vault write ssh/config/ca key_type=ed25519", ""},
		{"grove delete -non-interactive pki/root", ""},
	} {
		keyboard, program := newTerminal(t)
		if _, err := keyboard.WriteString(tc.answer + "\n"); err != nil {
			t.Fatal(err)
		}
		var shown bytes.Buffer
		env, args, before := cmdtest.Env(vars), strings.Fields(tc.command), len(s.Store.Log)
		env.Program, env.Stdin, env.Stderr = args[0], program, &shown
		code := Run(t.Context(), args[1:], env)
		asked := strings.Contains(shown.String(), "[y/N]") && !strings.Contains(shown.String(), uncountedDependents)
		if stopped := code != 0 && len(s.Store.Log) == before; asked != (tc.answer != "") || stopped != (tc.answer == "n") {
			t.Errorf("%s: got exit code %d and %q, want it to follow the answer %q", tc.command, code, &shown, tc.answer)
		}
	}
}

func TestRevocationWithoutEffectFails(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	var serial string
	for _, mount := range []string{"pki/", "other/"} {
		s.Post(apitest.RootID, "sys/mounts/"+trimPath(mount), apitest.Obj{"type": "pki"}).Want(204)
		root := apitest.Obj{"common_name": "Root", "key_type": "ec"}
		serial = s.Post(apitest.RootID, mount+"root/generate/internal", root).Text("data.serial_number")
	}
	server := httptest.NewServer(s.Handler)
	defer server.Close()
	vars := map[string]string{"VAULT_ADDR": server.URL, "VAULT_TOKEN": apitest.RootID}
	forgotten := serial[:len("41:a3:00:00:00:00")] + strings.Repeat(":12", 14) // has the time of the root
	for serial, status := range map[string]int{serial: 400, strings.Repeat("12", 20): 400, forgotten: 200} {
		s.Post(apitest.RootID, "pki/revoke", apitest.Obj{"serial_number": serial}).Want(status)
		for _, format := range []string{"-format=table", "-format=json"} {
			if r := runCLI(t.Context(), vars, "", "write", format, "pki/revoke", "serial_number="+serial); r.code != 2 || r.out != "" {
				t.Errorf("got %+v, want exit code 2 and no output", r)
			}
		}
	}
}
