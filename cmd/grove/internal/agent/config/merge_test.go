package config

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// wantWarning checks that there is exactly one warning and that it has a text, or none if want is empty.
func wantWarning(t *testing.T, c *Config, want string) {
	t.Helper()
	if want == "" && len(c.Warnings) == 0 {
		return
	}
	if want == "" || len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], want) {
		t.Errorf("got the warnings %q, want %q", c.Warnings, want)
	}
}

func TestLaterVaultBlock(t *testing.T) {
	const (
		first   = `vault { address = "a", ca_cert = "ca" }`
		retries = `vault { retry { num_retries = 3 } }`
	)
	type variables = map[string]string
	for name, test := range map[string]struct {
		files   []string
		want    variables
		warning string
	}{
		"retries keep the connection": {[]string{first, retries}, variables{"ADDR": "a", "CACERT": "ca"}, ""},
		"through several files":       {[]string{first, `{"vault": {}}`, retries}, variables{"ADDR": "a", "CACERT": "ca"}, ""},
		"with the client's certificate": {
			[]string{`vault { ca_path = "p", client_cert = "c", client_key = "k", tls_server_name = "n", tls_skip_verify = false }`, retries},
			variables{"CAPATH": "p", "CLIENT_CERT": "c", "CLIENT_KEY": "k", "TLS_SERVER_NAME": "n"}, "",
		},
		"the server is verified": {
			[]string{`vault { address = "a", tls_skip_verify = true }`, retries}, variables{"ADDR": "a"}, "add tls_skip_verify = true to",
		},
		"an address replaces the CA":        {[]string{first, `vault { address = "b" }`}, variables{"ADDR": "b"}, `add ca_cert = "ca" to`},
		"a TLS option replaces the address": {[]string{first, `vault { ca_cert = "b" }`}, variables{"CACERT": "b"}, `add address = "a" to`},
		"the namespace is replaced":         {[]string{`vault { namespace = "red" }`, retries}, variables{}, `add namespace = "red" to`},
		"the retries are replaced":          {[]string{retries, `vault { address = "b" }`}, variables{"ADDR": "b"}, "vault.retry: ignored"},
	} {
		t.Run(name, func(t *testing.T) {
			c := loadFiles(t, AgentProgram, append(test.files, login)...)
			maps.DeleteFunc(c.Variables, func(_, value string) bool { return value == "" || value == "false" })
			if !maps.Equal(c.Variables, test.want) {
				t.Errorf("got %v, want %v", c.Variables, test.want)
			}
			wantWarning(t, c, test.warning)
		})
	}
}

func TestConnectionIsNotKeptForAnotherAddress(t *testing.T) {
	folder := cmdtest.WriteFiles(t, map[string]string{
		"1.hcl": login + `vault { address = "https://a", ca_cert = "ca" }`, "2.hcl": `vault { retry { num_retries = 3 } }`,
	})
	for address, want := range map[string]string{"https://a/": "ca", "https://b": ""} {
		c, err := Load(AgentProgram, []string{folder}, address)
		if err != nil {
			t.Fatal(err)
		}
		named := strings.Contains(strings.Join(c.Warnings, ""), "vault.ca_cert")
		if got := c.Variables["CACERT"]; got != want || !named {
			t.Errorf("%s: got the CA %q and the warnings %q, want %q", address, got, c.Warnings, want)
		}
	}
}

func TestDisplacedTokenOption(t *testing.T) {
	const (
		socket      = `listener "unix" { address = "a" }` + "\n"
		withSink    = socket + login
		withoutSink = socket + `auto_auth { method "cert" {} }`
		inCache     = "cache { use_auto_auth_token = true }\n"
		forced      = `api_proxy { use_auto_auth_token = "force" }`
		turnOn      = "api_proxy { use_auto_auth_token = true }"
		turnOff     = "api_proxy { use_auto_auth_token = false }"
	)
	off, on, force := tokenUse{}, tokenUse{adds: true}, tokenUse{adds: true, forces: true}
	for name, test := range map[string]struct {
		files   []string
		want    tokenUse
		warning string
	}{
		"a listener without the token gets none": {[]string{withSink, inCache + `api_proxy {}`}, off, turnOn},
		"nor after a later api_proxy":            {[]string{withSink, forced, `api_proxy {}`}, off, forced},
		"the only use of the token stays":        {[]string{withoutSink, inCache + `api_proxy {}`}, on, turnOn},
		"also after a later api_proxy":           {[]string{withoutSink, forced, `api_proxy {}`}, force, forced},
		"a later cache does not turn it off":     {[]string{withSink, inCache, `cache { use_auto_auth_token = false }`}, on, turnOff},
		"a later cache turns it on":              {[]string{withSink, turnOff, inCache}, on, turnOff},
		"cache alone":                            {[]string{withSink, inCache}, on, ""},
		"both agree":                             {[]string{withSink, inCache + turnOn}, on, ""},
		"api_proxy says no":                      {[]string{withSink, inCache + turnOff}, off, ""},
		"no listener":                            {[]string{login, inCache + `api_proxy {}`}, off, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := loadFiles(t, AgentProgram, test.files...)
			if got := (tokenUse{c.Proxy.AddsToken, c.Proxy.ForcesToken}); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
			wantWarning(t, c, test.warning)
		})
	}
}

func TestWarningsNameTheLineToWrite(t *testing.T) {
	template := func(options string) string { return `template { contents = "a", destination = "a", ` + options + ` }` }
	sink := func(options string) string { return `auto_auth { sink "file" { ` + options + ` } }` }
	for text, want := range map[string]string{
		template(`perms = 440`):                                     `perms = "0670"`,
		template(`perms = "0440"`):                                  "",
		template(`command = "a", command_timeout = "0s"`):           `command_timeout = "30s"`,
		template(`command_timeout = "0s"`):                          "",
		template(`exec { command = "a", timeout = 0 }`):             `write timeout = "30s"`,
		template(`exec { command = "a", kill_timeout = 0 }`):        `kill_timeout = "5s"`,
		template(`exec { command = "a", timeout = "9s" }`):          "",
		template(`exec { command = "a" }, exec { command = "b" }`):  "move the options",
		template(`exec { command = "a" }, exec { timeout = "9s" }`): "move the options",
		template(`exec { env { custom = "A=1", custom = "B=2" } }`): "write custom = [",
		template(`user = "1", uid = 2`):                             "remove user",
		template(`group = "1", gid = 2`):                            "remove group",
		template(`user = "1", uid = 1`):                             "",
		sink(`derive_key = true, config { path = "u" }`):            `dh_type = "curve25519"`,
		sink(`derive_key = false, config { path = "u" }`):           "",
		sink(`config { path = "u", mode = 0 }`):                     "remove the option",
		`listener "unix" { address = "a", socket_mode = "0" }`:      "remove the option",
		`listener "tcp" { tls_disable = true, stale_reads = true }`: "set it in the server's listener",
		`pid_file = ""`: "remove the option there",
		`log_file = ""`: "",
		`template_config { static_secret_render_interval = "1m" }`: "add exit_on_retry_failure = true to",
		`template_config { exit_on_retry_failure = false }`:        "",
	} {
		t.Run(text, func(t *testing.T) {
			first := login + `pid_file = "a", template_config { exit_on_retry_failure = true }`
			wantWarning(t, loadFiles(t, AgentProgram, first, text), want)
		})
	}
}

func TestRepeatedDenialsAddUp(t *testing.T) {
	got := loadTemplate(t, `function_denylist = "a", function_denylist = "b", exec { env { denylist = "a", denylist = "b" } }`)
	if want := []string{"a", "b"}; !slices.Equal(got.DeniedFunctions, want) || !slices.Equal(got.Command.Env.Denylist, want) {
		t.Errorf("got %q and %q, want %q twice", got.DeniedFunctions, got.Command.Env.Denylist, want)
	}
}
