package gateway

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tokengrove/grove/cmd/grove/cmdtest"
	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
)

// TestBehindHAProxy checks a token's address binding through both versions of the PROXY protocol,
// and the other options of that listener.
func TestBehindHAProxy(t *testing.T) {
	t.Parallel()
	haproxy, dir := e2etest.InstalledProgram(t, "haproxy"), t.TempDir()
	port, err := freeport.Get(3)
	if err != nil {
		t.Fatal(err)
	}
	c := start(t, 1, fmt.Sprintf(`log_file = "%s/"`, dir), fmt.Sprintf(`listener "tcp" {
  address = "127.0.0.1:%d"
  tls_disable = true
  proxy_protocol_behavior = "deny_unauthorized"
  proxy_protocol_authorized_addrs = ["127.0.0.1"]
  telemetry { unauthenticated_metrics_access = true }
}`, port))
	config := "global\n maxconn 32\ndefaults\n mode tcp\n timeout connect 1m\n timeout client 1m\n timeout server 1m\n"
	for i, option := range []string{"send-proxy", "send-proxy-v2"} {
		config += fmt.Sprintf("listen %s\n bind 127.0.0.1:%d\n server grove 127.0.0.1:%d %[1]s\n", option, port+1+i, port)
	}
	file := filepath.Join(dir, "haproxy.cfg")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	balancer := exec.CommandContext(t.Context(), haproxy, "-db", "-f", file)
	if err := balancer.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { balancer.Wait() })

	c.Write("auth/token/roles/bound", map[string]any{"token_bound_cidrs": "127.0.0.7", "allowed_policies": "default"})
	bound := c.Write("auth/token/create/bound", nil).Text("auth", "client_token")
	// get returns 0 if there is no answer.
	get := func(from string, port int, path, token string) int {
		dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		r, _ := http.NewRequestWithContext(t.Context(), "GET", fmt.Sprintf("http://127.0.0.1:%d/v1/%s", port, path), nil)
		r.Header.Set("X-Vault-Token", token)
		rs, err := (&http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}).RoundTrip(r)
		if err != nil {
			return 0
		}
		rs.Body.Close()
		return rs.StatusCode
	}
	c.Await("HAProxy serves", func() bool {
		return get("127.0.0.1", port+1, "sys/health", "") == 200 && get("127.0.0.1", port+2, "sys/health", "") == 200
	})
	for _, r := range []struct {
		from, path, token string
		port, want        int
	}{
		{"127.0.0.7", "auth/token/lookup-self", bound, port + 1, 200},
		{"127.0.0.7", "auth/token/lookup-self", bound, port + 2, 200},
		{"127.0.0.8", "auth/token/lookup-self", bound, port + 1, 403},
		{"127.0.0.8", "auth/token/lookup-self", bound, port + 2, 403},
		{"127.0.0.7", "auth/token/lookup-self", bound, port, 0},
		{"127.0.0.8", "sys/metrics", "", port + 2, 200},
		{"127.0.0.8", "sys/metrics", "", c.Nodes[0].Port(), 403},
	} {
		if got := get(r.from, r.port, r.path, r.token); got != r.want {
			t.Errorf("%s from %s to port %d (the listener has %d): got %d, want %d", r.path, r.from, r.port, port, got, r.want)
		}
	}
	if log := cmdtest.ReadFile(t, filepath.Join(dir, "grove.log")); !strings.Contains(log, "unauthenticated_metrics_access lets everyone") {
		t.Errorf("log_file has no warning about the metrics:\n%s", log)
	}
}
