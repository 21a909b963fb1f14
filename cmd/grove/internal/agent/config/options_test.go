package config

import (
	"fmt"
	"io/fs"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

func loadFiles(t *testing.T, program Program, texts ...string) *Config {
	t.Helper()
	files := map[string]string{}
	for i, text := range texts {
		files[fmt.Sprint(i, ".hcl")] = text
	}
	c, err := Load(program, []string{cmdtest.WriteFiles(t, files)}, "")
	if err != nil {
		t.Fatalf("%q: %v", texts, err)
	}
	return c
}

const listener = `listener "tcp" { tls_disable = true, proxy_api { enable_quit = true } }`

func TestRepetitionsMeanWhatTheyMeanInVault(t *testing.T) {
	address := func(c *Config) any { return c.Variables["ADDR"] + c.Variables["CACERT"] }
	addsToken := func(c *Config) any { return c.Proxy.AddsToken }
	for name, test := range map[string]struct {
		files []string
		get   func(*Config) any
		want  any
	}{
		"a later exec replaces the command": {
			[]string{`exec { command = ["a", "1"] }`, `exec { command = ["b"] }`},
			func(c *Config) any { return c.Exec.Args }, []string{"b"},
		},
		"a later auto_auth replaces method and sinks": {
			[]string{`auto_auth { method "cert" {}, sink "file" { config { path = "u" } } }`},
			func(c *Config) any { return []any{c.Method.Type, len(c.Sinks)} }, []any{Cert, 1},
		},
		"an auto_auth without a method adds its sinks": {
			[]string{`auto_auth { sink "file" { config { path = "u" } } }`}, func(c *Config) any { return len(c.Sinks) }, 2,
		},
		"a later vault replaces all options": {[]string{`vault { ca_cert = "a" }`, `vault { address = "b" }`}, address, "b"},
		"two vaults in a file are joined":    {[]string{`vault { ca_cert = "a" }, vault { address = "b" }`}, address, "ba"},
		"exit_after_auth stays on": {
			[]string{`exit_after_auth = true`, `exit_after_auth = false`}, func(c *Config) any { return c.ExitAfterAuth }, true,
		},
		"an empty text replaces nothing": {
			[]string{`pid_file = "a"`, `pid_file = ""`}, func(c *Config) any { return c.PIDFile }, "a",
		},
		"a later api_proxy withdraws the token": {[]string{`cache { use_auto_auth_token = true }`, `api_proxy {}`}, addsToken, false},
		"api_proxy decides beside cache":        {[]string{`cache { use_auto_auth_token = true }, api_proxy {}`}, addsToken, false},
		"a later cache leaves the token":        {[]string{`cache { use_auto_auth_token = 1 }`, `cache {}`}, addsToken, true},
		"a repeated JSON key adds a template": {
			[]string{`{"template": {"contents": "a", "destination": "a"}, "template": {"contents": "b", "destination": "b"}}`},
			func(c *Config) any { return len(c.Rendering.Templates) }, 2,
		},
		"a comment ends at a CR": {[]string{"# a comment\rvault { address = \"b\" }\r"}, address, "b"},
		"a CR stays in quotes":   {[]string{"# a comment\nvault { address = \"a\rb\" }\n"}, address, "a\rb"},
	} {
		if got := test.get(loadFiles(t, AgentProgram, append([]string{login}, test.files...)...)); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func loadTemplate(t *testing.T, options string) Template {
	t.Helper()
	return loadFiles(t, AgentProgram, login+`template { contents = "a", destination = "a", `+options+` }`).Rendering.Templates[0]
}

func TestPermissions(t *testing.T) {
	for text, want := range map[string]fs.FileMode{
		`400`: 0o400, `440`: 0o440, `600`: 0o600, `0620`: 0o620, `416`: 0o640, `420`: 0o644, `504`: 0o770,
		`"400"`: 0o400, `"2640"`: 0o640, `0`: 0, `""`: 0,
	} {
		if got := loadTemplate(t, "perms = "+text).Destination.Mode; got != want {
			t.Errorf("perms = %s: got %o, want %o", text, got, want)
		}
	}
}

func TestOptionsOfATemplate(t *testing.T) {
	args := func(t Template) any { return t.Command.Args }
	timeout := func(t Template) any { return t.Command.Timeout }
	wait := func(t Template) any { return t.Wait }
	for _, test := range []struct {
		options string
		get     func(Template) any
		want    any
	}{
		{`command = "a", command = "b"`, args, []string{"b"}},
		{`exec { command = ["a"] }, exec { command = ["b"] }`, args, []string{"b"}},
		{`command_timeout = "0s"`, timeout, time.Duration(0)},
		{`command_timeout = "5s", exec { timeout = "0s" }`, timeout, time.Duration(0)},
		{`exec { command = "a" }`, timeout, 30 * time.Second},
		{`wait = "2s"`, wait, Wait{2 * time.Second, 8 * time.Second}},
		{`wait = "2s:3s"`, wait, Wait{2 * time.Second, 3 * time.Second}},
		{`wait { min = "1s", max = "9s" }, wait { min = "2s" }`, wait, Wait{2 * time.Second, 8 * time.Second}},
		{`user = "a", uid = 1`, func(t Template) any { return t.Destination.User }, "a"},
		{`function_denylist = "a,b", function_blacklist = "c"`, func(t Template) any { return t.DeniedFunctions }, []string{"a", "b", "c"}},
	} {
		if got := test.get(loadTemplate(t, test.options)); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.options, got, test.want)
		}
	}
}

func TestProxyReadsOnlyItsOwnOptions(t *testing.T) {
	c := loadFiles(t, ProxyProgram, login+listener+`
		cache { use_auto_auth_token = true, disable_caching_dynamic_secrets = true }
		template { contents = "a", destination = "a" }`)
	if p := c.Proxy; p.AddsToken || p.Caches || !p.Listeners[0].AllowsQuit || len(c.Rendering.Templates) > 0 {
		t.Errorf("got %+v, want a listener that can quit, and no token, cache or template", c)
	}
	if got := strings.Join(c.Warnings, "\n"); !strings.Contains(got, "template: ") || !strings.Contains(got, "use_auto_auth_token: ") {
		t.Errorf("got %q, want warnings of the template and the token", got)
	}
	if loadFiles(t, AgentProgram, listener).Proxy.Listeners[0].AllowsQuit {
		t.Error("proxy_api lets an agent quit")
	}
}
