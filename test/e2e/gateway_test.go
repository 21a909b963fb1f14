package e2e

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

func TestGatewayNginx(t *testing.T) {
	t.Parallel()
	testGateway(t, "# nginx", installedProgram(t, "nginx"))
}

func TestGatewayHAProxy(t *testing.T) {
	t.Parallel()
	testGateway(t, "# HAProxy", installedProgram(t, "haproxy"))
}

func TestGatewayCaddy(t *testing.T) {
	testGateway(t, "# Caddy", buildGatewayProgram(t, "caddy"))
}

func installedProgram(t *testing.T, name string) string {
	for _, candidate := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Skipf("NO %s: its configuration is not tested (Debian: apt-get install %[1]s)", name)
	return ""
}

// buildGatewayProgram builds a command of the module in testdata/gateways. Its callers are not
// parallel, because the compiler would starve the clusters of other tests.
func buildGatewayProgram(t *testing.T, name string) string {
	if testing.Short() {
		t.Skipf("NO %s: the first build takes minutes", name)
	}
	program := filepath.Join(t.TempDir(), name)
	cmd := exec.CommandContext(t.Context(), "go", "build", "-C", "testdata/gateways", "-buildvcs=false", "-ldflags=-s", "-o", program, "./"+name)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", name, err, out)
	}
	return program
}

// gateway is a gateway of docs/gateways.md, in front of an application that echoes requests.
type gateway struct {
	t          *testing.T
	cluster    *cluster
	address    string
	token      string       // the page's token
	admitted   atomic.Int64 // requests that have reached the application
	loseAnswer atomic.Bool  // the next decision does not reach the gateway
}

func testGateway(t *testing.T, example, program string) {
	g := startGateway(t, example, program)
	g.checkDecisions()
	g.checkIdentityHeaders()
	g.checkInvalidRequests()
	g.checkBoundTokens()
	g.checkThreeUses()
	g.checkRevocation()
	g.checkFailures()
}

// openGatewaysPage runs the first example of docs/gateways.md and marks the others as used.
func (c *cluster) openGatewaysPage(replacements ...string) *page {
	p := c.openPage("docs/gateways.md", replacements...)
	p.run("# Protect a shop")
	for _, other := range []string{"# nginx", "# HAProxy", "# Caddy", "# Envoy", "# In another terminal"} {
		p.example(other)
	}
	return p
}

// startGateway runs an example that starts a gateway. Only the ports differ from the manual's.
func startGateway(t *testing.T, example, program string) *gateway {
	port, err := freeport.Get(1)
	if err != nil {
		t.Fatal(err)
	}
	g := &gateway{t: t, cluster: start(t, 3), address: fmt.Sprint("127.0.0.1:", port)}
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.admitted.Add(1)
		dump, _ := httputil.DumpRequest(r, true) // the checks notice a missing part
		w.Write(dump)
	}))
	t.Cleanup(application.Close)
	ports := []string{":8080", fmt.Sprint(":", port), "127.0.0.1:3000", application.Listener.Addr().String()}
	for i, nd := range g.cluster.Nodes {
		ports = append(ports, fmt.Sprint("127.0.0.1:", 8200+10*i), g.relay(nd.Port()))
	}
	p := g.cluster.openGatewaysPage(ports...)
	p.copyFiles("docs/gateways", ports...)
	p.env = append(p.env, "PATH="+filepath.Dir(program)+":"+p.variable("PATH"))
	g.token = p.variable("token")
	p.start(example)
	poll.Until(t, "the gateway serves", func() bool { return g.send("GET /").status == 401 })
	if got := p.run("# In another terminal"); !strings.HasPrefix(got, "GET /orders/7 ") {
		t.Errorf("got %q, want the application's answer", got)
	}
	return g
}

// relay returns the address of a TCP relay to a node. It cuts a connection for loseAnswer.
func (g *gateway) relay(port int) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go g.relayConnection(conn, port)
		}
	}()
	return l.Addr().String()
}

func (g *gateway) relayConnection(conn net.Conn, port int) {
	defer conn.Close()
	node, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return
	}
	go func() {
		io.Copy(node, conn)
		node.Close()
	}()
	for buffer := make([]byte, 1<<16); ; {
		n, err := node.Read(buffer)
		if err != nil || strings.Contains(string(buffer[:n]), "X-Grove-Accessor") && g.loseAnswer.Swap(false) {
			return
		}
		conn.Write(buffer[:n])
	}
}

// gatewayAnswer is the answer to a client. Its status is 0 if the connection has failed.
type gatewayAnswer struct {
	status          int
	challenge, body string
}

// send writes a request byte for byte, because net/http would correct it. A POST gets a body.
func (g *gateway) send(line string, headers ...string) gatewayAnswer {
	conn, err := net.Dial("tcp", g.address)
	if err != nil {
		return gatewayAnswer{body: err.Error()}
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(poll.Patience))
	lines, body := append([]string{line + " HTTP/1.1", "Host: shop.example"}, headers...), ""
	if strings.HasPrefix(line, "POST") {
		lines, body = append(lines, "Content-Length: 8"), "item=tea"
	}
	io.WriteString(conn, strings.Join(lines, "\r\n")+"\r\n\r\n"+body) // a refusal can come early
	rs, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return gatewayAnswer{body: err.Error()}
	}
	text, _ := io.ReadAll(rs.Body) // the checks notice a missing part
	return gatewayAnswer{rs.StatusCode, rs.Header.Get("WWW-Authenticate"), string(text)}
}

// decide repeats a request while it gets a 5xx, as it may during an election.
func (g *gateway) decide(line string, headers ...string) (a gatewayAnswer) {
	grovetest.Await(g.t.Context(), "a decision", func() bool { // the caller reports the last status
		a = g.send(line, headers...)
		return a.status < 500
	})
	return a
}

func (g *gateway) expect(status int, line string, headers ...string) gatewayAnswer {
	g.t.Helper()
	a := g.decide(line, headers...)
	if a.status != status {
		g.t.Errorf("%s with %q: got %+v, want %d", line, headers, a, status)
	}
	return a
}

func bearer(token string) string { return "Authorization: Bearer " + token }

// shopToken creates a token with the policy "shop" and one more field.
func (c *cluster) shopToken(field string, value any) string {
	c.t.Helper()
	return c.create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"shop"}, field: value})
}

// boundShopToken creates a token with the policy "shop" that is bound to a network.
func (c *cluster) boundShopToken(cidr string) string {
	c.t.Helper()
	c.write("auth/token/roles/bound", map[string]any{"allowed_policies": "shop", "token_bound_cidrs": cidr})
	return c.write("auth/token/create/bound", map[string]any{}).Text("auth", "client_token")
}

func (g *gateway) checkDecisions() {
	valid := bearer(g.token)
	g.expect(200, "GET /orders/green%20tea?list=true&path=x;y", valid)
	g.expect(200, "GET /orders/7", valid, "X-Vault-Index: 999999999", "X-Vault-Wrap-TTL: 1m", "X-Grove-Consistency: wrong")
	g.expect(200, "GET /orders/7", bearer(g.cluster.shopToken("type", "batch")))
	g.expect(403, "DELETE /orders/7", valid)
	g.expect(403, "GET /stock", valid)
	g.expect(403, "GET /orders/admin/users", valid)
	g.expect(401, "GET /orders/7", bearer("hvs.unknown"))
	g.expect(401, "GET /orders/7", "X-Vault-Token: "+g.token)
	if got := g.expect(401, "GET /orders/7").challenge; !strings.HasPrefix(got, "Bearer ") {
		g.t.Errorf("got WWW-Authenticate %q, want Bearer", got)
	}
	if got := g.expect(200, "POST /orders/new", valid).body; !strings.HasSuffix(got, "item=tea") {
		g.t.Errorf("the application got %q, want the client's body", got)
	}
}

func (g *gateway) checkIdentityHeaders() {
	for _, customer := range []string{"acme", "", "a\r\nX-Admin: {env.HOME} ü%"} {
		token := g.cluster.shopToken("meta", map[string]string{"customer": customer})
		echo := g.expect(200, "GET /orders/7", bearer(token), "X-Grove-Accessor: forged", "x-grove-accessor: forged",
			"X-Grove-Meta-Customer: forged", "X_Grove_Meta_Customer: forged", "X-Grove-Meta_Customer: forged",
			"Connection: X-Grove-Meta-Customer, X-Grove-Accessor").body
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(echo)))
		if err != nil {
			g.t.Fatal(err)
		}
		got, err := url.PathUnescape(r.Header.Get("X-Grove-Meta-Customer"))
		if err != nil || got != customer || r.Header.Get("X-Grove-Accessor") == "" || strings.Contains(echo, "forged") || strings.Contains(echo, token) {
			g.t.Errorf("the application got %q, want an accessor, customer %q, no forged header and no token", echo, customer)
		}
	}
}

// checkInvalidRequests accepts any refusal, because a gateway may refuse before it asks Grove.
func (g *gateway) checkInvalidRequests() {
	requests := [][]string{
		{"GET /stock", "X-Original-URI: /orders/7", "X-Forwarded-Uri: /orders/7"},
		{"GET /stock", "X-Original-URI: /orders/7", "X-Original-URI: /orders/7", "X-Forwarded-Uri: /orders/7", "X-Forwarded-Uri: /orders/7"},
		{"GET /stock", "Connection: X-Original-URI, X-Forwarded-Uri", "X-Forwarded-Prefix: /orders"},
		{"DELETE /orders/7", "X-Original-Method: GET", "X-Forwarded-Method: GET"},
		{"POST /orders/7", "X-HTTP-Method-Override: DELETE"},
		{"POST /orders/7", "X-HTTP-Method: DELETE"},
		{"POST /orders/7", "X-Method-Override: DELETE"},
		{"PURGE /orders/7"},
		{"GET /orders/7", bearer(g.cluster.Root)},
	}
	for _, size := range []int{7000, 15000, 70000} {
		requests = append(requests, []string{"GET /stock", "Cookie: a=" + strings.Repeat("a", size)},
			[]string{"GET /orders/" + strings.Repeat("a", size) + "/../../stock"})
	}
	for target := range strings.FieldsSeq(`/orders/../stock /orders/%2e%2e/stock /orders/.%2E/stock /orders/..%2fstock
		/orders/%252e%252e/stock /orders/..;/stock /orders/..\stock /orders/..%5cstock /orders/%c0%ae%c0%ae/stock /stock/../orders/7
		/orders//admin/x /orders/./admin/x /orders/%61dmin/x /orders/ADMIN/x /orders/admin /orders/admin%2fx /orders/admin;a/x
		/orders/admin./x /orders/admin%00/x /orders/admin#/x /orders/7#/../../stock /orders/%zz //stock/orders/7 /_grove
		/stock?path=app/shop/orders/7&capability=read /stock?/orders/7 http://shop.example/stock http://shop.example?/orders/7`) {
		requests = append(requests, []string{"GET " + target})
	}
	for _, r := range requests {
		before := g.admitted.Load()
		if a := g.send(r[0], append(r[1:], bearer(g.token))...); a.status == 200 || g.admitted.Load() != before {
			g.t.Errorf("%.80q: got %d %.200q, want a refusal", r, a.status, a.body)
		}
	}
	g.expect(200, "GET /orders/7", bearer(g.token))
}

func (g *gateway) checkBoundTokens() {
	for cidr, want := range map[string]int{"127.0.0.1/32": 200, "192.0.2.0/24": 401} {
		g.expect(want, "GET /orders/7", bearer(g.cluster.boundShopToken(cidr)), "X-Real-IP: 192.0.2.1", "X-Forwarded-For: 192.0.2.1")
	}
}

// checkThreeUses also shows that refusals are free, and that clients cannot choose a request ID.
func (g *gateway) checkThreeUses() {
	limited := bearer(g.cluster.shopToken("num_uses", 3))
	g.expect(403, "GET /stock", limited)
	var clients sync.WaitGroup
	var statuses [32]int
	for i := range statuses {
		clients.Go(func() {
			statuses[i] = g.decide("GET /orders/7", limited, "X-Request-ID: same", "Idempotency-Key: same").status
		})
	}
	clients.Wait()
	got := map[int]int{}
	for _, status := range statuses {
		got[status]++
	}
	if want := map[int]int{200: 3, 401: 29}; !maps.Equal(got, want) {
		g.t.Errorf("got the statuses %v for a token with three uses, want %v", got, want)
	}
}

func (g *gateway) checkRevocation() {
	c := g.cluster
	for _, nd := range c.Nodes {
		token := c.shopToken("ttl", "1h")
		g.expect(200, "GET /orders/7", bearer(token))
		c.expect(204, nd, "POST", "auth/token/revoke", c.Root, map[string]any{"token": token})
		for range c.Nodes {
			g.expect(401, "GET /orders/7", bearer(token), "X-Grove-Consistency: stale")
		}
	}
}

// checkFailures loses an answer, then a node, and then the cluster.
func (g *gateway) checkFailures() {
	once := bearer(g.cluster.shopToken("num_uses", 1))
	g.loseAnswer.Store(true)
	g.expect(200, "GET /orders/7", once)
	g.expect(401, "GET /orders/7", once)
	if g.loseAnswer.Load() {
		g.t.Error("no answer was lost, want one")
	}
	g.cluster.Nodes[0].Kill()
	g.expect(200, "GET /orders/7", bearer(g.token))
	g.cluster.Kill()
	if a := g.send("GET /orders/7", bearer(g.token)); a.status < 500 {
		g.t.Errorf("got %+v without Grove, want 5xx", a)
	}
}
