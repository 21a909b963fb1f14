package gateway

import (
	"fmt"
	"slices"
	"strings"
)

// gatewayRequest is a row of the table that runs against every example.
type gatewayRequest struct {
	line    string
	headers []string
	token   string // "" stands for the page's token
	body    string

	status   int      // or anyRefusal, or mayRefuse
	received []string // parts of the request as the application gets it
	answered string   // part of the answer's headers
}

const (
	noToken = "none"

	anyRefusal = -1 // with any status, because a gateway may refuse before it asks Grove
	mayRefuse  = -2 // gateways differ
)

// requests returns the table. No application may receive the word "forged".
func (g *gateway) requests() []gatewayRequest {
	return slices.Concat(g.ordinaryRequests(), encodedNames(), absoluteTargets(), forgedRequests(), g.identityRequests())
}

func (g *gateway) ordinaryRequests() []gatewayRequest {
	c := g.cluster
	locked := c.shopToken("meta", map[string]string{"customer": "initech"})
	c.Write("sys/grove/locks/initech", map[string]any{"filter": `meta.customer == "initech"`, "reason": `"unpaid"`})
	c.Write("sys/policies/acl/files", map[string]any{"policy": `path "app/shop/files/*" { capabilities = ["read", "update"] }`})
	files := c.shopToken("policies", []string{"files"})
	websocket := []string{"Connection: keep-alive, Upgrade", "Upgrade: websocket", "Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="}
	preflight := []string{"Origin: https://app.example", "Access-Control-Request-Method: POST"}
	upload := strings.Repeat("0123456789abcdef", 3<<16)
	return []gatewayRequest{
		{line: "GET /orders/green%20tea?list=true&path=x;y", status: 200, received: []string{"GET /orders/green%20tea?list=true&path=x"}},
		{line: "GET /orders/7", headers: []string{"X-Vault-Index: 999999999", "X-Vault-Wrap-TTL: 1m", "X-Grove-Consistency: forged", "X-Empty:"}, status: 200},
		{line: "GET /orders/7", token: c.shopToken("type", "batch"), status: 200},
		{line: "GET /orders/7", token: noToken, headers: []string{"authorization: bearer " + g.token}, status: 200},
		{line: "DELETE /orders/7", status: 403},
		{line: "GET /stock", status: 403},
		{line: "GET /orders/admin/users", status: 403},
		{line: "GET /orders/7", token: "hvs.unknown", status: 401},
		{line: "GET /orders/7", token: noToken, headers: []string{"X-Vault-Token: " + g.token}, status: 401, answered: "Www-Authenticate: Bearer "},
		{line: "GET /orders/7", token: locked, status: 401, answered: "the token is locked: %22unpaid%22"},

		{line: "GET /orders/live", headers: websocket, status: 101, received: []string{"Upgrade: websocket", "X-Grove-Meta-Customer: acme"}},
		{line: "GET /orders/live", headers: websocket, token: noToken, status: 401},
		{line: "GET /orders/7", headers: []string{"Connection: Upgrade", "Upgrade: h2c, forged"}, status: 200},
		{line: "GET /orders/7", headers: []string{"Connection: Upgrade", "Upgrade: forged", "Upgrade: websocket"}, status: mayRefuse},

		{line: "OPTIONS /orders/7", headers: append(preflight, "X-Grove-Accessor: forged"), token: noToken, status: 200, received: preflight},
		{line: "OPTIONS /orders/7", headers: slices.Concat(preflight, websocket), token: noToken, status: anyRefusal},
		{line: "OPTIONS /orders/7", token: noToken, status: 401},
		{line: "GET /orders/7", headers: preflight, token: noToken, status: 401},

		{line: "POST /orders/new", body: "item=tea", status: 200, received: []string{describeBody("item=tea")}},
		{line: "POST /orders/new", body: upload, headers: []string{"Expect: 100-continue"}, status: 200, received: []string{describeBody(upload)}},
		{line: "PUT /files/a", token: files, body: upload, headers: []string{chunked}, status: 200, received: []string{describeBody(upload)}},
		{line: "PROPFIND /files/", token: files, body: "<propfind/>", status: 200, received: []string{"PROPFIND /files/ "}},
		{line: "COPY /files/a", token: files, headers: []string{"Destination: http://shop.example/files/b"}, status: 200},
		{line: "COPY /files/a", token: files, headers: []string{"Destination: http://shop.example/stock"}, status: 403},
	}
}

func encodedNames() (rows []gatewayRequest) {
	for name := range strings.FieldsSeq(`20%25%20off.pdf invoice%2342.pdf why%3F.txt Inc. saved%2520as.pdf caf%C3%A9 team%2Fapp`) {
		rows = append(rows, gatewayRequest{line: "GET /orders/" + name, status: 200, received: []string{"GET /orders/" + name + " "}})
	}
	for target := range strings.FieldsSeq(`/orders/../stock /orders/%2e%2e/stock /orders/.%2E/stock /orders/..%2fstock
		/orders/%252e%252e/stock /orders/..;/stock /orders/..\stock /orders/..%5cstock /orders/%c0%ae%c0%ae/stock /stock/../orders/7
		/orders//admin/x /orders/./admin/x /orders/%61dmin/x /orders/ADMIN/x /orders/admin /orders/admin%2fx /orders/admin;a/x
		/orders/admin./x /orders/admin%00/x /orders/admin#/x /orders/admin%23/x /orders/admin%3F/x /orders/7#/../../stock /orders/%zz
		//stock/orders/7 /_grove /stock?path=app/shop/orders/7&capability=read /stock?/orders/7`) {
		rows = append(rows, gatewayRequest{line: "GET " + target, status: anyRefusal})
	}
	return rows
}

func absoluteTargets() []gatewayRequest {
	order := []string{"GET /orders/7 "}
	return []gatewayRequest{
		{line: "GET http://shop.example/orders/7", status: 200, received: order},
		{line: "GET http://shop.example/stock", status: 403},
		{line: "GET http://shop.example?/orders/7", status: anyRefusal},
		{line: "GET http://shop?/orders/7", headers: []string{"Host: shop?"}, status: anyRefusal},
		{line: "GET http:///orders/orders/admin/1", headers: []string{"Host:"}, status: mayRefuse, received: []string{"GET /orders/orders/admin/1 "}},
		{line: "GET /orders/7", headers: []string{"Host: shop/stock?"}, status: anyRefusal},
		{line: "OPTIONS *", status: mayRefuse, received: []string{"nothing, even if the gateway answers itself"}},
	}
}

func forgedRequests() (rows []gatewayRequest) {
	requests := [][]string{
		{"GET /stock", "X-Original-URI: /orders/7", "X-Forwarded-Uri: /orders/7"},
		{"GET /stock", "X-Original-URI: /orders/7", "X-Original-URI: /orders/7", "X-Forwarded-Uri: /orders/7", "X-Forwarded-Uri: /orders/7"},
		{"GET /stock", "Connection: X-Original-URI, X-Forwarded-Uri", "X-Forwarded-Prefix: /orders"},
		{"DELETE /orders/7", "X-Original-Method: GET", "X-Forwarded-Method: GET"},
		{"POST /orders/7?_method=DELETE"},
		{"PURGE /orders/7"},
		{"GET /orders/7", bearer("hvs.second")},
		append([]string{"GET /stock"}, slices.Repeat([]string{"Cookie: a=b"}, 98)...),
	}
	for _, size := range []int{7000, 15000, 70000} {
		requests = append(requests, []string{"GET /stock", "Cookie: a=" + strings.Repeat("a", size)},
			[]string{"GET /orders/" + strings.Repeat("a", size) + "/../../stock"})
	}
	for _, r := range requests {
		rows = append(rows, gatewayRequest{line: r[0], headers: r[1:], status: anyRefusal})
	}
	for name := range strings.FieldsSeq(`X-HTTP-Method-Override X-HTTP-Method X-Method-Override X_HTTP_Method_Override X.HTTP.Method
		X-Original-URL X-Rewrite-URL X_Original_URL X-Grove-Meta-Role X-Grove-Other X.Grove.Accessor X~Grove~Accessor
		X-Original-URI X-Original-Method X-Original-Host X-Forwarded-Uri X-Forwarded-Method X-Forwarded-Prefix X-Forwarded-Proto
		X-Real-IP Forwarded X_Forwarded_Uri X_Forwarded_For`) {
		rows = append(rows, gatewayRequest{line: "POST /orders/7", headers: []string{name + ": /forged"}, status: mayRefuse})
	}
	return rows
}

// identityRequests have unusual and large tokens, and forge the headers that describe them.
func (g *gateway) identityRequests() (rows []gatewayRequest) {
	c := g.cluster
	forged := []string{
		"X-Grove-Accessor: forged", "x-grove-accessor: forged", "X-Grove-Policies: forged", "X-Grove-Display-Name: forged",
		"X-Grove-Meta-Customer: forged", "X_Grove_Meta_Customer: forged", "X-Grove-Meta_Customer: forged",
		"X-Forwarded-Host: forged", "X-Forwarded-For: forged", "Connection: X-Grove-Meta-Customer, X-Grove-Accessor",
	}
	add := func(token, header string) {
		rows = append(rows, gatewayRequest{line: "GET /orders/7", token: token, headers: forged, status: 200, received: []string{"X-Grove-Accessor: ", header}})
	}
	customer := func(name string) string { return c.shopToken("meta", map[string]string{"customer": name}) }
	add(customer("acme"), "X-Grove-Meta-Customer: acme\r\n")
	add(customer(""), "")
	add(customer("a\r\nX-Admin: {env.HOME} ü%"), "X-Grove-Meta-Customer: a%0D%0AX-Admin%3A%20%7Benv.HOME%7D%20%C3%BC%25\r\n")
	add(customer(strings.Repeat("a", 3000)), "X-Grove-Meta-Customer: "+strings.Repeat("a", 3000)+"\r\n")
	add(customer(strings.Repeat("ü", 15_000)), "X-Grove-Meta-Customer: !sha256:")
	for _, count := range []int{200, 400} {
		policies := []string{"shop"}
		for i := range count {
			policies = append(policies, fmt.Sprint("department-research-group-", i))
		}
		token := c.Create(c.Nodes[0], c.Root, map[string]any{"policies": policies, "meta": map[string]string{"customer": "acme"}})
		add(token, "X-Grove-Meta-Customer: acme\r\n")
		// The body fills the buffer in which HAProxy must add the headers.
		rows = append(rows, gatewayRequest{line: "POST /orders/new", token: token, body: strings.Repeat("a", 1<<17), status: 200, received: []string{"X-Grove-Meta-Customer: acme\r\n"}})
	}
	return rows
}

// check sends the request of a row, and compares both the answer and what the application got.
func (g *gateway) check(row gatewayRequest) {
	headers := row.headers
	switch row.token {
	case "":
		headers = append([]string{bearer(g.token)}, headers...)
	case noToken:
	default:
		headers = append([]string{bearer(row.token)}, headers...)
	}
	g.received.Store(nil)
	var a gatewayAnswer
	g.cluster.Await("a decision", func() bool { // there may be an election
		a = g.sendBody(row.line, headers, row.body)
		return a.status < 500 || row.status < 0
	})
	received := g.received.Load()
	fail := func(format string, args ...any) {
		g.t.Errorf("%.80q with %.80q: %s", row.line, row.headers, fmt.Sprintf(format, args...))
	}
	admitted := row.status == 200 || row.status == 101
	switch {
	case row.status > 0 && a.status != row.status || row.status == anyRefusal && a.status == 200:
		fail("got %d %.200q, want %d", a.status, a.body, row.status)
	case row.status != mayRefuse && admitted != (received != nil):
		fail("the application got a request: %t, want %t", received != nil, admitted)
	case !strings.Contains(a.header, row.answered) || strings.Contains(a.header, "Strict-Transport-Security"):
		fail("got the headers %q, want %q and no Strict-Transport-Security", a.header, row.answered)
	case row.status == 101 && a.body != websocketFrame:
		fail("got %q over the WebSocket, want the echo %q", a.body, websocketFrame)
	}
	if received == nil {
		return
	}
	for _, want := range row.received {
		if !strings.Contains(*received, want) {
			fail("the application got %.1000q, want %.80q", *received, want)
		}
	}
	for _, unwanted := range []string{"forged", "Authorization", "{http."} {
		if strings.Contains(*received, unwanted) {
			fail("the application got %.1000q, want no %q", *received, unwanted)
		}
	}
}
