package gatewayapi_test

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestGatewayFileNames(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken()
	for _, uri := range []string{
		"/files/20%25%20off.pdf", "/files/100%25", "/files/invoice%2342.pdf", "/files/invoice%20%2342.pdf", "/files/%23notes%23",
		"/files/why%3F.txt", "/files/Acme%20Inc.", "/files/Acme%20Inc./why%3F%23%25...", "/admin/docs/a%3F",
		"/files/saved%2520as.pdf", "/files/100%25face.txt", "/files/100%25accurate", "/files/caf%25C3%25A9",
	} {
		s.ThroughGateway(id, "GET", uri).Want(200)
	}
	for _, uri := range []string{
		"/Secret.", "/secret%20.", "/Secret%23x", "/Secret.%3Fx", "/secret%20%23x", "/a/private./", "/a/private%3F/x", "/admin../x", "/admin%3F",
		"/admin/docs./x", "/admin/help%23", "/admin/docs/..%3F", "/admin/docs/..%20%23", "/files/...", "/files/.%20./x",
		"/files/%252e%252e/admin/x", "/files/%25u002e", "/files/%25%32%65", "/files/a#b", "/files/a%2Fb",
		"/%2573ecret", "/secret%2520", "/sec%25faret", "/secret%2500", "/secret%253Fx", "/secret%253Bx", "/%252573ecret", "/files/%25c0%25ae%25c0%25ae/x",
		"/files/%25e0%2580%25ae./x", "/files/.%25fa./x", "/files/..%255Cx",
	} {
		s.ThroughGateway(id, "GET", uri).Want(403)
	}
}

func TestGatewayEncodedSlash(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop(obj{"allow_encoded_slash": true})
	id := s.ShopToken()
	for uri, want := range map[string]int{
		"/projects/team%2Fapp": 200, "/projects/team%2fapp/issues": 200, "/queues/%2F/mail": 200,
		"/admin%2Fx": 403, "/%2Fadmin/x": 403, "/admin.%2Fx": 403, "/a%2Fb/private": 403, "/admin/docs%2Fx": 403,
		"/a/..%2Fadmin/x": 403, "/a%2F..%2Fadmin/x": 403, "/a%252Fb": 403, "/a//b": 403,
	} {
		s.ThroughGateway(id, "GET", uri).Want(want)
	}
}

func TestGatewayDenyHoldsForTheOtherSpelling(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken()
	for _, c := range []struct {
		read, deny, uri string
		want            int
	}{
		{"orders/*", "orders", "/orders/", 403},
		{"orders/*", "orders", "/orders/7", 200},
		{"orders/*", "Orders", "/orders/", 403},
		{"orders/*", "orders*", "/orders/", 403},
		{"orders/*", "+", "/orders/", 403},
		{"orders/+", "orders", "/orders/", 403},
		{"orders/", "orders", "/orders/", 403},
		{"orders", "orders/", "/orders", 403},
		{"orders", "orders/*", "/orders", 403},
		{"+/+", "admin", "/admin/", 403},
		{"+", "admin/*", "/admin", 403},
		{"+/+", "+/admin/*", "/a/admin", 403},
		// Exceptions to a wider deny stay.
		{"orders", "*", "/orders", 200},
		{"orders/*", "*", "/orders/", 200},
		{"orders/*", "ord*", "/orders/", 200},
		{"admin/help", "admin/*", "/admin/help", 200},
	} {
		text := fmt.Sprintf("path \"app/shop/%s\" { capabilities = [\"read\"] }\npath \"app/shop/%s\" { capabilities = [\"deny\"] }", c.read, c.deny)
		s.Put(rootID, "sys/policies/acl/shop", obj{"policy": text})
		gateway, service := s.ThroughGateway(id, "GET", c.uri), s.Get(id, apitest.AuthorizePath+"?capability=read&path=app/shop"+c.uri)
		if gateway.Status != c.want || service.Status != c.want {
			t.Errorf("%+v: got %d for a gateway and %d for a service", c, gateway.Status, service.Status)
		}
	}
}

func TestGatewayRefusesOverrides(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken()
	for _, name := range []string{"X_HTTP_Method_Override", "x-http_method-override", "X.HTTP.Method.Override", "X_HTTP_METHOD", "x_method_override"} {
		s.ThroughGateway(id, "POST", "/x", name, "DELETE").Refused(403, "not allowed")
	}
	for query, want := range map[string]int{
		"_method=DELETE": 403, "a=1;_method=put": 403, "%5Fmethod=DELETE": 403, ".method=DELETE": 403, "_method=GET&_method=DELETE": 403,
		"_method=%44ELETE": 403, "X-HTTP-Method-Override=DELETE": 403, "_method=get": 200, "_method=": 200, "method=DELETE": 200, "pay_method=card": 200,
	} {
		s.ThroughGateway(id, "POST", "/x?"+query).Want(want)
	}
	for _, name := range []string{"X-Original-URL", "X-Rewrite-URL", "X_Original_URL"} {
		for _, other := range []string{"/admin/x", "https://shop.example/admin/x", "https://shop?/a%20b", "/a%20b?_method=DELETE", ""} {
			s.ThroughGateway(id, "GET", "/a%20b", name, other).Refused(403, "another resource")
		}
		s.ThroughGateway(id, "GET", "/a%20b?c", name, "https://shop.example/%61%20b?c").Want(200)
	}
	for host, want := range map[string]int{"shop.example:8080": 200, "": 200, "shop/admin/x?": 403, "shop?": 403, "shop#": 403} {
		s.ThroughGateway(id, "GET", "/x", "X-Original-Host", host).Want(want)
	}
}

func TestGatewayRefusesGroveHeadersOnRequest(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	for name, want := range map[string]int{"X-Grove-Meta-Role": 403, "x_grove_policies": 403, "X~Grove~Accessor": 403, "X-Groves": 200} {
		headers := []string{"X-Original-Method", "GET", "X-Original-URI", "/", name, "forged"}
		s.Call("GET", rootID, apitest.AuthorizePath+"/shop?refuse_grove_headers", nil, headers...).Want(want)
		s.Call("GET", rootID, apitest.AuthorizePath+"/shop", nil, headers...).Want(200)
	}
}

func TestGatewayIngressNginx(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken()
	ask := func(target string, headers ...string) *apitest.Response {
		return s.Call("GET", id, apitest.AuthorizePath+"/shop", nil, append(headers, "X-Original-Method", "GET", "X-Original-URL", target)...)
	}
	ask("https://shop.example/orders/7").Refused(403, "preset ingress-nginx")
	ask("https://shop.example/admin/x", "X-Original-URI", "/orders/7").Want(403)

	s.Post(rootID, apitest.ShopGateway, obj{"preset": "ingress-nginx"}).Want(204)
	ask("https://shop.example/admin/x", "X-Original-URI", "/orders/7").Want(403)
	for target, want := range map[string]int{
		"https://shop.example/orders/7?a=/b": 200, "http://[::1]:8080/": 200, "https://shop.example/admin/x": 403,
		"https://shop?/admin/x": 403, "https://shop#/admin/x": 403, "https://a@shop/x": 403, "https:///x": 403, "https://shop.example": 403,
		"https://shop.example/a/../admin/x": 403, "https://shop.example//x": 403, "ftp://shop.example/x": 403, "": 403,
	} {
		ask(target).Want(want)
	}

	a := s.Post(rootID, apitest.ShopGateway, obj{"path_prefix": "app/{host}", "request_id_header": "x-request-id"}).Want(200)
	if warnings, _ := a.At("warnings").(arr); len(warnings) != 2 {
		t.Errorf("got the warnings %q, want one for the host and one for the request ID", warnings)
	}
	ask("https://SHOP.example.com:8443/x", "X-Request-Id", "1").Want(200)
	ask("https://other/x", "X-Request-Id", "1", "X-Original-Host", "shop.example.com").Want(403)
}

func TestGatewayExtraMethods(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop(obj{"extra_methods": "PROPFIND:read,MKCOL:create,COPY:read,MOVE:delete", "path_prefix": "app/{host}"})
	s.Put(rootID, "sys/policies/acl/shop", obj{"policy": `
path "app/shop/*"      { capabilities = ["read"] }
path "app/shop/own/*"  { capabilities = ["read", "create", "update", "delete"] }
path "app/shop/drop/*" { capabilities = ["delete"] }`}).Want(204)
	id := s.ShopToken()
	for _, c := range []struct {
		method, uri, destination string
		want                     int
	}{
		{"PROPFIND", "/a", "", 200}, {"MKCOL", "/own/a/", "", 200}, {"MKCOL", "/a/", "", 403}, {"LOCK", "/own/a", "", 403},
		{"COPY", "/a", "/own/a", 200}, {"MOVE", "/own/a", "https://SHOP:443/own/b", 200},
		{"MOVE", "/a", "/own/a", 403}, {"MOVE", "/drop/a", "/own/a", 403}, {"COPY", "/own/a", "/a", 403}, {"COPY", "/own/a", "/own/../a", 403},
		{"COPY", "/a", "https://other/own/a", 403}, {"COPY", "/a", "//other/own/a", 403}, {"COPY", "/a", "own/a", 403}, {"COPY", "/a", "", 403},
	} {
		s.ThroughGateway(id, c.method, c.uri, "X-Original-Host", "shop", "Destination", c.destination).Want(c.want)
	}
	s.ThroughGateway(id, "COPY", "/a", "X-Original-Host", "shop").Refused(403, "Destination")
	for entries, want := range map[string]string{
		"propfind:read": "upper case", "PURGE": "PROPFIND:read", "PURGE:sudo": "PROPFIND:read", "DELETE:read": "always needs delete",
		"CONNECT:read": "tunnel", "LOCK:read,LOCK:update": "two entries",
	} {
		s.Post(rootID, apitest.ShopGateway, obj{"extra_methods": entries}).Refused(400, want)
	}
}

func TestGatewayPreflight(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	preflight := []string{"Origin", "https://app.example", "Access-Control-Request-Method", "PUT"}
	s.ThroughGateway("", "OPTIONS", "/x", preflight...).Want(401)

	s.Post(rootID, apitest.ShopGateway, obj{"allow_preflight": true}).Want(204)
	id := s.ShopToken(obj{"num_uses": 1})
	for _, token := range []string{"", id} {
		s.ThroughGateway(token, "OPTIONS", "/x", preflight...).Want(200).HasHeader("X-Grove-Accessor", "").HasHeader("X-Grove-Display-Name", "")
	}
	s.WantUses(id, 1)
	s.ThroughGateway("", "OPTIONS", "/x", preflight[:2]...).Want(401)
	s.ThroughGateway("", "OPTIONS", "/x", preflight[2:]...).Want(401)
	s.ThroughGateway("", "GET", "/x", preflight...).Want(401)
	s.ThroughGateway("", "OPTIONS", "/x", append(preflight, "Upgrade", "websocket")...).Want(401)
	s.ThroughGateway("", "OPTIONS", "/x", append(preflight, "Sec-WebSocket-Key", "a")...).Want(401)
	s.ThroughGateway("", "OPTIONS", "/x?_method=GET", preflight...).Want(401)
	s.ThroughGateway("", "OPTIONS", "/../x", preflight...).Want(403)
	s.ThroughGateway("", "OPTIONS", "/x", append(preflight, "X-HTTP-Method-Override", "GET")...).Want(403)
}

func TestGatewayOptionsWaitForTheClusterVersion(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: 3})
	s.Post(rootID, apitest.ShopGateway, obj{"preset": "nginx"}).Want(204)
	s.Post(rootID, apitest.ShopGateway, s.Get(rootID, apitest.ShopGateway).Is("data.allow_preflight", false).Is("data.extra_methods", arr{}).At("data")).Want(204)
	var settings setting.Table
	s.Store.View(func(m *fsm.Machine) { settings = m.Settings() })
	if stored, _ := settings.Get("gateway/shop"); !bytes.HasSuffix(stored, []byte(`"charge":true}`)) {
		t.Errorf("stored %s, want no key that version 3 lacks", stored)
	}
	options := []obj{{"preset": "ingress-nginx"}, {"allow_preflight": true}, {"allow_encoded_slash": true}, {"extra_methods": "LOCK:update"}}
	for _, option := range options {
		s.Post(rootID, apitest.ShopGateway, option).Refused(400, "cluster version 4")
	}
	s.RaiseClusterVersion()
	for _, option := range options {
		s.Post(rootID, apitest.ShopGateway, option).Want(204)
	}
	s.Get(rootID, apitest.ShopGateway).Is("data.allow_preflight", true).Is("data.allow_encoded_slash", true).Is("data.extra_methods", arr{"LOCK:update"})
}

func TestGatewayKeepsAnExplicitChargeFalse(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id, uses := s.ShopToken(obj{"num_uses": 9}), 9
	for _, step := range []struct {
		change  obj
		charges bool
	}{
		{obj{"charge": false}, false},
		{obj{"audience": "shop"}, false},
		{obj{"charge": true}, true},
		{obj{"charge": "false"}, false},
		{obj{"charge": ""}, true},
		{obj{"charge": false}, false},
		{obj{"charge": nil}, true},
	} {
		s.Post(rootID, apitest.ShopGateway, step.change).Want(204)
		read := s.Get(rootID, apitest.ShopGateway).Is("data.charge", step.charges)
		s.Post(rootID, apitest.ShopGateway, read.At("data")).Want(204)
		s.ThroughGateway(id, "GET", "/").Want(200)
		if step.charges {
			uses--
		}
		s.WantUses(id, uses)

		var stored []byte
		s.Store.View(func(m *fsm.Machine) { stored, _ = m.Settings().Get("gateway/shop") })
		if want := fmt.Sprintf(`"charge":%t`, step.charges); !bytes.Contains(stored, []byte(want)) {
			t.Errorf("after %v: stored %s, want %s for the nodes of earlier releases", step.change, stored, want)
		}
	}
}

func TestGatewayHeadersAreBounded(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop(obj{"response_headers": "policies,meta.customer,meta.a,meta.b"})
	digest := func(encoded string) string { return fmt.Sprintf("!sha256:%x", sha256.Sum256([]byte(encoded))) }
	ask := func(fields obj) *apitest.Response { return s.ThroughGateway(s.ShopToken(fields), "GET", "/").Want(200) }
	a, b := strings.Repeat("a", 1500), strings.Repeat("é", 300)

	ask(obj{"meta": obj{"a": a + a}}).HasHeader("X-Grove-Meta-A", a+a)
	ask(obj{"meta": obj{"customer": "acme", "a": a, "b": b}}).
		HasHeader("X-Grove-Meta-Customer", "acme").HasHeader("X-Grove-Meta-A", a).HasHeader("X-Grove-Meta-B", digest(url.QueryEscape(b)))
	ask(obj{"meta": obj{"customer": digest(a)}}).HasHeader("X-Grove-Meta-Customer", digest(url.QueryEscape(digest(a))))

	policies := []string{}
	for i := range 250 {
		policies = append(policies, fmt.Sprintf("department-research-group-%03d", i))
	}
	policies = append(policies, "shop")
	ask(obj{"policies": policies[100:]}).HasHeader("X-Grove-Policies", strings.Join(policies[100:], ","))
	ask(obj{"policies": policies}).HasHeader("X-Grove-Policies", digest(strings.Join(policies, ",")))
}

func TestGatewayDenialHeaders(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken()
	for _, a := range []*apitest.Response{s.ThroughGateway("", "GET", "/"), s.ThroughGateway(id, "GET", "/admin/x"), s.ThroughGateway(id, "GET", "/.."), s.Get("", apitest.ReadOrder)} {
		a.HasHeader("Strict-Transport-Security").HasHeader("Cache-Control", "no-store")
	}
	s.LockTeam(obj{"reason": ""}).Want(200)
	s.ThroughGateway(id, "GET", "/").Refused(401, "the token is locked").HasHeader("WWW-Authenticate", `Bearer realm="grove", error="invalid_token"`)
	s.LockTeam(obj{"reason": `5 € "unpaid" \ 10%`}).Want(200)
	for _, a := range []*apitest.Response{s.ThroughGateway(id, "GET", "/"), s.Get(id, apitest.ReadOrder)} {
		a.Refused(401, `the token is locked: 5 € "unpaid" \ 10%`).HasHeader("WWW-Authenticate",
			`Bearer realm="grove", error="invalid_token", error_description="the token is locked: 5 %E2%82%AC %22unpaid%22 %5C 10%25"`)
	}
	if got := s.Get(rootID, "sys/metrics?format=prometheus").Raw; !strings.Contains(got, `_count{code="401",route="sys/grove/authorize"} 5`) {
		t.Errorf("got the metrics %s, want five times 401", got)
	}
}

func TestGatewayRefusalsAreAudited(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.OpenShop(obj{"token_from": "query:key", "client_address_header": "X-Real-IP", "trusted_addresses": "192.0.2.1"})
	s.Enable("f", s.File)
	id := s.ShopToken(obj{"display_name": "amy"})
	for _, c := range []struct{ remote, method, path, header, want string }{
		{"192.0.2.1:1", "GET", "/orders/../admin", "Accept", "GET /orders/../admin"},
		{"192.0.2.1:1", "PURGE", "/orders/7", "Accept", "PURGE /orders/7"},
		{"192.0.2.1:1", "POST", "/orders/7", "X-Method-Override", "POST /orders/7"},
		{"192.0.2.1:1", "GET", strings.Repeat("/a", 10_000), "Accept", "GET " + strings.Repeat("/a", 512)},
		{"192.0.2.2:1", "GET", "/..", "Accept", "GET /.."},
	} {
		s.Remote = c.remote
		s.ThroughGateway("", c.method, c.path+"?key="+id, "X-Real-IP", "198.51.100.7", c.header, "x").Want(403)
		record, _ := s.Last()
		hasClient := record["request.data.client_address"] == "198.51.100.7"
		if record["request.data.original_request"] != c.want || record["auth.display_name"] != "token-amy" || hasClient != (c.remote == "192.0.2.1:1") ||
			record["auth.policy_results.allowed"] != false || strings.Contains(fmt.Sprint(record), id) {
			t.Errorf("got %v, want %.40q, the token's name without its ID, and the client of a trusted gateway", record, c.want)
		}
	}
}

func TestGatewayAtAListenerWithProxies(t *testing.T) {
	t.Parallel()
	const gateway, balancer, stranger = "192.0.2.1", "192.0.2.2", "192.0.2.3"
	s := apitest.NewServer(t).OpenShop(obj{"client_address_header": "X-Real-IP", "trusted_addresses": gateway})
	s.Post(rootID, "auth/token/roles/office", obj{"token_bound_cidrs": "10.0.0.0/8"}).Want(204)
	bound := s.Post(rootID, "auth/token/create/office", obj{"policies": arr{"shop"}}).Text("auth.client_token")
	free, api := s.ShopToken(), s.Handler
	for _, c := range []struct {
		name, proxy, peer, forwardedFor, id string
		want                                int
	}{
		{"the proxy, without the header", gateway, gateway, "", bound, 200},
		{"the proxy, with its client", gateway, gateway, "10.0.0.7", bound, 200},
		{"the proxy, with a header of its client", gateway, gateway, "unknown", free, 200},
		{"the proxy, passing on a stranger's check", gateway, gateway, stranger, bound, 401},
		{"no proxy, without the header", balancer, gateway, "", bound, 200},
		{"no proxy, with the header", balancer, gateway, stranger, bound, 200},
		{"behind the proxy", balancer, balancer, "10.0.0.7, " + gateway, bound, 200},
		{"a stranger behind the proxy", balancer, balancer, gateway + ", " + stranger, free, 403},
		{"a stranger who names the gateway", balancer, stranger, gateway, free, 403},
	} {
		proxies := httpapi.Proxies{Addresses: []string{c.proxy}, RejectNotPresent: true, RejectNotAuthorized: true}
		s.Handler, s.Remote = proxies.Handler(api), c.peer+":1"
		if got := s.ThroughGateway(c.id, "GET", "/", "X-Real-IP", "10.0.0.7", "X-Forwarded-For", c.forwardedFor); got.Status != c.want {
			t.Errorf("%s: got %d %s, want %d", c.name, got.Status, got.Raw, c.want)
		}
		s.Get("", "sys/health").Want(200)
		s.Get(free, apitest.ReadOrder).Refused(400, "missing x-forwarded-for")
	}
}

func TestBearerSchemeIgnoresCase(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	for scheme, want := range map[string]bool{"Bearer ": true, "bearer ": true, "BEARER   ": true, "Bearer": false, "Bearers ": false} {
		for _, a := range []*apitest.Response{
			s.Call("GET", "", "auth/token/lookup-self", nil, "Authorization", scheme+rootID),
			s.Call("GET", "", apitest.ReadOrder, nil, "Authorization", scheme+rootID),
			s.Call("POST", "", "sys/grove/oauth2/introspect", obj{"token": "x"}, "Authorization", scheme+rootID),
			s.ThroughGateway("", "GET", "/", "Authorization", scheme+rootID),
		} {
			if (a.Status == 200) != want {
				t.Errorf("%s with %q: got %d, want success: %t", a.What, scheme, a.Status, want)
			}
		}
	}
}
