package config

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

const login = `auto_auth {
  method "kubernetes" { config = { role = "r" } }
  sink "file" { config = { path = "t", mode = 0600 } }
}
`

var spellings = []string{
	`auto_auth { method { type = "kubernetes", config { role = "r" } }, sink { type = "file", config { path = "t", mode = "600" } } }`,
	`auto_auth = { method = [{ type = "kubernetes", config = { role = "r" } }]
	  sinks = [{ sink = { type = "file", config = { path = "t", mode = 600 } } }] }`,
	`auto_auth { method "x" { type = "kubernetes", mount_path = "/auth/kubernetes/", config { role = "r" } }
	  sinks { sink "file" { config { path = "t", mode = 0600 } } } }`,
	`{"auto_auth": {"method": {"type": "kubernetes", "config": {"role": "r"}},
	  "sink": [{"type": "file", "wrap_ttl": null, "config": {"path": "t", "mode": 384}},]}}`,
	`{"auto_auth": [{"method": [{"kubernetes": [{"config": [{"role": "r"}]}]}],
	  "sink": {"file": {"config": {"path": "t", "mode": "0600"}}}}]}`,
}

func load(t *testing.T, text string) (*Config, error) {
	return Load(AgentProgram, []string{filepath.Join(cmdtest.WriteFiles(t, map[string]string{"agent": text}), "agent")}, "")
}

func TestSpellingsMeanTheSame(t *testing.T) {
	want, err := load(t, login)
	if err != nil || want.Method.Role != "r" || want.Sinks[0].Mode != 0o600 || len(want.Warnings) > 0 {
		t.Fatalf("got %+v, %v", want, err)
	}
	for _, spelling := range spellings {
		for encoding, text := range cmdtest.Encodings(t, spelling) {
			if got, err := load(t, text); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s of %s: got %+v, %v, want %+v", encoding, spelling, got, err, want)
			}
		}
	}
}

func TestFilesOfAFolderAddUp(t *testing.T) {
	c, err := Load(AgentProgram, []string{cmdtest.WriteFiles(t, map[string]string{
		"a.hcl":  login + `pid_file = "a", template { contents = "a", destination = "a" }`,
		"b.json": `{"pid_file": "b", "template": {"contents": "b", "destination": "b"}}`, "c.ctmpl": "{{",
	})}, "")
	if err != nil || c.PIDFile != "b" || len(c.Rendering.Templates) != 2 {
		t.Errorf("got %+v, %v, want the last pid_file and two templates", c, err)
	}
}

func TestHarmlessOptionsAreNamedInWarnings(t *testing.T) {
	for text, want := range map[string]string{
		`template { contents = "a", destination = "a", wait = "soon" }`:                "the default applies",
		`listener "unix" { address = "a", max_request_size = 1 }`:                      "no effect in Vault's agent",
		`telemetry { statsd_address = "x" }`:                                           "telemetry: ignored",
		`cache { persist "other" { path = "x" } }`:                                     "cache.persist: ignored",
		`cache { persist "kubernetes" { path = "x", keep_after_import = "yes" } }`:     "the default applies",
		`cache { persist "kubernetes" { path = "x", exit_on_err = "yes" } }`:           "the default applies",
		`cache { persist "kubernetes" { path = "x", service_account_token_file {} } }`: "the default applies",
		`cache { persist = true }`:                                                     "the default applies",
		`vault { tls_disable = true }`:                                                 "vault.tls_disable: the agent has no such option",
		`sink "file" { config = { path = "misplaced" } }`:                              "belongs in the block auto_auth",
	} {
		if c, err := load(t, login+text); err != nil || len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], want) {
			t.Errorf("%s: got %+v, %v, want the warning %q", text, c, err, want)
		}
	}
}

func TestUnsafeAndWrongOptionsAreErrors(t *testing.T) {
	for _, c := range [][2]string{
		{``, "neither auto_auth nor a listener"},
		{`auto_auth { method "gcp" {} }`, `got "gcp", want approle`},
		{`auto_auth { method "aws" { config { type = "ec2" } } }`, `the agent has only iam`},
		{`auto_auth { method "aws" { config { type = "iam", access_key = "a" } } }`, `needed together`},
		{`auto_auth { method "approle" {} }`, "config.role_id_file_path: this option is required"},
		{`auto_auth { method "cert" { wrap_ttl = 60 } }, cache { use_auto_auth_token = true }`, "hides the token"},
		{login + `auto_auth { sink "file" { dh_type = "curve25519" } }`, "dh_path: dh_type needs"},
		{login + `auto_auth { sink "file" { derive_key = true, dh_path = "a" } }`, "needs curve25519"},
		{login + `exec { command = ["a"] }, exec { command = ["b"] }`, "got 2 blocks with a command"},
		{login + `listener "tcp" { tls_cipher_suites = "ROT13" }`, "not a known cipher suite"},
		{login + `listener "tcp" { tls_disable = true, address = "{{ print }}:8100" }`, "a template that gives one"},
		{login + `template { contents = "a", destination = "a", perm = "0600" }`, "template.perm: "},
		{login + `template { contents = "a", destination = "a", perms = "rw" }`, "want permissions"},
		{login + `env_template "A" { contents = "a" }`, "needs the block exec"},
		{login + `listener "tcp" {}`, "or tls_disable = true"},
		{login + `api_proxy { use_auto_auth_token = "always" }`, `true, false or "force"`},
	} {
		if _, err := load(t, c[0]); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: got %v, want %q", c[0], err, c[1])
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, text := range spellings {
		f.Add(text)
	}
	f.Add(login + `template { contents = "a", destination = "a", exec { command = ["a"] } }, listener "unix" { address = "a" }`)
	f.Add(login + `template { contents = "a", destination = "a", wait = "1s:2s", perms = 400 }, cache { use_auto_auth_token = "force" }`)
	f.Add(`{"listener": {"tcp": {"tls_cipher_suites": "a,b"}}, "listener": [{"type": "unix"}], "vault": null}`)
	f.Add("# a\rauto_auth { sink \"file\" { dh_type = \"curve25519\", dh_path = \"a\" } }\r")
	f.Fuzz(func(t *testing.T, text string) {
		for _, program := range []Program{AgentProgram, ProxyProgram} {
			items, err := parse(text)
			if err != nil {
				return
			}
			c, err := decode(program, []file{{"a", items}, {"b", items}}, "")
			if err == nil && c.Method == nil && len(c.Proxy.Listeners) == 0 {
				t.Error("accepted a configuration without any work")
			}
		}
	})
}
