package httpapi

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/receipt"
)

const (
	authorizePath = "sys/grove/authorize"
	readOrder     = authorizePath + "?path=app/shop/orders/7&capability=read"
	chargeOrder   = readOrder + "&charge=true&request_id="
	shopGateway   = "sys/grove/gateways/shop"
	shopPolicy    = `
path "app/shop/*"             { capabilities = ["read", "create", "list"] }
path "app/shop/admin/*"       { capabilities = ["deny"] }
path "app/shop/admin/help"    { capabilities = ["read"] }
path "app/shop/admin/docs/*"  { capabilities = ["read"] }
path "app/shop/Secret"        { capabilities = ["deny"] }
path "app/shop/+/private"     { capabilities = ["deny"] }
path "app/shop/prices"        { capabilities = ["read"] }
path "app/shop.example.com/*" { capabilities = ["read"] }
path "app/shop/form"          { capabilities = ["read"], denied_parameters = { "all" = [] } }
path "app/shop/wrapped"       { capabilities = ["read"], max_wrapping_ttl = "1m" }`
)

// openShop writes the policy and the gateway "shop".
func (s *server) openShop(gateway ...obj) *server {
	s.Helper()
	s.raiseClusterVersion()
	s.put(rootID, "sys/policies/acl/shop", obj{"policy": shopPolicy}).want(204)
	s.post(rootID, shopGateway, merged(obj{"preset": "nginx"}, gateway...)).want(204)
	return s
}

func (s *server) shopToken(more ...obj) string {
	s.Helper()
	return s.teamToken(merged(obj{"policies": arr{"shop"}, "no_default_policy": true}, more...))
}

// throughGateway asks as nginx does. headers are pairs, and may repeat a name.
func (s *server) throughGateway(id, method, uri string, headers ...string) *answer {
	r, w := httptest.NewRequest("GET", "/v1/"+authorizePath+"/shop", nil), httptest.NewRecorder()
	r.RemoteAddr = s.remote
	for pair := range slices.Chunk(append([]string{"X-Vault-Token", id, "X-Original-Method", method, "X-Original-URI", uri}, headers...), 2) {
		r.Header.Add(pair[0], pair[1])
	}
	s.handler.ServeHTTP(w, r)
	a := &answer{T: s.T, what: fmt.Sprintf("%s %.80q %.80q", method, uri, headers), status: w.Code, header: w.Header(), raw: w.Body.String()}
	json.Unmarshal(w.Body.Bytes(), &a.body) // a 200 has no body
	return a
}

func (a *answer) hasHeader(name string, want ...string) *answer {
	a.Helper()
	if got := a.header.Values(name); !slices.Equal(got, want) {
		a.Errorf("%s: header %s is %q, want %q", a.what, name, got, want)
	}
	return a
}

func TestCheckAnswersQuestions(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop()
	id := s.shopToken(obj{"num_uses": 2})
	s.get(id, readOrder).want(200).is("data.allowed", true).hasHeader("X-Grove-Display-Name", "token")
	s.get(s.shopToken(obj{"type": "batch"}), chargeOrder+"1").want(200)
	s.get(id, authorizePath+"?path=app/shop/x&capability=delete&charge=true").want(403).hasHeader("X-Grove-Accessor")
	s.get("", readOrder).want(401).hasHeader("WWW-Authenticate", `Bearer realm="grove"`)
	s.get(s.teamToken(), authorizePath+"?path=auth/token/lookup-self&capability=read").want(200)

	yes, no := obj{"path": "app/shop", "capability": "list"}, obj{"path": "sys/audit", "capability": "sudo"}
	a := s.post(id, authorizePath, obj{"questions": arr{yes, no}, "charge": true}).want(200).is("data.allowed", false)
	s.wantUses(id, 2)
	s.post(id, authorizePath, obj{"questions": arr{yes, yes}, "charge": true}).is("data.allowed", true).is("data.token.num_uses", 1)
	a.is("data.results", arr{merged(yes, obj{"allowed": true}), merged(no, obj{"allowed": false})}).is("data.token.meta.team", "a")
}

func TestCheckRefusesInvalidTokensOnALaggingReplica(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop()
	other := obj{"meta": obj{"team": "b"}}
	expired, revoked := s.shopToken(other, obj{"ttl": 1}), s.shopToken(other)
	wrapping := s.call("GET", rootID, "auth/token/lookup-self", nil, wrapHeader, "1h").text("wrap_info.token")
	ids := []string{revoked, expired, wrapping, s.shopToken(), s.shopToken(obj{"type": "batch"}), "unknown", "hvb.unknown"}
	s.clock = s.clock.Add(time.Minute)
	s.lockTeam(obj{"reason": ""}).want(200)
	s.store.lagging = true
	s.post(rootID, "auth/token/revoke", obj{"token": revoked}).want(204)
	for _, id := range ids {
		s.throughGateway(id, "GET", "/", "X-Grove-Consistency", "stale").want(401)
		s.get(id, chargeOrder+"1").want(401).hasHeader("WWW-Authenticate", `Bearer realm="grove", error="invalid_token"`)
	}
	s.store.barrier = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	s.throughGateway(rootID, "GET", "/").want(503)
}

func TestCheckRefusesInvalidFields(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	one := obj{"path": "app/x", "capability": "read"}
	for want, change := range map[string]obj{
		"is empty": {"path": ""}, "dot segment": {"path": "app/a/../b"}, "empty segment": {"path": "/app/x"},
		"control character": {"path": "app/\n"}, "want create, read": {"capability": "deny"}, `unknown field "token"`: {"token": "x"},
		"not an IP address": {"client_address": "host"}, "at most 255": {"request_id": strings.Repeat("x", 256)}, "either": {"questions": arr{one}},
	} {
		s.post(rootID, authorizePath, merged(obj{}, one, change)).refused(400, want)
	}
	for _, questions := range []any{arr{}, "x", arr{1}, arr{obj{"path": 1, "capability": "read"}}, slices.Repeat(arr{one}, 101)} {
		s.post(rootID, authorizePath, obj{"questions": questions}).refused(400, "question")
	}
	s.get(rootID, readOrder+"&path=app/y").want(400)
	s.post(rootID, authorizePath+"?charge=true", one).refused(400, "in the body")
	s.call("GET", rootID, readOrder, nil, wrapHeader, "60").refused(400, "wrapped")
	s.call("GET", rootID, chargeOrder, nil, "Idempotency-Key", "k").refused(400, "request_id")
	s.delete(rootID, authorizePath).want(405)
	s.get(s.token(obj{"num_uses": 1}), chargeOrder+"1").refused(400, "cluster version 2")
}

func TestCheckChargesOncePerRequestID(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop()
	id := s.shopToken(obj{"num_uses": 6})
	s.store.lagging = true
	for _, step := range []struct {
		wait         time.Duration
		path         string
		status, left int
	}{
		{0, chargeOrder, 200, 5},
		{0, chargeOrder, 200, 4},
		{0, chargeOrder + "a", 200, 3},
		{receipt.Lifetime - time.Second, chargeOrder + "a", 200, 3},
		{0, strings.Replace(chargeOrder, "/7", "/8", 1) + "a", 200, 2},
		{time.Second, chargeOrder + "a", 200, 1},
		{0, chargeOrder + "last", 200, -1},
		{0, chargeOrder + "last", 200, -1},
		{0, chargeOrder + "a", 200, -1},
		{0, chargeOrder + "new", 401, -1},
		{0, readOrder + "&request_id=last", 401, -1},
		{receipt.Lifetime, chargeOrder + "last", 401, -1},
	} {
		s.clock = s.clock.Add(step.wait)
		s.get(id, step.path).want(step.status)
		s.wantUses(id, step.left)
	}
}

func TestCheckRefusesARepeatAfterAccessHasEnded(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop()
	for _, uses := range []int{1, 2} {
		for _, end := range []struct{ path, body string }{
			{"auth/token/revoke", `{"token":"TOKEN"}`},
			{"auth/token/revoke", `{"token":"PARENT"}`},
			{"auth/token/revoke-accessor", `{"accessor":"ACCESSOR"}`},
			{"sys/leases/revoke-prefix/auth/token/create", `{}`},
			{"sys/grove/tokens/revoke", `{"filter":"\"shop\" in policies"}`},
			{teamLockPath, `{"filter":"accessor == \"ACCESSOR\""}`},
			{}, // expiry
		} {
			s.clock = s.clock.Add(time.Second) // a revocation by filter also covers last uses at its own instant
			parent := s.token(obj{})
			created := s.post(parent, "auth/token/create", obj{"policies": arr{"shop"}, "num_uses": uses, "ttl": 5})
			id := created.text("auth.client_token")
			s.get(id, chargeOrder+"a").want(200)
			s.get(id, chargeOrder+"a").want(200)
			if end.path == "" {
				s.clock = s.clock.Add(5 * time.Second)
			} else {
				s.post(rootID, end.path, strings.NewReplacer("TOKEN", id, "PARENT", parent, "ACCESSOR", created.text("auth.accessor")).Replace(end.body))
			}
			if got := s.get(id, chargeOrder+"a").status; got != 401 {
				t.Errorf("%d uses, after %v: got %d, want 401", uses, end, got)
			}
		}
	}
}

func TestCheckHoldsBoundCIDRs(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop()
	s.post(rootID, "auth/token/roles/office", obj{"token_bound_cidrs": "10.0.0.0/8"}).want(204)
	id := s.post(rootID, "auth/token/create/office", obj{"policies": arr{"shop"}}).text("auth.client_token")
	s.remote = "10.0.0.1:1"
	s.get(id, readOrder).want(200)
	s.get(id, readOrder+"&client_address=192.0.2.9").want(401)
	s.throughGateway(id, "GET", "/", "X-Forwarded-For", "10.0.0.2").want(401)
	s.remote = "192.0.2.1:1"
	s.get(id, readOrder+"&client_address=10.0.0.2").want(401)
	s.get(id, readOrder+"&client_address=10.0.0.2&gateway=shop").want(401)

	s.post(rootID, shopGateway, obj{"client_address_header": "X-Forwarded-For", "trusted_addresses": "192.0.2.1"}).want(204)
	s.get(id, readOrder+"&client_address=10.0.0.2&gateway=shop").want(200)
	for list, want := range map[string]int{"10.0.0.2": 200, "x, 10.0.0.2:80": 200, "10.0.0.2, 192.0.2.9": 401, "unix:": 401} {
		s.throughGateway(id, "GET", "/", "X-Forwarded-For", list).want(want)
	}
	s.throughGateway(id, "GET", "/", "X-Forwarded-For", "10.0.0.2", "X-Forwarded-For", "192.0.2.9").want(403)
	s.remote = "192.0.2.9:1"
	s.throughGateway(id, "GET", "/", "X-Forwarded-For", "10.0.0.2").refused(403, "trusted_addresses")
}

func TestGatewayPathsNeverGiveMore(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop()
	id := s.shopToken()
	for _, uri := range []string{"/", "/orders/7/", "/Orders/a%20b.pdf?x=/../%zz", "/caf%C3%A9", "/.well-known/x", "/admin/help", "/admin/docs/", "/prices/"} {
		s.throughGateway(id, "GET", uri).want(200)
	}
	for _, uri := range []string{
		"/admin/x", "/admin", "/ADMIN/x", "/adm%C4%B1n/x", "/%61dmin/x", "/%2561dmin/x", "/%u0061dmin/x", "/secret", "/Secret/", "/SECRET/", "/a/private/",
		"//admin/x", "/./admin/x", "/a/../admin/x", "/a/%2e%2E/admin/x", "/a/..;/admin/x", "/../other/x", "/admin/docs/..", "/admin/DOCS/x",
		"/admin%2fdocs/x", `/admin\x`, "/admin%5Cx", "/admin;a/x", "/admin./x", "/admin%20/x", "/admin%00/x", "/admin%09/x", "/a/%c0%ae%c0%ae/admin/x",
		"/Secret#x", "/Secret%3Fx", "/a, /admin/x", "", "*", "x", ".example.com/x", "http://host/admin/x", "/" + strings.Repeat("a", 8192),
		"/form", "/wrapped",
	} {
		s.throughGateway(id, "GET", uri).want(403)
	}
	for _, uri := range []string{"/prices", "/prices/", "/PRICES"} {
		s.throughGateway(id, "POST", uri).want(403)
	}
	for method, want := range map[string]int{"HEAD": 200, "POST": 200, "PUT": 403, "PATCH": 403, "DELETE": 403, "get": 403, "CONNECT": 403, "": 403} {
		s.throughGateway(id, method, "/x").want(want)
	}
	s.post(rootID, shopGateway, obj{"path_prefix": "app/{host}"}).want(204)
	for host, want := range map[string]int{"SHOP.example.com.:443": 200, "other": 403, "shop/x": 403, "shop:1@other": 403, "shop,other": 403, "..": 403, "": 403} {
		s.throughGateway(id, "GET", "/x", "X-Original-Host", host).want(want)
	}
}

func TestGatewayHeadersNeverGiveMore(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop(obj{"charge": true})
	id := s.shopToken(obj{"num_uses": 3})
	s.throughGateway(id, "GET", "/admin/x", "X-Forwarded-Uri", "/").want(403)
	s.throughGateway(id, "DELETE", "/", "X-Forwarded-Method", "GET").want(403)
	s.throughGateway(id, "GET", "/", "X-Original-URI", "/admin/x").refused(403, "exactly once")
	s.throughGateway(id, "GET", "/", "X-Original-Method", "DELETE").refused(403, "exactly once")
	s.throughGateway(id, "POST", "/", "X-HTTP-Method-Override", "DELETE").want(403)
	s.throughGateway(id, "GET", "/", "X-Vault-Token", rootID).refused(401, "different tokens")
	s.throughGateway(id, "GET", "/", "Authorization", "Bearer "+rootID).refused(401, "different tokens")
	s.throughGateway(id+strings.Repeat("x", 60_000), "GET", "/").want(401)
	for _, name := range []string{"/shop", "/", "/other", "/shop/x", "/../authorize"} {
		s.get(id, authorizePath+name+"?path=app/shop/x&capability=read").want(403)
	}
	for _, method := range []string{"GET", "OPTIONS"} {
		s.call(method, id, authorizePath+"/shop?list=true&charge=false&request_id=1", "{", "X-Original-Method", "GET", "X-Original-URI", "/",
			"X-Request-Id", "1", "Idempotency-Key", "1", wrapHeader, "60", "X-Vault-Index", "999999", "X-Vault-Namespace", "x").want(200)
	}
	s.wantUses(id, 1)

	s.post(rootID, shopGateway, obj{"request_id_header": "x-request-id"}).want(204)
	s.throughGateway(id, "GET", "/", "X-Request-Id", strings.Repeat("1", 256)).want(403)
	for range 2 {
		s.throughGateway(id, "GET", "/", "X-Request-Id", "1").want(200)
	}
	s.throughGateway(id, "GET", "/", "X-Request-Id", "2").want(401)
}

func TestGatewayTokenSourcesAndResponseHeaders(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop(obj{"token_from": "bearer,cookie:sid,query:key,header:x-api-key", "response_headers": "policies,meta.user_name,meta.absent"})
	id := s.shopToken(obj{"meta": obj{"user_name": "é +\r\nX: 1"}})
	s.throughGateway(id, "GET", "/").refused(401, "missing token")
	s.throughGateway("", "GET", "/", "Cookie", "a=b; sid="+id).want(200)
	s.throughGateway("", "GET", "/", "Cookie", "sid="+id+"; sid=x").want(401)
	s.throughGateway("", "GET", "/", "Authorization", "bearer "+id).want(200)
	s.throughGateway("", "GET", "/", "X-Api-Key", id).want(200)
	s.throughGateway("", "GET", "/?key="+id).want(200).hasHeader("X-Grove-Policies", "shop").hasHeader("X-Grove-Accessor").
		hasHeader("X-Grove-Meta-User-Name", "%C3%A9%20%2B%0D%0AX%3A%201").hasHeader("X-Grove-Meta-Absent", "")
}

func TestGatewayConfiguration(t *testing.T) {
	t.Parallel()
	s := newServer(t).openShop(obj{"charge": true})
	for want, body := range map[string]obj{
		"want nginx": {"preset": "apache"}, "set preset": {"preset": ""}, "below app/": {"path_prefix": "sys"}, "wildcards": {"path_prefix": "app/*"},
		"path_prefix": {"path_prefix": "app/../sys"}, "name of a header": {"uri_header": "a b"}, "needs trusted": {"client_address_header": "X-Real-Ip"},
		"trusted_addresses:": {"trusted_addresses": "lb"}, "want bearer": {"token_from": "cookie"}, "needs an entry": {"token_from": arr{}},
		"meta.KEY": {"response_headers": "id"}, "two entries": {"response_headers": "meta.a_b,meta.a-b"}, "unknown field": {"chrage": true},
		"takes no": {"preset": "envoy", "uri_header": "X-Uri"},
	} {
		s.post(rootID, shopGateway, body).refused(400, want)
	}
	for _, preset := range []string{"envoy", "caddy"} {
		s.post(rootID, shopGateway, obj{"preset": preset}).want(204)
		s.post(rootID, shopGateway, s.get(rootID, shopGateway).at("data")).want(204)
		s.throughGateway(rootID, "GET", "/").want(403)
	}
	s.get(rootID, shopGateway).is("data.uri_header", "X-Forwarded-Uri").is("data.charge", true)
	s.list(rootID, "sys/grove/gateways").is("data.keys", arr{"shop"})
	s.delete(rootID, shopGateway).want(204)
	s.get(rootID, shopGateway).want(404)
	s.throughGateway(rootID, "GET", "/").refused(403, "not configured")
}

func TestCheckIsAudited(t *testing.T) {
	t.Parallel()
	s := newAuditedServer(t)
	s.openShop(obj{"token_from": "query:key"})
	s.enable("f", s.file)
	id := s.shopToken()
	for path, allowed := range map[string]bool{"/orders/7": true, "/admin/x": false} {
		s.throughGateway("", "GET", path+"?key="+id)
		record, response := s.last()
		if text := fmt.Sprint(record, response); strings.Contains(text, id) || !strings.Contains(text, "read app/shop"+path) || record["auth.policy_results.allowed"] != allowed {
			t.Errorf("records %s, want the question, allowed=%t and no token", text, allowed)
		}
	}
}
