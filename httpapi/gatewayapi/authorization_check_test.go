package gatewayapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestCheckAnswersQuestions(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken(obj{"num_uses": 2})
	s.Get(id, apitest.ReadOrder+"&charge=false").Want(200).Is("data.allowed", true).HasHeader("X-Grove-Display-Name", "token")
	s.Get(s.ShopToken(obj{"type": "batch"}), apitest.ChargeOrder+"1").Want(200)
	s.Get(id, apitest.AuthorizePath+"?path=app/shop/x&capability=delete").Want(403).HasHeader("X-Grove-Accessor")
	s.Get("", apitest.ReadOrder).Want(401).HasHeader("WWW-Authenticate", `Bearer realm="grove"`)
	s.Get(s.TeamToken(), apitest.AuthorizePath+"?path=auth/token/lookup-self&capability=read").Want(200)

	yes, no := obj{"path": "app/shop", "capability": "list"}, obj{"path": "sys/audit", "capability": "sudo"}
	a := s.Post(id, apitest.AuthorizePath, obj{"questions": arr{yes, no}}).Want(200).Is("data.allowed", false)
	s.WantUses(id, 2)
	s.Post(id, apitest.AuthorizePath, obj{"questions": arr{yes, yes}}).Is("data.allowed", true).Is("data.token.num_uses", 1)
	a.Is("data.results", arr{apitest.Merged(yes, obj{"allowed": true}), apitest.Merged(no, obj{"allowed": false})}).Is("data.token.meta.team", "a")
}

func TestCheckRefusesInvalidTokensOnALaggingReplica(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	other := obj{"meta": obj{"team": "b"}}
	expired, revoked := s.ShopToken(other, obj{"ttl": 1}), s.ShopToken(other)
	wrapping := s.Call("GET", rootID, "auth/token/lookup-self", nil, apitest.WrapHeader, "1h").Text("wrap_info.token")
	ids := []string{revoked, expired, wrapping, s.ShopToken(), s.ShopToken(obj{"type": "batch"}), "unknown", "hvb.unknown"}
	s.Clock = s.Clock.Add(time.Minute)
	s.LockTeam(obj{"reason": ""}).Want(200)
	s.Store.Lagging = true
	s.Post(rootID, "auth/token/revoke", obj{"token": revoked}).Want(204)
	for _, id := range ids {
		s.ThroughGateway(id, "GET", "/", "X-Grove-Consistency", "stale").Want(401)
		s.Get(id, apitest.ChargeOrder+"1").Want(401).HasHeader("WWW-Authenticate", `Bearer realm="grove", error="invalid_token"`)
	}
	s.Store.BarrierError = func() error { return fsm.Errorf(fsm.Unavailable, "no leader") }
	s.ThroughGateway(rootID, "GET", "/").Want(503)
}

func TestCheckRefusesInvalidFields(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	one := obj{"path": "app/x", "capability": "read"}
	for want, change := range map[string]obj{
		"is empty": {"path": ""}, "dot segment": {"path": "app/a/../b"}, "empty segment": {"path": "/app/x"},
		"control character": {"path": "app/\n"}, "want create, read": {"capability": "deny"}, `unknown field "token"`: {"token": "x"},
		"not an IP address": {"client_address": "host"}, "at most 255": {"request_id": strings.Repeat("x", 256)}, "either": {"questions": arr{one}},
	} {
		s.Post(rootID, apitest.AuthorizePath, apitest.Merged(obj{}, one, change)).Refused(400, want)
	}
	for _, questions := range []any{arr{}, "x", arr{1}, arr{obj{"path": 1, "capability": "read"}}, slices.Repeat(arr{one}, 1001)} {
		s.Post(rootID, apitest.AuthorizePath, obj{"questions": questions}).Refused(400, "question")
	}
	s.Get(rootID, apitest.ReadOrder+"&path=app/y").Want(400)
	s.Post(rootID, apitest.AuthorizePath+"?charge=true", one).Refused(400, "in the body")
	s.Call("GET", rootID, apitest.ReadOrder, nil, apitest.WrapHeader, "60").Refused(400, "wrapped")
	s.Call("GET", rootID, apitest.ReadOrder, nil, "Idempotency-Key", "k").Want(200) // nothing is charged
	s.Call("GET", s.Token(obj{"num_uses": 1}), apitest.ReadOrder, nil, "Idempotency-Key", "k").Refused(400, "request_id")
	s.Delete(rootID, apitest.AuthorizePath).Want(405)
	s.Get(s.Token(obj{"num_uses": 1}), apitest.ChargeOrder+"1").Refused(400, "cluster version 2")
}

func TestCheckChargesOncePerRequestID(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken(obj{"num_uses": 6})
	s.Store.Lagging = true
	for _, step := range []struct {
		wait         time.Duration
		path         string
		status, left int
	}{
		{0, apitest.ChargeOrder, 200, 5},
		{0, apitest.ChargeOrder, 200, 4},
		{0, apitest.ChargeOrder + "a", 200, 3},
		{receipt.Lifetime - time.Second, apitest.ChargeOrder + "a", 200, 3},
		{0, strings.Replace(apitest.ChargeOrder, "/7", "/8", 1) + "a", 200, 2},
		{time.Second, apitest.ChargeOrder + "a", 200, 1},
		{0, apitest.ChargeOrder + "last", 200, -1},
		{0, apitest.ChargeOrder + "last", 200, -1},
		{0, apitest.ChargeOrder + "a", 200, -1},
		{0, apitest.ChargeOrder + "new", 401, -1},
		{0, apitest.ReadOrder + "&charge=false&request_id=last", 401, -1},
		{receipt.Lifetime, apitest.ChargeOrder + "last", 401, -1},
	} {
		s.Clock = s.Clock.Add(step.wait)
		s.Get(id, step.path).Want(step.status)
		s.WantUses(id, step.left)
	}
}

func TestCheckRefusesARepeatAfterAccessHasEnded(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	for _, uses := range []int{1, 2} {
		for _, end := range []struct{ path, body string }{
			{"auth/token/revoke", `{"token":"TOKEN"}`},
			{"auth/token/revoke", `{"token":"PARENT"}`},
			{"auth/token/revoke-accessor", `{"accessor":"ACCESSOR"}`},
			{"sys/leases/revoke-prefix/auth/token/create", `{}`},
			{"sys/grove/tokens/revoke", `{"filter":"\"shop\" in policies"}`},
			{apitest.TeamLockPath, `{"filter":"accessor == \"ACCESSOR\""}`},
			{}, // expiry
		} {
			s.Clock = s.Clock.Add(time.Second) // a revocation by filter also covers last uses at its own instant
			parent := s.Token(obj{})
			created := s.Post(parent, "auth/token/create", obj{"policies": arr{"shop"}, "num_uses": uses, "ttl": 5})
			id := created.Text("auth.client_token")
			s.Get(id, apitest.ChargeOrder+"a").Want(200)
			s.Get(id, apitest.ChargeOrder+"a").Want(200)
			if end.path == "" {
				s.Clock = s.Clock.Add(5 * time.Second)
			} else {
				s.Post(rootID, end.path, strings.NewReplacer("TOKEN", id, "PARENT", parent, "ACCESSOR", created.Text("auth.accessor")).Replace(end.body))
			}
			if got := s.Get(id, apitest.ChargeOrder+"a").Status; got != 401 {
				t.Errorf("%d uses, after %v: got %d, want 401", uses, end, got)
			}
		}
	}
}

func TestCheckHoldsBoundCIDRs(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	s.Post(rootID, "auth/token/roles/office", obj{"token_bound_cidrs": "10.0.0.0/8"}).Want(204)
	id := s.Post(rootID, "auth/token/create/office", obj{"policies": arr{"shop"}}).Text("auth.client_token")
	s.Remote = "10.0.0.1:1"
	s.Get(id, apitest.ReadOrder).Want(200)
	s.Get(id, apitest.ReadOrder+"&client_address=192.0.2.9").Want(401)
	s.ThroughGateway(id, "GET", "/", "X-Forwarded-For", "10.0.0.2").Want(401)
	s.Remote = "192.0.2.1:1"
	s.Get(id, apitest.ReadOrder+"&client_address=10.0.0.2").Want(401)
	s.Get(id, apitest.ReadOrder+"&client_address=10.0.0.2&gateway=shop").Want(401)

	s.Post(rootID, apitest.ShopGateway, obj{"client_address_header": "X-Forwarded-For", "trusted_addresses": "192.0.2.1"}).Want(204)
	s.Get(id, apitest.ReadOrder+"&client_address=10.0.0.2&gateway=shop").Want(200)
	for list, want := range map[string]int{"10.0.0.2": 200, "x, 10.0.0.2:80": 200, "10.0.0.2, 192.0.2.9": 401, "unix:": 401} {
		s.ThroughGateway(id, "GET", "/", "X-Forwarded-For", list).Want(want)
	}
	s.ThroughGateway(id, "GET", "/", "X-Forwarded-For", "10.0.0.2", "X-Forwarded-For", "192.0.2.9").Want(403)
	s.Remote = "192.0.2.9:1"
	s.ThroughGateway(id, "GET", "/", "X-Forwarded-For", "10.0.0.2").Refused(403, "trusted_addresses")
}

func TestGatewayPathsNeverGiveMore(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken()
	for _, uri := range []string{"/", "/orders/7/", "/Orders/a%20b.pdf?x=/../%zz", "/caf%C3%A9", "/.well-known/x", "/admin/help", "/admin/docs/", "/prices/"} {
		s.ThroughGateway(id, "GET", uri).Want(200)
	}
	for _, uri := range []string{
		"/admin/x", "/admin", "/ADMIN/x", "/adm%C4%B1n/x", "/%61dmin/x", "/%2561dmin/x", "/%u0061dmin/x", "/secret", "/Secret/", "/SECRET/", "/a/private/",
		"//admin/x", "/./admin/x", "/a/../admin/x", "/a/%2e%2E/admin/x", "/a/..;/admin/x", "/../other/x", "/admin/docs/..", "/admin/DOCS/x",
		"/admin%2fdocs/x", `/admin\x`, "/admin%5Cx", "/admin;a/x", "/admin./x", "/admin%20/x", "/admin%00/x", "/admin%09/x", "/a/%c0%ae%c0%ae/admin/x",
		"/Secret#x", "/Secret%3Fx", "/a, /admin/x", "", "*", "x", ".example.com/x", "http://host/admin/x", "/" + strings.Repeat("a", 8192),
		"/form", "/wrapped",
	} {
		s.ThroughGateway(id, "GET", uri).Want(403)
	}
	for _, uri := range []string{"/prices", "/prices/", "/PRICES"} {
		s.ThroughGateway(id, "POST", uri).Want(403)
	}
	for method, want := range map[string]int{"HEAD": 200, "POST": 200, "PUT": 403, "PATCH": 403, "DELETE": 403, "get": 403, "CONNECT": 403, "": 403} {
		s.ThroughGateway(id, method, "/x").Want(want)
	}
	s.Post(rootID, apitest.ShopGateway, obj{"path_prefix": "app/{host}"}).Want(204)
	for host, want := range map[string]int{"SHOP.example.com.:443": 200, "other": 403, "shop/x": 403, "shop:1@other": 403, "shop,other": 403, "..": 403, "": 403} {
		s.ThroughGateway(id, "GET", "/x", "X-Original-Host", host).Want(want)
	}
}

func TestGatewayHeadersNeverGiveMore(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken(obj{"num_uses": 3})
	s.ThroughGateway(id, "GET", "/admin/x", "X-Forwarded-Uri", "/").Want(403)
	s.ThroughGateway(id, "DELETE", "/", "X-Forwarded-Method", "GET").Want(403)
	s.ThroughGateway(id, "GET", "/", "X-Original-URI", "/admin/x").Refused(403, "exactly once")
	s.ThroughGateway(id, "GET", "/", "X-Original-Method", "DELETE").Refused(403, "exactly once")
	s.ThroughGateway(id, "POST", "/", "X-HTTP-Method-Override", "DELETE").Want(403)
	s.ThroughGateway(id, "GET", "/", "X-Vault-Token", rootID).Refused(401, "different tokens")
	s.ThroughGateway(id, "GET", "/", "Authorization", "Bearer "+rootID).Refused(401, "different tokens")
	s.ThroughGateway(id+strings.Repeat("x", 60_000), "GET", "/").Want(401)
	for _, name := range []string{"/shop", "/", "/other", "/shop/x", "/../authorize"} {
		s.Get(id, apitest.AuthorizePath+name+"?path=app/shop/x&capability=read").Want(403)
	}
	for _, method := range []string{"GET", "OPTIONS"} {
		s.Call(method, id, apitest.AuthorizePath+"/shop?list=true&charge=false&request_id=1", "{", "X-Original-Method", "GET", "X-Original-URI", "/",
			"X-Request-Id", "1", "Idempotency-Key", "1", apitest.WrapHeader, "60", "X-Vault-Index", "999999", "X-Vault-Namespace", "x").Want(200)
	}
	s.WantUses(id, 1)

	s.Post(rootID, apitest.ShopGateway, obj{"request_id_header": "x-request-id"}).Want(204)
	s.ThroughGateway(id, "GET", "/", "X-Request-Id", strings.Repeat("1", 256)).Want(403)
	for range 2 {
		s.ThroughGateway(id, "GET", "/", "X-Request-Id", "1").Want(200)
	}
	s.ThroughGateway(id, "GET", "/", "X-Request-Id", "2").Want(401)
}

func TestGatewayTokenSourcesAndResponseHeaders(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop(obj{"token_from": "bearer,cookie:sid,query:key,header:x-api-key", "response_headers": "policies,meta.user_name,meta.absent"})
	id := s.ShopToken(obj{"meta": obj{"user_name": "é +\r\nX: 1"}})
	s.ThroughGateway(id, "GET", "/").Refused(401, "missing token")
	s.ThroughGateway("", "GET", "/", "Cookie", "a=b; sid="+id).Want(200)
	s.ThroughGateway("", "GET", "/", "Cookie", "sid="+id+"; sid=x").Want(401)
	s.ThroughGateway("", "GET", "/", "Authorization", "bearer "+id).Want(200)
	s.ThroughGateway("", "GET", "/", "X-Api-Key", id).Want(200)
	s.ThroughGateway("", "GET", "/?key="+id).Want(200).HasHeader("X-Grove-Policies", "shop").HasHeader("X-Grove-Accessor").
		HasHeader("X-Grove-Meta-User-Name", "%C3%A9%20%2B%0D%0AX%3A%201").HasHeader("X-Grove-Meta-Absent", "")
}

func TestManyQuestionsAndTrustedAddresses(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	questions := slices.Repeat(arr{obj{"path": "app/x", "capability": "read"}}, 1000)
	s.Post(rootID, apitest.AuthorizePath, obj{"questions": questions}).Want(200).Is("data.allowed", true)
	var addresses []string
	for i := range 1000 {
		addresses = append(addresses, fmt.Sprintf("10.0.%d.%d", i/256, i%256))
	}
	s.Post(rootID, apitest.ShopGateway, obj{"trusted_addresses": append(addresses, "192.0.2.1")}).Want(204)
	s.ThroughGateway(rootID, "GET", "/").Want(200)
}

func TestGatewayConfiguration(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	for want, body := range map[string]obj{
		"want nginx": {"preset": "apache"}, "set preset": {"preset": ""}, "below app/": {"path_prefix": "sys"}, "wildcards": {"path_prefix": "app/*"},
		"path_prefix": {"path_prefix": "app/../sys"}, "name of a header": {"uri_header": "a b"}, "needs trusted": {"client_address_header": "X-Real-Ip"},
		"trusted_addresses:": {"trusted_addresses": "lb"}, "want bearer": {"token_from": "cookie"}, "needs an entry": {"token_from": arr{}},
		"meta.KEY": {"response_headers": "id"}, "two entries": {"response_headers": "meta.a_b,meta.a-b"}, "unknown field": {"chrage": true},
		"takes no": {"preset": "envoy", "uri_header": "X-Uri"},
	} {
		s.Post(rootID, apitest.ShopGateway, body).Refused(400, want)
	}
	for _, preset := range []string{"envoy", "caddy"} {
		s.Post(rootID, apitest.ShopGateway, obj{"preset": preset}).Want(204)
		s.Post(rootID, apitest.ShopGateway, s.Get(rootID, apitest.ShopGateway).At("data")).Want(204)
		s.ThroughGateway(rootID, "GET", "/").Want(403)
	}
	s.Get(rootID, apitest.ShopGateway).Is("data.uri_header", "X-Forwarded-Uri").Is("data.charge", true)
	s.List(rootID, "sys/grove/gateways").Is("data.keys", arr{"shop"})
	s.Delete(rootID, apitest.ShopGateway).Want(204)
	s.Get(rootID, apitest.ShopGateway).Want(404)
	s.ThroughGateway(rootID, "GET", "/").Refused(403, "not configured")
}

func TestCheckIsAudited(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.OpenShop(obj{"token_from": "query:key"})
	s.Enable("f", s.File)
	id := s.ShopToken()
	for path, allowed := range map[string]bool{"/orders/7": true, "/admin/x": false} {
		s.ThroughGateway("", "GET", path+"?key="+id)
		record, response := s.Last()
		if text := fmt.Sprint(record, response); strings.Contains(text, id) || !strings.Contains(text, "read app/shop"+path) || record["auth.policy_results.allowed"] != allowed {
			t.Errorf("records %s, want the question, allowed=%t and no token", text, allowed)
		}
	}
}
