package cli

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// keepingHelper records its calls, and keeps the token in a file beside itself.
const keepingHelper = `#!/bin/sh
echo "$1 $VAULT_ADDR $BAO_ADDR" >>"$0.calls"
case $1 in
get) [ ! -f "$0.token" ] || { cat "$0.token"; echo; } ;;
store) cat >"$0.token" ;;
esac
`

// homeWithHelper returns a home folder with the token file "old", and a script that its .vault names.
// Its callers are not parallel: a script cannot start while a child of another test has it open for writing.
func homeWithHelper(t *testing.T, script string) (home, helper string) {
	home = cmdtest.WriteFiles(t, map[string]string{".vault-token": "old", "my helper": script})
	helper = filepath.Join(home, "my helper")
	if err := os.Chmod(helper, 0o700); err != nil {
		t.Fatal(err)
	}
	cmdtest.WriteFile(t, filepath.Join(home, ".vault"), `token_helper = "`+helper+`"`)
	return home, helper
}

func TestTokenHelperRunsOnlyWhenATokenIsNeeded(t *testing.T) {
	f := newFakeServer(t, respondWith(200, `{"data":{"id":"x","policies":["root"],"ttl":0}}`))
	home, helper := homeWithHelper(t, keepingHelper)
	for _, step := range []struct{ args, variable, value, wantToken, wantCall string }{
		{args: "token lookup", wantToken: "old", wantCall: "get"},
		{args: "login new", wantToken: "new", wantCall: "store"},
		{args: "login -no-store once", wantToken: "once"},
		{args: "token lookup", wantToken: "new", wantCall: "get"},
		{args: "unwrap wrapping", wantToken: "new", wantCall: "get"},
		{args: "token report-leak key"},
		{args: "status", wantToken: "old"},
		{args: "operator unseal key", wantToken: "old"},
		{args: "token lookup", variable: "VAULT_TOKEN", value: "variable", wantToken: "variable"},
		{args: "token lookup", variable: "BAO_TOKEN_PATH", value: home + "/.vault-token", wantToken: "old"},
		{args: "login other", variable: "BAO_TOKEN_PATH", value: home + "/other", wantToken: "other"},
		{args: "token lookup", variable: "VAULT_CONFIG_PATH", value: os.DevNull, wantToken: "old"},
		{args: "token lookup", variable: "BAO_CONFIG_PATH", value: "~/.vault", wantToken: "new", wantCall: "get"},
		{args: "login newer", variable: "VAULT_TOKEN", value: "variable", wantToken: "newer", wantCall: "store"},
	} {
		cmdtest.WriteFile(t, helper+".calls", "")
		vars := map[string]string{"HOME": home, "VAULT_ADDR": "http://127.0.0.1:0", step.variable: step.value}
		r := runCLI(t.Context(), vars, "", append(strings.Fields(step.args), "-address="+f.URL)...)
		wantCalls := ""
		if step.wantCall != "" {
			wantCalls = step.wantCall + " " + f.URL + " " + f.URL + "\n"
		}
		got, _ := f.requests()
		if calls := cmdtest.ReadFile(t, helper+".calls"); r.code != 0 || got.token != step.wantToken || calls != wantCalls {
			t.Errorf("%+v: got token %q, calls %q and %+v", step, got.token, calls, r)
		}
	}
	stored, file := cmdtest.ReadFile(t, helper+".token"), cmdtest.ReadFile(t, home+"/.vault-token")
	if stored != "newer" || file != "old" {
		t.Errorf("the helper has %q and the file %q, want newer and old", stored, file)
	}
}

func TestTokenHelperConfiguration(t *testing.T) {
	for name, c := range map[string]struct {
		file, text string // HELPER stands for the path of the script
		foreign    bool
		want       string // the token in use
		problem    string // a warning of other commands, and an error of login
	}{
		"JSON":              {file: ".vault", text: `{"token_helper": "HELPER"}`, want: "kept"},
		"other keys":        {file: ".vault", text: "\ufeffa = 1\r\ntoken_helper = \"HELPER\"\r\n", want: "kept"},
		"old Mac line ends": {file: ".vault", text: "# mine\rtoken_helper = \"HELPER\"\r", want: "kept"},
		"OpenBao's file":    {file: ".bao", text: `token_helper = "HELPER"`, want: "kept"},
		"an empty file":     {file: ".vault", want: "old"},
		"a folder":          {file: ".vault/config", text: `token_helper = "HELPER"`, want: "old"},
		"a password":        {file: ".vault", text: "p@ss\"\xff", want: "old"},
		"a comment":         {file: ".vault", text: `# token_helper = "HELPER"`, want: "old"},
		"malformed":         {file: ".vault", text: `token_helper = HELPER`, want: "old", problem: "want token_helper ="},
		"a relative path":   {file: ".vault", text: `token_helper = "true"`, want: "old", problem: "not an absolute path"},
		"a missing helper":  {file: ".vault", text: `token_helper = "HELPER.gone"`, want: "old", problem: "no such file"},
		"another owner":     {file: ".vault", text: `token_helper = "HELPER"`, foreign: true, want: "old", problem: "belongs to"},
	} {
		home, helper := homeWithHelper(t, keepingHelper)
		file := filepath.Join(home, c.file)
		os.Remove(home + "/.vault")
		os.MkdirAll(filepath.Dir(file), 0o700)
		cmdtest.WriteFile(t, file, strings.ReplaceAll(c.text, "HELPER", helper))
		cmdtest.WriteFile(t, helper+".token", "kept")
		if c.foreign && os.Chown(file, os.Geteuid()+1, -1) != nil {
			continue // only root can give a file away
		}
		vars := map[string]string{"HOME": home}
		r := runCLI(t.Context(), vars, "", "print", "token")
		if r.out != c.want+"\n" || !strings.Contains(r.errOut, c.problem) || (r.errOut == "") != (c.problem == "") {
			t.Errorf("%s: got %+v, want %q and the warning %q", name, r, c.want, c.problem)
		}
		r = runCLI(t.Context(), vars, "", "login", "token=new", "lookup=false")
		inClear := cmdtest.ReadFile(t, home+"/.vault-token") == "new"
		if (r.code == 0) != (c.problem == "") || inClear != (c.want == "old" && c.problem == "") {
			t.Errorf("%s: login got %+v, and stored in clear: %t", name, r, inClear)
		}
	}
}

func TestUnusualTokenHelpers(t *testing.T) {
	const login, failing = "login token=s3cret lookup=false", "#!/bin/sh\necho locked >&2; cat; exit 3"
	for name, c := range map[string]struct {
		script, args string
		vars         map[string]string
		code         int
		want         string
	}{
		"no interpreter line":    {script: "echo kept", args: "print token", want: "kept"},
		"a failed get":           {script: failing, args: "print token", want: "old\nWarning: the token helper failed"},
		"a store with a message": {script: "#!/bin/sh\ncat >&2", args: login + " -no-print", want: "helper says: [token]"},
		"a lost interpreter":     {script: "#!/nonexistent/python", args: "print token", want: "old\nWarning"},
		"a failed store":         {script: failing, args: login, code: 1, want: "locked\n[token]"},
		"several lines":          {script: "#!/bin/sh\necho hello; echo s3cret", args: "print token", code: 1, want: "more than a token"},
		"no answer": {
			script: "#!/bin/sh\nexec sleep 600", args: "print token", vars: map[string]string{"VAULT_CLIENT_TIMEOUT": "10ms"},
			code: 1, want: "no answer within 10ms",
		},
	} {
		home, _ := homeWithHelper(t, c.script)
		vars := map[string]string{"HOME": home}
		maps.Copy(vars, c.vars)
		r := runCLI(t.Context(), vars, "", strings.Fields(c.args)...)
		if all := r.out + r.errOut; r.code != c.code || !strings.Contains(all, c.want) || strings.Contains(all, "s3cret") {
			t.Errorf("%s: got %+v, want code %d and %q", name, r, c.code, c.want)
		}
		if got := cmdtest.ReadFile(t, home+"/.vault-token"); got != "old" {
			t.Errorf("%s: the token file has %q, want old", name, got)
		}
	}
}

func TestCommandsThatCopyTheTokenAskTheHelper(t *testing.T) {
	f := newFakeServer(t, respondWith(403, `{"errors":["permission denied"]}`))
	home, helper := homeWithHelper(t, keepingHelper)
	cmdtest.WriteFile(t, helper+".token", "kept")
	for args, want := range map[string]string{
		"run -- true": "kept", "run -login=jwt -login-role=r -login-env=JWT -- true": "",
		"token rotate kept": "kept", "top": "kept", "login -method=userpass username=u password=p": "",
	} {
		cmdtest.WriteFile(t, helper+".calls", "")
		_, before := f.requests()
		r := runCLI(t.Context(), map[string]string{"HOME": home, "VAULT_ADDR": f.URL, "JWT": "a.b.c"}, "", strings.Fields(args)...)
		got, after := f.requests()
		if calls := cmdtest.ReadFile(t, helper+".calls"); after == before || got.token != want || (calls == "") != (want == "") {
			t.Errorf("%s: got token %q, calls %q and %+v, want token %q", args, got.token, calls, r, want)
		}
	}
}
