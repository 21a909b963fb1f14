package cli

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/client"
	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// recordedRequest is a request as a fake server saw it.
type recordedRequest struct{ method, uri, token, body string }

// fakeServer sends prepared responses and records the last request.
type fakeServer struct {
	*httptest.Server
	mu   sync.Mutex
	last recordedRequest
	seen int
}

func newFakeServer(t *testing.T, answer func(n int, w http.ResponseWriter)) *fakeServer {
	f := &fakeServer{}
	f.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b, err := io.ReadAll(r.Body)
		if err != nil {
			t.Errorf("reading the request: %v", err)
		}
		f.mu.Lock()
		f.seen++
		n := f.seen
		f.last = recordedRequest{r.Method, r.RequestURI, r.Header.Get("X-Vault-Token"), string(b)}
		f.mu.Unlock()
		answer(n, w)
	}))
	t.Cleanup(f.Close)
	return f
}

func (f *fakeServer) requests() (recordedRequest, int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last, f.seen
}

func respondWith(status int, body string) func(int, http.ResponseWriter) {
	return func(_ int, w http.ResponseWriter) {
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// result is the exit code and output of a command.
type result struct {
	code        int
	out, errOut string
}

// runCLI runs the program with variables and standard input.
func runCLI(ctx context.Context, vars map[string]string, stdin string, args ...string) result {
	var out, errOut bytes.Buffer
	env := &process.Env{Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &errOut, Getenv: func(k string) string { return vars[k] }}
	code := Run(ctx, args, env)
	return result{code, out.String(), errOut.String()}
}

// runAt runs a client command against addr with the token "t".
func runAt(t *testing.T, addr string, args ...string) result {
	return runCLI(t.Context(), map[string]string{"VAULT_ADDR": addr, "VAULT_TOKEN": "t"}, "", args...)
}

func TestRequests(t *testing.T) {
	t.Parallel()
	dir := cmdtest.WriteFiles(t, map[string]string{"p.hcl": `path "a" {}`, "f": "text", "o.json": `{"n": 10000000000000001, "s": "x"}`})
	file := func(name string) string { return filepath.Join(dir, name) }
	for _, c := range []struct {
		args, stdin string
		want        recordedRequest
	}{
		{"token create", "", recordedRequest{"POST", "/v1/auth/token/create", "t", `{}`}},
		{"token create -id=i -ttl=1h -period 2h -explicit-max-ttl=3h -policy=a -policy=b -orphan -display-name=d -metadata=k=v=w -use-limit=3 -renewable=false -no-default-policy -type=service", "",
			recordedRequest{"POST", "/v1/auth/token/create", "t", `{"display_name":"d","explicit_max_ttl":"3h","id":"i","meta":{"k":"v=w"},"no_default_policy":true,"no_parent":true,"num_uses":3,"period":"2h","policies":["a","b"],"renewable":false,"ttl":"1h","type":"service"}`}},
		{"token create -role=r", "", recordedRequest{"POST", "/v1/auth/token/create/r", "t", `{}`}},
		{"unwrap", "", recordedRequest{"PUT", "/v1/sys/wrapping/unwrap", "t", ""}},
		{"unwrap w", "", recordedRequest{"PUT", "/v1/sys/wrapping/unwrap", "t", `{"token":"w"}`}},
		{"unwrap t", "", recordedRequest{"PUT", "/v1/sys/wrapping/unwrap", "t", ""}},
		{"unwrap -", "w\n", recordedRequest{"PUT", "/v1/sys/wrapping/unwrap", "t", `{"token":"w"}`}},
		{"token lookup", "", recordedRequest{"GET", "/v1/auth/token/lookup-self", "t", ""}},
		{"token tree", "", recordedRequest{"GET", "/v1/sys/grove/forest?limit=50", "t", ""}},
		{"token tree -limit=3 -path=auth/ci", "", recordedRequest{"GET", "/v1/sys/grove/forest?limit=3&path=auth%2Fci", "t", ""}},
		{"token tree hvs456789012345678901234", "", recordedRequest{"GET", "/v1/sys/grove/forest?accessor=hvs456789012345678901234&limit=50", "t", ""}},
		{"operator join-token -ttl=1m", "", recordedRequest{"POST", "/v1/sys/grove/join-token", "t", `{"ttl":"1m"}`}},
		{"token lookup x", "", recordedRequest{"POST", "/v1/auth/token/lookup", "t", `{"token":"x"}`}},
		{"token lookup -accessor x", "", recordedRequest{"POST", "/v1/auth/token/lookup-accessor", "t", `{"accessor":"x"}`}},
		{"token renew", "", recordedRequest{"PUT", "/v1/auth/token/renew-self", "t", `{}`}},
		{"token renew -increment=1h x", "", recordedRequest{"PUT", "/v1/auth/token/renew", "t", `{"increment":"1h","token":"x"}`}},
		{"token renew -accessor x", "", recordedRequest{"PUT", "/v1/auth/token/renew-accessor", "t", `{"accessor":"x"}`}},
		{"token revoke x", "", recordedRequest{"PUT", "/v1/auth/token/revoke", "t", `{"token":"x"}`}},
		{"token revoke -self", "", recordedRequest{"PUT", "/v1/auth/token/revoke-self", "t", ""}},
		{"token revoke -accessor x", "", recordedRequest{"PUT", "/v1/auth/token/revoke-accessor", "t", `{"accessor":"x"}`}},
		{"token revoke -mode=orphan x", "", recordedRequest{"PUT", "/v1/auth/token/revoke-orphan", "t", `{"token":"x"}`}},
		{"token revoke -mode=path a/b", "", recordedRequest{"PUT", "/v1/sys/leases/revoke-prefix/a/b", "t", ""}},
		{"token capabilities p", "", recordedRequest{"POST", "/v1/sys/capabilities-self", "t", `{"path":"p"}`}},
		{"token capabilities x p", "", recordedRequest{"POST", "/v1/sys/capabilities", "t", `{"path":"p","token":"x"}`}},
		{"token capabilities -accessor x p", "", recordedRequest{"POST", "/v1/sys/capabilities-accessor", "t", `{"accessor":"x","path":"p"}`}},
		{"policy list", "", recordedRequest{"GET", "/v1/sys/policies/acl?list=true", "t", ""}},
		{"policy read Name", "", recordedRequest{"GET", "/v1/sys/policies/acl/name", "t", ""}},
		{"policy write N " + file("p.hcl"), "", recordedRequest{"PUT", "/v1/sys/policies/acl/n", "t", `{"policy":"path \"a\" {}"}`}},
		{"policy write n -", "x", recordedRequest{"PUT", "/v1/sys/policies/acl/n", "t", `{"policy":"x"}`}},
		{"policy delete n", "", recordedRequest{"DELETE", "/v1/sys/policies/acl/n", "t", ""}},
		{"lease lookup l", "", recordedRequest{"PUT", "/v1/sys/leases/lookup", "t", `{"lease_id":"l"}`}},
		{"lease renew -increment=5 l", "", recordedRequest{"PUT", "/v1/sys/leases/renew", "t", `{"increment":"5","lease_id":"l"}`}},
		{"lease revoke l", "", recordedRequest{"PUT", "/v1/sys/leases/revoke", "t", `{"lease_id":"l","sync":false}`}},
		{"lease revoke -prefix -sync p/q", "", recordedRequest{"PUT", "/v1/sys/leases/revoke-prefix/p/q", "t", `{"sync":true}`}},
		{"lease revoke -prefix -force p", "", recordedRequest{"PUT", "/v1/sys/leases/revoke-force/p", "t", `{}`}},
		{"operator init -key-shares=5", "", recordedRequest{"PUT", "/v1/sys/init", "t", `{"secret_shares":5,"secret_threshold":3}`}},
		{"operator members", "", recordedRequest{"GET", "/v1/sys/ha-status", "t", ""}},
		{"operator step-down", "", recordedRequest{"PUT", "/v1/sys/step-down", "t", ""}},
		{"operator raft list-peers", "", recordedRequest{"GET", "/v1/sys/storage/raft/configuration", "t", ""}},
		{"operator raft join -leader-ca-cert=@" + file("f") + " http://x", "", recordedRequest{"POST", "/v1/sys/storage/raft/join", "t", `{"leader_api_addr":"http://x","leader_ca_cert":"text"}`}},
		{"operator raft promote n", "", recordedRequest{"PUT", "/v1/sys/storage/raft/promote", "t", `{"server_id":"n"}`}},
		{"operator raft demote n", "", recordedRequest{"PUT", "/v1/sys/storage/raft/demote", "t", `{"server_id":"n"}`}},
		{"operator raft remove-peer n", "", recordedRequest{"POST", "/v1/sys/storage/raft/remove-peer", "t", `{"server_id":"n"}`}},
		{"read /a b=c", "", recordedRequest{"GET", "/v1/a?b=c", "t", ""}},
		{"list a/", "", recordedRequest{"GET", "/v1/a?list=true", "t", ""}},
		{"delete a%b", "", recordedRequest{"DELETE", "/v1/a%25b", "t", ""}},
		{"write -force a", "", recordedRequest{"PUT", "/v1/a", "t", `{}`}},
		{"write a k=v k=w l=@" + file("f") + ` m=\@x n=-`, "in", recordedRequest{"PUT", "/v1/a", "t", `{"k":["v","w"],"l":"text","m":"@x","n":"in"}`}},
		{"write a @" + file("o.json") + " s=y", "", recordedRequest{"PUT", "/v1/a", "t", `{"n":10000000000000001,"s":["x","y"]}`}},
	} {
		t.Run(c.args, func(t *testing.T) {
			t.Parallel()
			f := newFakeServer(t, respondWith(200, `{}`))
			vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}
			r := runCLI(t.Context(), vars, c.stdin, strings.Fields(c.args)...)
			if r.code != 0 {
				t.Fatalf("exit code %d: %s", r.code, r.errOut)
			}
			if got, n := f.requests(); got != c.want || n != 1 {
				t.Errorf("%d requests, the last %+v\nwant one, %+v", n, got, c.want)
			}
		})
	}
}

// TestLooseArguments checks that paths and tokens are trimmed and empty arguments are ignored.
func TestLooseArguments(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args []string
		want recordedRequest
	}{
		{[]string{"read", " /a//b/ ", ""}, recordedRequest{"GET", "/v1/a/b", "t", ""}},
		{[]string{"list", "a//b//", ""}, recordedRequest{"GET", "/v1/a/b?list=true", "t", ""}},
		{[]string{"write", "a//b/", "k=v", ""}, recordedRequest{"PUT", "/v1/a/b", "t", `{"k":"v"}`}},
		{[]string{"delete", "//a/ "}, recordedRequest{"DELETE", "/v1/a", "t", ""}},
		{[]string{"auth", "disable", " ci/ "}, recordedRequest{"DELETE", "/v1/sys/auth/ci", "t", ""}},
		{[]string{"token", "lookup", ""}, recordedRequest{"GET", "/v1/auth/token/lookup-self", "t", ""}},
		{[]string{"token", "lookup", "x\n"}, recordedRequest{"POST", "/v1/auth/token/lookup", "t", `{"token":"x"}`}},
		{[]string{"token", "renew", " "}, recordedRequest{"PUT", "/v1/auth/token/renew-self", "t", `{}`}},
		{[]string{"token", "renew", "-accessor", "x "}, recordedRequest{"PUT", "/v1/auth/token/renew-accessor", "t", `{"accessor":"x"}`}},
		{[]string{"token", "revoke", "x\r\n"}, recordedRequest{"PUT", "/v1/auth/token/revoke", "t", `{"token":"x"}`}},
		{[]string{"token", "capabilities", "", "p"}, recordedRequest{"POST", "/v1/sys/capabilities-self", "t", `{"path":"p"}`}},
	} {
		f := newFakeServer(t, respondWith(200, `{}`))
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL + "/", "VAULT_TOKEN": "t"}, "", c.args...)
		if got, n := f.requests(); r.code != 0 || got != c.want || n != 1 {
			t.Errorf("grove %q: code %d %s, %d requests, the last %+v\nwant %+v", c.args, r.code, r.errOut, n, got, c.want)
		}
	}
}

func TestWrongCalls(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{}`))
	for args, want := range map[string]string{
		"bogus":                             `Unknown command "bogus"`,
		"token bogus":                       `Unknown command "bogus" for "grove token"`,
		"token create -bogus":               "Unknown flag: --bogus",
		"token create x":                    `Unknown command "x"`,
		"token create -metadata=k":          "-metadata=k: want key=value",
		"token lookup -accessor":            "-accessor needs an accessor",
		"token renew -accessor":             "-accessor needs an accessor",
		"token revoke":                      "Want a token",
		"token revoke -self x":              "-self takes no argument",
		"token revoke -self -accessor":      "-self cannot be combined",
		"token revoke -accessor -mode=path": "Want a token",
		"token revoke -mode=tree hvs456789012345678901234": "-mode=tree: orphan and path are allowed",
		"token tree -path=a x":                             "-path cannot be combined with an accessor",
		"token tree -plot=a.pdf":                           "-plot=a.pdf: want a name that ends with .svg or .png",
		"token capabilities":                               "Accepts between 1 and 2 arg(s)",
		"lease revoke -force x":                            "-force needs -prefix",
		"write a":                                          "Must supply data",
		"write a b":                                        "key=value argument 1: want key=value",
		"write a k=@/none":                                 "no such file",
		"policy write n /none":                             "Reading the policy",
		"status -format=xml":                               `Format "xml": table, json and yaml are allowed`,
		"status -address=localhost:8200":                   `Address "localhost:8200": want http`,
		"status -ca-cert=/none":                            "CA certificate",
		"status -client-cert=/none":                        "Client certificate",
		"login -method=nonsense x":                         `Login method "nonsense" is not supported`,
		"login -":                                          "No token was given",
		"server":                                           "A node needs -config=FILE, or -dev",
		"server -dev -config=x":                            "Configuration: stat x: no such file",
		"server -dev -dev-nodes=2":                         "-dev-nodes=2: 1, 3 and 5 are allowed",
		"server -dev -dev-listen-address=x":                "-dev-listen-address=x: want host:port",
		"server -dev -log-level=loud":                      `Log level "loud"`,
	} {
		r := runAt(t, f.URL, strings.Fields(args)...)
		if r.code != 1 || !strings.Contains(r.errOut, want) || r.out != "" {
			t.Errorf("grove %s: code %d, error %q, output %q; want code 1 and %q", args, r.code, r.errOut, r.out, want)
		}
	}
	if _, n := f.requests(); n != 0 {
		t.Errorf("%d wrong calls reached the server", n)
	}
}

func TestUnavailableIsTriedAgain(t *testing.T) {
	t.Parallel()
	unavailable := func(w http.ResponseWriter) {
		w.Header().Set("Retry-After", "0")
		w.Header().Set("Cache-Control", "no-store")
		w.WriteHeader(http.StatusServiceUnavailable)
		io.WriteString(w, `{"errors":["no leader"]}`)
	}
	f := newFakeServer(t, func(n int, w http.ResponseWriter) {
		if n < 3 {
			unavailable(w)
		} else {
			io.WriteString(w, `{"data":{"id":"x"}}`)
		}
	})
	vars := map[string]string{"VAULT_ADDR": f.URL}
	if r := runCLI(t.Context(), vars, "", "token", "lookup", "-field=id"); r.code != 0 || r.out != "x" {
		t.Errorf("got %+v, want the answer of the third try", r)
	}
	f = newFakeServer(t, func(_ int, w http.ResponseWriter) { unavailable(w) })
	r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL}, "", "token", "lookup")
	if _, n := f.requests(); r.code != 2 || !strings.Contains(r.errOut, "* no leader") || n != client.DefaultRetries+1 {
		t.Errorf("got %+v after %d tries, want code 2 after %d", r, n, client.DefaultRetries+1)
	}
}

// TestOnlyGrovesOwn503IsRepeated sends a write to proxies, which may have passed it on, and to a
// node that refuses it.
func TestOnlyGrovesOwn503IsRepeated(t *testing.T) {
	t.Parallel()
	both := http.Header{"Retry-After": {"0"}, "Cache-Control": {"no-store"}}
	for _, c := range []struct {
		header http.Header
		body   string
		tries  int
	}{
		{nil, "upstream connect error or disconnect/reset before headers", 1},
		{both, "<html>Service Unavailable</html>", 1},
		{both, `{"message":"failure to get a peer"}`, 1},
		{http.Header{"Retry-After": {"0"}}, `{"errors":["no upstream"]}`, 1},
		{both, `{"errors":["no leader"]}`, client.DefaultRetries + 1},
	} {
		f := newFakeServer(t, func(_ int, w http.ResponseWriter) {
			for name, values := range c.header {
				w.Header()[name] = values
			}
			respondWith(http.StatusServiceUnavailable, c.body)(0, w)
		})
		r := runAt(t, f.URL, "token", "create")
		if _, n := f.requests(); n != c.tries || r.code != 2 || strings.Contains(r.errOut, "is unknown") != (c.tries == 1) {
			t.Errorf("%v %s: %d tries, want %d: %+v", c.header, c.body, n, c.tries, r)
		}
	}
}

func TestUnreachable(t *testing.T) {
	t.Parallel()
	// Use a fixed port, because another test could reuse the port of a closed server.
	const closedPort = "http://127.0.0.1:1"
	r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": closedPort}, "", "token", "lookup")
	if r.code != 2 || !strings.HasPrefix(r.errOut, "Error looking up token: cannot reach the server: ") {
		t.Errorf("no server: %+v", r)
	}
	if r = runCLI(t.Context(), map[string]string{"VAULT_ADDR": closedPort}, "", "status"); r.code != 1 {
		t.Errorf("status of no server: %+v, want code 1", r)
	}
}

func TestTokenFiles(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"data":{"id":"x","policies":["root"],"ttl":0}}`))
	home := cmdtest.WriteFiles(t, map[string]string{".vault-token": "old\n", "elsewhere": "other"})
	vars := map[string]string{"VAULT_ADDR": f.URL, "HOME": home}
	check := func(want string, args ...string) {
		t.Helper()
		r := runCLI(t.Context(), vars, "new\n", args...)
		if got, _ := f.requests(); r.code != 0 || got.token != want {
			t.Errorf("grove %q used token %q with code %d, want %q (%s)", args, got.token, r.code, want, r.errOut)
		}
	}
	check("old", "token", "lookup")
	check("once", "login", "-no-store", "once")
	check("old", "token", "lookup")
	check("new", "login", "-")
	check("new", "token", "lookup")
	vars["VAULT_TOKEN"] = "variable"
	check("variable", "token", "lookup")
	vars["GROVE_TOKEN"] = "own"
	check("own", "token", "lookup")
	vars["BAO_TOKEN"] = "bao's"
	check("own", "token", "lookup")
	delete(vars, "GROVE_TOKEN")
	check("bao's", "token", "lookup")
	delete(vars, "BAO_TOKEN")
	delete(vars, "VAULT_TOKEN")
	vars["VAULT_TOKEN_PATH"] = filepath.Join(home, "elsewhere")
	check("other", "token", "lookup")
	delete(vars, "VAULT_TOKEN_PATH")
	st, err := os.Stat(filepath.Join(home, ".vault-token"))
	if err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("token file: %v, %v, want mode 0600", st, err)
	}
	vars["BAO_TOKEN"] = "bao's"
	r := runCLI(t.Context(), vars, "", "login", "x")
	if !strings.Contains(r.errOut, "BAO_TOKEN is set") {
		t.Errorf("login did not warn of the variable: %+v", r)
	}
}

func TestWarningsInAHeaderArePrinted(t *testing.T) {
	f := newFakeServer(t, func(_ int, w http.ResponseWriter) {
		w.Header().Set("X-Grove-Warning", "no such policy")
		w.WriteHeader(http.StatusNoContent)
	})
	for _, args := range []string{"write a b=c", "write -format=json a b=c", "policy delete p"} {
		if r := runAt(t, f.URL, strings.Fields(args)...); r.code != 0 || !strings.Contains(r.errOut, "* no such policy") {
			t.Errorf("%s: %+v, want success and the warning on standard error", args, r)
		}
	}
}
