package cli

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
)

// tlsNode is the configuration of a node on free ports with a certificate.
func tlsNode(dir, id, cert, key, joins string) string {
	return fmt.Sprintf(`
disable_cache = true
pid_file = %q
listener "tcp" {
  address       = "127.0.0.1:0"
  tls_cert_file = %q
  tls_key_file  = %q
}
storage "raft" {
  path    = %q
  node_id = %q
  performance_multiplier = 4
  %s
}
`, filepath.Join(dir, id+".pid"), cert, key, filepath.Join(dir, id), id, joins) + cmdtest.KeysInClear
}

func TestConfiguredCluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cert, key := cmdtest.WriteCert(t, dir, 1)
	start := func(id, joins string, vars map[string]string, hangup chan os.Signal) *testServer {
		file := filepath.Join(dir, id+".hcl")
		cmdtest.WriteFile(t, file, tlsNode(dir, id, cert, key, joins))
		return startServer(t, vars, hangup, "-config="+file, "-log-level=warn")
	}
	hangup := make(chan os.Signal)
	a := start("a", "", nil, hangup)
	addr := "https://" + a.addrs[0]
	vars := map[string]string{"VAULT_ADDR": addr, "VAULT_CACERT": cert}
	if !strings.Contains(a.stderr.String(), `a.hcl:2:1: option "disable_cache" has no effect`) {
		t.Errorf("no warning of the option ui:\n%s", a.stderr)
	}
	if r := runCLI(t.Context(), vars, "", "status"); r.code != 2 {
		t.Errorf("status before init: %+v, want code 2", r)
	}
	if r := runCLI(t.Context(), map[string]string{"VAULT_ADDR": addr}, "", "status"); r.code != 1 || !strings.Contains(r.errOut, "certificate") {
		t.Errorf("an unknown certificate: %+v, want code 1", r)
	}
	vars["VAULT_TOKEN"] = mustRunWith(t, vars, "operator", "init", "-field=root_token")
	if r := runCLI(t.Context(), vars, "", "operator", "init"); r.code != 2 || !strings.Contains(r.errOut, "already initialized") {
		t.Errorf("second init: %+v", r)
	}
	if r := runWithRetry(t, vars, "operator", "rekey"); r.code != 0 { // init has shown no keys, and so has made none
		t.Fatalf("rekey: %+v", r)
	}

	token := func() string {
		r := runWithRetry(t, vars, "operator", "join-token", "-ttl=5m", "-field=join_token")
		if r.code != 0 || !strings.HasPrefix(r.out, "gjt.") {
			t.Fatalf("join-token: %+v", r)
		}
		return r.out
	}
	voters := func(n int) func() bool {
		return func() bool {
			r := runCLI(t.Context(), vars, "", "operator", "raft", "list-peers")
			return r.code == 0 && strings.Count(r.out, "true") == n
		}
	}
	joins := fmt.Sprintf("retry_join {\n leader_api_addr = %q\n leader_ca_cert_file = %q\n }", addr, cert)
	b := start("b", joins, map[string]string{"GROVE_JOIN_TOKEN": token()}, nil)
	eventually(t, "the second node joined by itself", voters(2))
	c := start("c", "", nil, nil) // no retry_join
	by := token()
	onC := map[string]string{"VAULT_ADDR": "https://" + c.addrs[0], "VAULT_CACERT": cert}
	join := []string{"operator", "raft", "join", "-join-token=-", addr}
	if r := runCLI(t.Context(), onC, "", "operator", "raft", "join", "-leader-ca-cert=@"+cert, addr); r.code != 0 || !strings.Contains(r.errOut, "waits for the unseal keys") {
		t.Errorf("join without a token: %+v", r)
	}
	if r := runCLI(t.Context(), onC, "gjt.nonsense\n", join...); r.code != 2 || !strings.Contains(r.errOut, "malformed join token") {
		t.Errorf("join with nonsense: %+v", r)
	}
	if r := runCLI(t.Context(), onC, by+"\n", join...); r.code != 2 || !strings.Contains(r.errOut, "has not joined") {
		t.Errorf("join without the authority of the member: %+v", r)
	}
	if r := runCLI(t.Context(), onC, by+"\n", append([]string{"operator", "raft", "join", "-leader-ca-cert=@" + cert}, join[3:]...)...); r.code != 0 {
		t.Errorf("join: %+v", r)
	}
	eventually(t, "the third node joined when it was told to", voters(3))
	if r := runWithRetry(t, onC, "operator", "raft", "join", addr); r.code != 0 || !strings.Contains(r.errOut, "already in a cluster") {
		t.Errorf("repeated join: got %+v, want success with a warning", r)
	}
	vars["VAULT_ADDR"] = "https://" + b.addrs[0]
	if r := runWithRetry(t, vars, "token", "lookup", "-field=display_name"); r.out != "root" {
		t.Errorf("the root token on the second node: %+v", r)
	}

	before := runWithRetry(t, vars, "operator", "rotate-ca", "-status", "-format=json")
	if r := runWithRetry(t, vars, "operator", "rotate-ca"); r.code != 0 || strings.Count(r.out, "true") != 1 || strings.Count(r.out, "\n") != 3 {
		t.Errorf("rotate-ca: %+v", r)
	}
	after := runWithRetry(t, vars, "operator", "rotate-ca", "-status", "-format=json")
	if before.code != 0 || after.code != 0 || before.out == after.out || !strings.Contains(after.out, `"rotating": false`) {
		t.Errorf("the authority before: %+v\nand after: %+v", before, after)
	}

	cmdtest.WriteCert(t, dir, 7)
	hangup <- syscall.SIGHUP
	eventually(t, "the certificate was read again", func() bool { return serialAt(t, a.addrs[0]) == 7 })

	pid, err := os.ReadFile(filepath.Join(dir, "a.pid"))
	if want := fmt.Sprintln(os.Getpid()); err != nil || string(pid) != want {
		t.Errorf("pid file: %q, %v, want %q", pid, err, want)
	}
	for _, s := range []*testServer{c, b, a} {
		s.stopAndWait(t)
	}
	if _, err := os.Stat(filepath.Join(dir, "a.pid")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the pid file is left: %v", err)
	}
}

// serialAt is the serial number of the certificate that a server shows.
func serialAt(t *testing.T, addr string) int64 {
	t.Helper()
	c, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.ConnectionState().PeerCertificates[0].SerialNumber.Int64()
}

func TestServerRefusesToStart(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	node := func(api, cluster, path string) string {
		return fmt.Sprintf("listener \"tcp\" {\n address = %q\n cluster_address = %q\n tls_disable = true\n}\nstorage \"raft\" {\n path = %q\n}\n", api, cluster, path)
	}
	const free = "127.0.0.1:0"
	for name, c := range map[string]struct{ text, want string }{
		"API port in use":     {node(busy.Addr().String(), free, t.TempDir()), busy.Addr().String() + " is in use by another process"},
		"cluster port in use": {node(free, busy.Addr().String(), t.TempDir()), busy.Addr().String() + " is in use by another process"},
		"folder not possible": {node(free, free, "/dev/null/x"), "/dev/null"},
		"bad HCL":             {"listener \"tcp\" {", "bad.hcl:1:"},
		"log level":           {node(free, free, t.TempDir()) + "log_level = \"loud\"", `Log level "loud"`},
		"pid file":            {node(free, free, t.TempDir()) + "pid_file = \"/dev/null/x\"", "pid_file: "},
	} {
		file := filepath.Join(cmdtest.WriteFiles(t, map[string]string{"bad.hcl": c.text}), "bad.hcl")
		r := runCLI(t.Context(), nil, "", "server", "-config="+file)
		if r.code != 1 || !strings.Contains(r.errOut, c.want) || strings.Count(r.errOut, "\n") != 1 || r.out != "" {
			t.Errorf("%s: %+v, want code 1 and one line with %q", name, r, c.want)
		}
	}
}

// TestHangupDuringTheStart: the server catches SIGHUP before it reads anything, or the signal would end it.
func TestHangupDuringTheStart(t *testing.T) {
	t.Parallel()
	// Reading this FIFO blocks the startup until the test closes it.
	slow := filepath.Join(t.TempDir(), "n.hcl")
	if err := syscall.Mkfifo(slow, 0o600); err != nil {
		t.Fatal(err)
	}
	env, caught := cmdtest.Env(nil), make(chan os.Signal)
	env.NotifyHangup = func() <-chan os.Signal {
		close(caught)
		return nil
	}
	code := make(chan int, 1)
	go func() { code <- Run(t.Context(), []string{"server", "-config=" + slow}, env) }()
	var config *os.File
	eventually(t, "the server reads", func() bool {
		var err error
		config, err = os.OpenFile(slow, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	})
	select {
	case <-caught:
	default:
		t.Error("SIGHUP would end the server")
	}
	config.Close()
	if c := <-code; c != 1 {
		t.Errorf("got exit code %d for an empty configuration, want 1", c)
	}
}

// TestValidate checks that the command reports warnings and errors without starting a server.
func TestValidate(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	storage := fmt.Sprintf("storage \"raft\" {\n  path = %q\n}\n", data)
	good := cmdtest.WriteFiles(t, map[string]string{"a.hcl": "disable_cache = true\n" + cmdtest.PlainListener + storage})
	r := runCLI(t.Context(), nil, "", "validate", good)
	if r.code != 0 || !strings.Contains(r.out, "is valid") || !strings.Contains(r.errOut, `a.hcl:1:1: option "disable_cache" has no effect`) {
		t.Errorf("a good one: %+v", r)
	}
	if _, err := os.Stat(data); err == nil {
		t.Error("the command has made the data directory")
	}
	for text, want := range map[string]string{
		cmdtest.PlainListener:                         "storage",
		storage + cmdtest.PlainListener + "bogus = 1": `unknown option "bogus"`,
		storage + `listener "tcp" { tls_cert_file = "/none" tls_key_file = "/none" }`: "/none",
	} {
		if r := runCLI(t.Context(), nil, "", "validate", cmdtest.WriteFiles(t, map[string]string{"a.hcl": text})); r.code != 1 || !strings.Contains(r.errOut, want) || r.out != "" {
			t.Errorf("%s: %+v, want %q", text, r, want)
		}
	}
}

// TestGracefulShutdown checks that shutdown closes idle connections and completes pending requests,
// even on half-closed connections.
func TestGracefulShutdown(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, "-log-level=error")
	addr := strings.TrimPrefix(s.addrs[0], "http://")
	_, idle := cmdtest.SendRaw(t, addr, "GET /v1/sys/health HTTP/1.1\r\nHost: a\r\n\r\n")
	cmdtest.ReadResponse(t, idle)
	c, busy := cmdtest.SendRaw(t, addr, "POST /v1/auth/token/create HTTP/1.1\r\nHost: a\r\nX-Vault-Token: "+s.root+"\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n")
	if resp, _ := cmdtest.ReadResponse(t, busy); resp.StatusCode != http.StatusContinue {
		t.Fatalf("before the body: %s", resp.Status)
	}
	s.stop()
	if _, err := idle.ReadByte(); err != io.EOF {
		t.Errorf("an idle connection of a server that stops: %v, want its end", err)
	}
	if _, err := io.WriteString(c, "{}"); err != nil {
		t.Fatal(err)
	}
	c.CloseWrite()
	if resp, body := cmdtest.ReadResponse(t, busy); resp.StatusCode != 200 || !resp.Close {
		t.Errorf("the last answer: %s %s, close %v", resp.Status, body, resp.Close)
	}
}

func TestBackupWarnsIfInitHasShownNoKeys(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr := "http://" + startServer(t, nil, nil, "-config="+writeSingleNodeConfig(t, dir)).addrs[0]
	vars := map[string]string{"VAULT_ADDR": addr}
	vars["VAULT_TOKEN"] = mustRunWith(t, vars, "operator", "init", "-field=root_token")
	if out := mustRunWith(t, vars, "read", "-format=json", "sys/grove/seal"); !strings.Contains(out, "grove operator rekey") {
		t.Errorf("got %s, want the advice to create unseal keys", out)
	}
}
