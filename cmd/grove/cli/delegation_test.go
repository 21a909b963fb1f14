package cli

import (
	"strings"
	"testing"
)

func TestDelegationOutput(t *testing.T) {
	t.Parallel()
	const (
		rule    = `{"policy":"no-payroll","line":1,"pattern":"app/payroll/*","capabilities":["deny"],"conditional":false,"decides":true}`
		refusal = `{"data":{"allowed":false,"reason":"ancestor","path":"app/payroll/1","rules":[` + rule + `],
			"refused_by":{"kind":"ancestor","message":"an ancestor may not make this request","rules":[` + rule + `]}}}`
		lookup = `{"data":{"creation_ttl":0,"limits":{"max_depth":0,"rules":[{"allow":["read:a"]},{"deny":["b"]}],"ancestors":[{"policies":["p","q"]}]}}}`
	)
	for _, tc := range []struct {
		command, response string
		code              int
		want              []string
	}{
		{"policy test read app/payroll/1", refusal, exitDenied, []string{
			"Denied: read on app/payroll/1 An ancestor may not make this request.", "no-payroll 1 app/payroll/* deny decides",
		}},
		{"policy test -policy=root read a", `{"data":{"allowed":true,"reason":"root","path":"a"}}`, 0, []string{"Allowed: read on a The root policy"}},
		{"write sys/grove/explain path=a", refusal, 0, []string{"rule capabilities=[deny] conditional=false", "refused_by an ancestor may not"}},
		{"token lookup", lookup, 0, []string{`limit_1_allow read:a limit_2_deny b limit_ancestor policies="[p q]" limit_max_depth 0`}},
		{"operator delegation affected", `{"data":{"count":2,"tokens":[{"accessor":"a1","path":"app/*","capabilities":["read"]}]}}`, 0, []string{
			"a1 n/a read:app/*", "Affected tokens: 2, shown: 1",
		}},
		{"token create -allow=read:a", `{"auth":{"client_token":"map["},"warnings":["Endpoint ignored these unrecognized parameters: [allow]"]}`, 1, []string{
			"does not support narrowing",
		}},
	} {
		f := newFakeServer(t, respondWith(200, tc.response))
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}, "", strings.Fields(tc.command)...)
		got := strings.Join(strings.Fields(r.out+r.errOut), " ")
		for _, want := range tc.want {
			if r.code != tc.code || !strings.Contains(got, want) || strings.Contains(got, "map[") {
				t.Errorf("%s: got the code %d and %q, want %d and %q", tc.command, r.code, got, tc.code, want)
			}
		}
	}
}
