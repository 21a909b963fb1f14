package cli

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// TestAcceptedFlags checks that Vault flags without an effect are accepted.
func TestAcceptedFlags(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{"data":{"id":"x"}}`))
	vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_NAMESPACE": "root/"}
	flags := "-ns=root -namespace=root -policy-override -mfa=a:1 -mfa=b:2 -unlock-key=k -non-interactive -disable-redirects"
	if r := runCLI(t.Context(), vars, "", append([]string{"token", "lookup"}, strings.Fields(flags)...)...); r.code != 0 {
		t.Errorf("%+v", r)
	}
}

func TestNamespaceIsSentAsAHeader(t *testing.T) {
	t.Parallel()
	for flag, want := range map[string]string{"-non-interactive": "team-a", "-namespace=/red/dev/": "red/dev", "-ns=root/": ""} {
		f := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("X-Vault-Namespace"); got != want {
				t.Errorf("%s: got the namespace %q, want %q", flag, got, want)
			}
			respondWith(200, `{"data":{"id":"x"}}`)(0, w)
		}))
		t.Cleanup(f.Close)
		vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_NAMESPACE": "team-a"}
		if r := runCLI(t.Context(), vars, "", "token", "lookup", flag); r.code != 0 {
			t.Errorf("%s: %+v", flag, r)
		}
	}
}

func TestHeaders(t *testing.T) {
	t.Parallel()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, `{"data":{"got":"`+r.Header.Get("X-Trace")+"|"+r.Header.Get("Accept")+`"}}`)
	}))
	t.Cleanup(s.Close)
	vars := map[string]string{"VAULT_ADDR": s.URL}
	if r := runCLI(t.Context(), vars, "", "read", "-field=got", "-header=x-trace=a=b", "-header", "Accept=x, y", "p"); r.out != "a=b|x, y" {
		t.Errorf("%+v", r)
	}
	for _, wrong := range []string{"x", "=x", "x-vault-token=t"} {
		if r := runCLI(t.Context(), vars, "", "read", "-header="+wrong, "p"); r.code != 1 || !strings.Contains(r.errOut, "want NAME=VALUE") {
			t.Errorf("-header=%s: %+v", wrong, r)
		}
	}
}

// TestAddressPrecedence checks the precedence of address settings: each overrides the previous
// ones.
func TestAddressPrecedence(t *testing.T) {
	t.Parallel()
	const closedPort = "http://127.0.0.1:1"
	vars := map[string]string{}
	for _, name := range []string{"VAULT_ADDR", "BAO_ADDR", "GROVE_ADDR", "VAULT_AGENT_ADDR", "-address=", "-agent-address="} {
		f := newFakeServer(t, respondWith(200, `{"data":{"id":"x"}}`))
		args := []string{"token", "lookup"}
		if name[0] == '-' {
			args = append(args, "-address="+closedPort, name+f.URL)
		} else {
			vars[name] = f.URL
		}
		if r := runCLI(t.Context(), vars, "", args...); r.code != 0 {
			t.Errorf("%s: %+v", name, r)
		}
		if name[0] != '-' {
			vars[name] = closedPort
		}
	}
	f := newFakeServer(t, respondWith(200, `{"data":{"id":"x"}}`)) // a proxy gets the whole URL
	for _, name := range []string{"VAULT_HTTP_PROXY", "VAULT_PROXY_ADDR"} {
		r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": "http://grove.example:8200", name: f.URL}, "", "token", "lookup")
		if got, _ := f.requests(); r.code != 0 || got.uri != "http://grove.example:8200/v1/auth/token/lookup-self" {
			t.Errorf("%s: %+v, asked %+v", name, r, got)
		}
	}
}

func TestUnixSocket(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "g") // socket paths have a length limit
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	l, err := net.Listen("unix", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, `{"data":{"id":"x"}}`)
	})}}
	s.Start()
	t.Cleanup(s.Close)
	if r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": "unix://" + l.Addr().String()}, "", "token", "lookup", "-field=id"); r.out != "x" {
		t.Errorf("%+v", r)
	}
}

// TestLimits checks the variables for the timeout and for retries.
func TestLimits(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, func(_ int, w http.ResponseWriter) {
		w.Header().Set("Retry-After", "0")
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL, "VAULT_MAX_RETRIES": "0"}, "", "token", "lookup")
	if _, n := f.requests(); r.code != 2 || n != 1 {
		t.Errorf("%d tries, want one: %+v", n, r)
	}
	over := make(chan struct{})
	slow := newFakeServer(t, func(int, http.ResponseWriter) { <-over })
	t.Cleanup(func() { close(over) }) // before the server is closed
	for _, args := range [][]string{{"token", "lookup"}, {"operator", "check", "-last"}} {
		r = runCLI(t.Context(), map[string]string{"VAULT_ADDR": slow.URL, "VAULT_CLIENT_TIMEOUT": "10ms"}, "", args...)
		if r.code != 2 || !strings.Contains(r.errOut, "Client.Timeout exceeded") {
			t.Errorf("%v at a server that does not answer: %+v", args, r)
		}
	}
	for _, name := range []string{"MAX_RETRIES", "CLIENT_TIMEOUT", "DISABLE_REDIRECTS"} {
		if r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL, "VAULT_" + name: "x"}, "", "token", "lookup"); r.code != 1 || !strings.Contains(r.errOut, name+`="x"`) {
			t.Errorf("%s=x: %+v", name, r)
		}
	}
}

// TestCertificatesInVariables passes PEM text instead of file names.
func TestCertificatesInVariables(t *testing.T) {
	t.Parallel()
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.TLS.PeerCertificates) == 1 {
			io.WriteString(w, `{"data":{"id":"shown"}}`)
		}
	}))
	s.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	s.StartTLS()
	t.Cleanup(s.Close)
	cert, key := cmdtest.WriteCert(t, t.TempDir(), 1)
	vars := map[string]string{
		"VAULT_ADDR": s.URL, "VAULT_CLIENT_CERT_BYTES": cmdtest.ReadFile(t, cert), "VAULT_CLIENT_KEY_BYTES": cmdtest.ReadFile(t, key),
		"VAULT_CACERT_BYTES": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})),
	}
	if r := runCLI(t.Context(), vars, "", "token", "lookup", "-field=id"); r.out != "shown" {
		t.Errorf("%+v", r)
	}
	vars["VAULT_CACERT_BYTES"] = "x"
	if r := runCLI(t.Context(), vars, "", "token", "lookup"); r.code != 1 || !strings.Contains(r.errOut, "no certificate in CACERT_BYTES") {
		t.Errorf("no PEM: %+v", r)
	}
}

// TestIdempotencyKeyIsSent checks that the key is sent with a write and its retry, but not with a
// read.
func TestIdempotencyKeyIsSent(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var keys []string
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		keys = append(keys, r.Method+" "+r.Header.Get("Idempotency-Key"))
		if len(keys) == 1 {
			w.Header().Set("Retry-After", "0")
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, `{"data":{"a":"b"}}`)
	}))
	defer srv.Close()
	for _, verb := range []string{"create", "lookup"} {
		mustRun(t, srv.URL, "t", "token", verb, "-idempotency-key=k")
	}
	if len(keys) != 3 || keys[0] != "POST k" || keys[1] != "POST k" || keys[2] != "GET " {
		t.Errorf("sent %q", keys)
	}
}

// TestPrintedRequest checks that -output-curl-string omits the token and sends nothing.
func TestPrintedRequest(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{}`))
	vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "hvs.secret", "VAULT_SKIP_VERIFY": "true"}
	for args, want := range map[string]string{
		"write a/b k=it's": `curl -X PUT --insecure -H 'Content-Type: application/json' -H 'X-Vault-Request: true' -H "X-Vault-Token: $VAULT_TOKEN" -d '{"k":"it'\''s"}' 'ADDR/v1/a/b'`,
		"list a":           `curl -X GET --insecure -H 'X-Vault-Request: true' -H "X-Vault-Token: $VAULT_TOKEN" 'ADDR/v1/a?list=true'`,
		"status":           `curl -X GET --insecure -H 'X-Vault-Request: true' -H "X-Vault-Token: $VAULT_TOKEN" 'ADDR/v1/sys/seal-status'`,
	} {
		r := runCLI(t.Context(), vars, "", append(strings.Fields(args), "-output-curl-string")...)
		if want := (result{out: strings.ReplaceAll(want, "ADDR", f.URL) + "\n"}); r != want {
			t.Errorf("grove %s: %+v\nwant %+v", args, r, want)
		}
	}
	if _, n := f.requests(); n != 0 {
		t.Errorf("%d requests were sent", n)
	}
}

// TestPrintedPolicy checks that -output-policy prints the rule of a request and sends nothing.
func TestPrintedPolicy(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(200, `{}`))
	vars := map[string]string{"VAULT_ADDR": f.URL + "/behind/proxy", "VAULT_TOKEN": "t"}
	for args, want := range map[string]string{
		"write a/b k=v":   "path \"a/b\" {\n  capabilities = [\"create\", \"update\"]\n}\n",
		"list a":          "path \"a/\" {\n  capabilities = [\"list\"]\n}\n",
		"audit disable f": "path \"sys/audit/f\" {\n  capabilities = [\"delete\", \"sudo\"]\n}\n",
		"status":          "# \"sys/seal-status\" needs no rule.\n",
		"read a/*":        "# No rule matches only \"a/*\": a final *, a segment + and {{ have a meaning.\n",
	} {
		r := runCLI(t.Context(), vars, "", append(strings.Fields(args), "-output-policy")...)
		if r != (result{out: want}) {
			t.Errorf("grove %s: %+v\nwant %s", args, r, want)
		}
	}
	if r := runCLI(t.Context(), vars, "", "kv", "move", "-output-policy", "s/a", "s/b"); !strings.Contains(r.out, "It needs the rights") {
		t.Errorf("grove kv move: got %+v, want the rights that it needs", r)
	}
	for _, flag := range []string{"-output-policy", "-output-curl-string"} {
		if r := runCLI(t.Context(), vars, "", "migrate", "-yes", flag); !strings.Contains(r.errOut, "use -dry-run") {
			t.Errorf("grove migrate %s: got %+v, want a refusal", flag, r)
		}
	}
	if _, n := f.requests(); n != 0 {
		t.Errorf("%d requests were sent", n)
	}
}
