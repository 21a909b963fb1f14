package cli

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/cmd/grove/process"
)

// benchResult holds the checked fields of a JSON result.
type benchResult struct {
	Workload      string
	Count, Errors int
	Latency       struct{ Max float64 } `json:"latency_ms"`
	Tree          struct{ Descendants, Sampled, Alive int }
	Failover      struct{ Acknowledged, Lost, Unverified int }
}

func TestBench(t *testing.T) {
	t.Parallel()
	s := startDevServer(t, "-dev-nodes=3")
	vars := map[string]string{"VAULT_ADDR": strings.Join(s.addrs, ","), "VAULT_TOKEN": s.root}
	plot := filepath.Join(t.TempDir(), "plot.svg")
	workloads := []string{"create", "lookup", "use", "renew", "revoke", "mixed", "tree", "fill", "failover", "authorize", "gateway"}
	r := runCLI(t.Context(), vars, "", "bench", "-format=json", "-clients=4", "-rate=100", "-count=20", "-tokens=20", "-warmup=10ms", "-depth=5", "-children=10", "-timeout=1m",
		"-plot="+plot, "create,lookup,use", "renew", "revoke", "mixed", "tree", "fill", "failover", "authorize", "gateway")
	if r.code != 0 || r.errOut != "" {
		t.Fatalf("code %d: %s", r.code, r.errOut)
	}
	d := json.NewDecoder(strings.NewReader(r.out))
	for _, name := range workloads {
		var got benchResult
		if err := d.Decode(&got); err != nil {
			t.Fatal(err)
		}
		if got.Workload != name || got.Errors != 0 || got.Latency.Max <= 0 || name != "tree" && got.Count != 20 {
			t.Errorf("%+v, want 20 × %s", got, name)
		}
		if name == "tree" && (got.Tree.Descendants != 15 || got.Tree.Sampled != 3*16 || got.Tree.Alive != 0) {
			t.Errorf("%+v", got.Tree)
		}
		if name == "failover" && (got.Failover.Acknowledged != 20 || got.Failover.Lost != 0 || got.Failover.Unverified != 0) {
			t.Errorf("%+v", got.Failover)
		}
	}
	if b, err := os.ReadFile(plot); err != nil || !strings.Contains(string(b), "failover") {
		t.Errorf("plot: %v, %d bytes", err, len(b))
	}
	if got := strings.Count(mustRun(t, s.addrs[0], s.root, "list", "auth/token/accessors"), "\n"); got < 20 || got > 24 {
		t.Errorf("%d lines of accessors: want the 20 of fill, and the root's", got)
	}
	table := runCLI(t.Context(), map[string]string{"VAULT_ADDR": s.addrs[1]}, "", "bench", "-token="+s.root, "-count=5", "-warmup=0", "create")
	if table.code != 0 || !strings.HasPrefix(table.out, "workload ") || strings.Count(table.out, "\n") != 2 || table.errOut != "" {
		t.Errorf("%+v", table)
	}
}

func TestBenchRefuses(t *testing.T) {
	t.Parallel()
	f := newFakeServer(t, respondWith(403, `{"errors":["permission denied"]}`))
	vars := map[string]string{"VAULT_ADDR": f.URL, "VAULT_TOKEN": "t"}
	for args, want := range map[string]string{
		"":                            "Name at least one workload: create, lookup",
		"lookup,none":                 `Workload "none": create, lookup, narrowed, narrowed-deep, use, budget, renew, revoke, mixed, login, tree, search, fill, failover, authorize, gateway, kv-read, kv-write, kv-fill, encrypt, issue are allowed`,
		"lookup -address=localhost:1": `Address "localhost:1": want http://`,
		"lookup -format=yaml":         `Format "yaml": table and json are allowed`,
		"lookup -plot=x.gif":          "-plot=x.gif: want a name that ends with .svg or .png",
		"lookup -clients=-1":          "-clients=-1",
		"lookup -ca-cert=/none":       "CA certificate",
		"lookup -bogus":               "Unknown flag: --bogus",
		"-null-cert=x lookup":         "require -null",
		"-null=127.0.0.1:0 -null-cert=/none -null-key=/none": "-null-cert and -null-key: open /none",
		"-null=nowhere:x": "Baseline server: listen",
	} {
		r := runCLI(t.Context(), vars, "", append([]string{"bench"}, strings.Fields(args)...)...)
		if r.code != 1 || !strings.Contains(r.errOut, want) || r.out != "" {
			t.Errorf("grove bench %s: %+v, want code 1 and %q", args, r, want)
		}
	}
	if _, n := f.requests(); n != 0 {
		t.Errorf("%d wrong calls reached the server", n)
	}
	r := runCLI(t.Context(), vars, "", "bench", "lookup")
	if r.code != 2 || r.errOut != "Lookup: creating a token: 403: permission denied\n" || r.out != "" {
		t.Errorf("%+v, want code 2", r)
	}
	r = runCLI(t.Context(), map[string]string{"VAULT_ADDR": f.URL, "HOME": t.TempDir()}, "", "bench", "lookup")
	if r.code != 1 || !strings.Contains(r.errOut, "No token: set VAULT_TOKEN") {
		t.Errorf("%+v, want code 1", r)
	}
}

func TestBenchBaseline(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &cmdtest.Buffer{}
	env := &process.Env{Stdin: strings.NewReader(""), Stdout: out, Stderr: &cmdtest.Buffer{}, Getenv: func(string) string { return "" }}
	code := make(chan int, 1)
	go func() { code <- Run(ctx, []string{"bench", "-null=127.0.0.1:0"}, env) }()
	eventually(t, "the baseline server is up", func() bool { return strings.HasSuffix(out.String(), "\n") })
	url, ok := strings.CutPrefix(strings.TrimSpace(out.String()), "Baseline server on ")
	if !ok {
		t.Fatalf("%q", out)
	}
	r := runAt(t, url, "bench", "-count=10", "-warmup=0", "lookup")
	if r.code != 0 {
		t.Errorf("%+v", r)
	}
	cancel()
	select {
	case c := <-code:
		if c != 0 {
			t.Errorf("code %d", c)
		}
	case <-time.After(time.Minute):
		t.Error("the baseline server does not stop")
	}
}
