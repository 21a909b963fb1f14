package cli

import (
	"bytes"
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
	ca := post("pki/root/sign-intermediate", apitest.Obj{"csr": csr, "common_name": "Services"}).Text("data.serial_number")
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
		{"grove delete pki/issuer/default", "n"},
		{"grove delete pki/root", "n"},
		{"grove secrets disable pki", "n"},
		{"grove delete kv/root", ""},
		{"grove certificate revoke pki " + leaf, ""},
		{"grove certificate revoke -yes pki " + ca, ""},
		{"grove write ssh/config/ca key_type=ed25519", ""},
		{"grove write ssh/config/ca key_type=ed25519", "y"},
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
