package gateway

import (
	"bufio"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/e2e/internal/e2etest"
	"github.com/tokengrove/grove/test/freeport"
	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

func TestGatewayNginx(t *testing.T) {
	t.Parallel()
	testGateway(t, "# nginx", e2etest.InstalledProgram(t, "nginx"))
}

func TestGatewayHAProxy(t *testing.T) {
	t.Parallel()
	testGateway(t, "# HAProxy", e2etest.InstalledProgram(t, "haproxy"))
}

func TestGatewayCaddy(t *testing.T) {
	t.Parallel()
	testGateway(t, "# Caddy", e2etest.InstalledProgram(t, "caddy"))
}

// TestGatewayTraefik runs no Traefik. A stand-in serves its configuration.
func TestGatewayTraefik(t *testing.T) {
	t.Parallel()
	testGateway(t, "# Traefik", buildStandIn(t, "traefik"))
}

// buildStandIn builds a command of the module in testdata/gateways.
func buildStandIn(t *testing.T, name string) string {
	program := filepath.Join(t.TempDir(), name)
	cmd := exec.CommandContext(t.Context(), "go", "build", "-C", "testdata/gateways", "-buildvcs=false", "-ldflags=-s", "-o", program, "./"+name)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", name, err, out)
	}
	return program
}

// gateway is a gateway of docs/gateways.md, in front of an application that records requests.
type gateway struct {
	t          *testing.T
	cluster    *cluster
	address    string
	token      string                 // the page's token
	relays     []net.Listener         // to the nodes
	received   atomic.Pointer[string] // the application's last request
	loseAnswer atomic.Bool            // the next decision does not reach the gateway
}

func testGateway(t *testing.T, example, program string) {
	g := startGateway(t, example, program)
	table := g.requests()
	for _, row := range table {
		g.check(row)
	}
	g.checkBoundTokens()
	g.checkThreeUses()
	g.checkRevocation()
	g.checkBudget(example == "# nginx" || example == "# HAProxy")
	g.checkRateLimit(example == "# nginx" || example == "# HAProxy")
	if example != "# Traefik" { // it has no request IDs
		g.checkLostAnswer()
	}
	g.killFollower()
	for _, row := range table {
		g.check(row)
	}
	g.cluster.Kill()
	if a := g.send("GET /orders/7", bearer(g.token)); a.status < 500 {
		t.Errorf("got %+v without Grove, want 5xx", a)
	}
}

// openGatewaysPage runs the first example of docs/gateways.md and marks the others as used.
func (c *cluster) openGatewaysPage(replacements ...string) *e2etest.Page {
	p := c.OpenPage("docs/gateways.md", replacements...)
	p.Run("# Protect a shop")
	for _, other := range append([]string{"# nginx", "# HAProxy", "# Caddy", "# Traefik", "# Envoy", "# In another terminal", "# Admit bound"}, optionExamples...) {
		p.Example(other)
	}
	return p
}

// optionExamples are the examples of docs/gateways.md that only set options.
var optionExamples = []string{"# Send more", "# Admit preflights", "# Admit WebDAV", "# Kubernetes"}

// startGateway runs an example that starts a gateway. Only the ports differ from the manual's.
func startGateway(t *testing.T, example, program string) *gateway {
	port, err := freeport.Get(2)
	if err != nil {
		t.Fatal(err)
	}
	g := &gateway{t: t, cluster: start(t, 3), address: fmt.Sprint("127.0.0.1:", port)}
	application := httptest.NewServer(http.HandlerFunc(g.serveApplication))
	t.Cleanup(application.Close)
	ports := []string{":8080", fmt.Sprint(":", port), ":8081", fmt.Sprint(":", port+1), "127.0.0.1:3000", application.Listener.Addr().String()}
	for i, nd := range g.cluster.Nodes {
		ports = append(ports, fmt.Sprint("127.0.0.1:", 8200+10*i), g.relay(nd.Port()))
	}
	p := g.cluster.openGatewaysPage(ports...)
	p.CopyFiles("docs/gateways", ports...)
	p.Env = append(p.Env, "PATH="+filepath.Dir(program)+":"+p.Variable("PATH"))
	g.token = p.Variable("token")
	for _, options := range optionExamples {
		p.Run(options)
	}
	p.Start(example)
	poll.Until(t, "the gateway serves", func() bool { return g.send("GET /").status == 401 })
	if got := p.Run("# In another terminal"); !strings.HasPrefix(got, "GET /orders/7 ") {
		t.Errorf("got %q, want the application's answer", got)
	}
	return g
}

// websocketFrame is the frame that a client sends after an upgrade.
const websocketFrame = "\x81\x82\x00\x00\x00\x00hi"

// serveApplication records and echoes a request. After an upgrade, it echoes one frame.
func (g *gateway) serveApplication(w http.ResponseWriter, r *http.Request) {
	head, _ := httputil.DumpRequest(r, false) // the checks notice a missing part
	body, _ := io.ReadAll(r.Body)
	g.received.Store(new(string(head) + describeBody(string(body))))
	if r.Header.Get("Sec-WebSocket-Key") == "" || r.Header.Get("Upgrade") != "websocket" {
		w.Write(head)
		return
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	accept := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")) // RFC 6455, 1.3
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Accept: %s\r\n\r\n",
		base64.StdEncoding.EncodeToString(accept[:]))
	io.CopyN(conn, buffered, int64(len(websocketFrame)))
	io.Copy(io.Discard, buffered) // a gateway may drop the echo if the application closes first
}

func describeBody(body string) string {
	return fmt.Sprintf("%d bytes with the hash %x", len(body), sha256.Sum256([]byte(body)))
}

// relay returns the address of a TCP relay to a node. It cuts a connection for loseAnswer.
func (g *gateway) relay(port int) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { l.Close() })
	g.relays = append(g.relays, l)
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
	status       int
	header, body string
}

const chunked = "Transfer-Encoding: chunked"

func (g *gateway) send(line string, headers ...string) gatewayAnswer {
	return g.sendBody(line, headers, "")
}

// encodeRequest writes a request byte for byte, because net/http would correct it.
func encodeRequest(line string, headers []string, body string) string {
	lines := append([]string{line + " HTTP/1.1"}, headers...)
	if !slices.ContainsFunc(headers, func(h string) bool { return strings.HasPrefix(h, "Host:") }) {
		lines = append(lines, "Host: shop.example")
	}
	if slices.Contains(headers, chunked) {
		body = fmt.Sprintf("%x\r\n%s\r\n0\r\n\r\n", len(body), body)
	} else if body != "" || strings.HasPrefix(line, "POST") {
		lines = append(lines, fmt.Sprint("Content-Length: ", len(body)))
	}
	return strings.Join(lines, "\r\n") + "\r\n\r\n" + body
}

// sendBody sends one request. After an upgrade, the answer's body is the echo of websocketFrame.
func (g *gateway) sendBody(line string, headers []string, body string) gatewayAnswer {
	conn, err := net.Dial("tcp", g.address)
	if err != nil {
		return gatewayAnswer{body: err.Error()}
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(poll.Patience))
	io.WriteString(conn, encodeRequest(line, headers, body)) // a refusal can come early
	buffered := bufio.NewReader(conn)
	rs, err := http.ReadResponse(buffered, nil)
	for err == nil && rs.StatusCode == http.StatusContinue {
		rs, err = http.ReadResponse(buffered, nil)
	}
	if err != nil {
		return gatewayAnswer{body: err.Error()}
	}
	if rs.StatusCode == http.StatusSwitchingProtocols {
		io.WriteString(conn, websocketFrame)
		rs.Body = io.NopCloser(io.LimitReader(buffered, int64(len(websocketFrame))))
	}
	var header strings.Builder
	rs.Header.Write(&header)
	text, _ := io.ReadAll(rs.Body) // the checks notice a missing part
	return gatewayAnswer{rs.StatusCode, header.String(), string(text)}
}

// decide repeats a request while it gets a 5xx, as it may during an election.
func (g *gateway) decide(line string, headers ...string) (a gatewayAnswer) {
	grovetest.Await(g.t.Context(), "a decision", func() bool { // the caller reports the last status
		a = g.send(line, headers...)
		return a.status < 500
	})
	return a
}

func (g *gateway) expect(status int, line string, headers ...string) {
	g.t.Helper()
	if a := g.decide(line, headers...); a.status != status {
		g.t.Errorf("%s with %q: got %+v, want %d", line, headers, a, status)
	}
}

func bearer(token string) string { return "Authorization: Bearer " + token }

// shopToken creates a token with the policy "shop" and one more field.
func (c *cluster) shopToken(field string, value any) string {
	c.T.Helper()
	return c.Create(c.Nodes[0], c.Root, map[string]any{"policies": []string{"shop"}, field: value})
}

// boundShopToken creates a token with the policy "shop" that is bound to a network.
func (c *cluster) boundShopToken(cidr string) string {
	c.T.Helper()
	c.Write("auth/token/roles/bound", map[string]any{"allowed_policies": "shop", "token_bound_cidrs": cidr})
	return c.Write("auth/token/create/bound", map[string]any{}).Text("auth", "client_token")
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
		c.Expect(204, nd, "POST", "auth/token/revoke", c.Root, map[string]any{"token": token})
		for range c.Nodes {
			g.expect(401, "GET /orders/7", bearer(token), "X-Grove-Consistency: stale")
		}
	}
}

// checkLostAnswer shows that the gateway's repetition of a check is free.
func (g *gateway) checkLostAnswer() {
	once := bearer(g.cluster.shopToken("num_uses", 1))
	g.loseAnswer.Store(true)
	g.expect(200, "GET /orders/7", once)
	g.expect(401, "GET /orders/7", once)
	if g.loseAnswer.Load() {
		g.t.Error("no answer was lost, want one")
	}
}

// killFollower kills a node, and waits until the gateway avoids it for two rounds of all nodes.
func (g *gateway) killFollower() {
	c := g.cluster
	i := (slices.Index(c.Nodes, c.AwaitLeader()) + 1) % len(c.Nodes)
	g.relays[i].Close()
	c.Nodes[i].Kill()
	c.Await("no request fails", func() bool {
		for range 2 * len(c.Nodes) {
			if g.send("GET /orders/7", bearer(g.token)).status != 200 {
				return false
			}
		}
		return true
	})
}
