package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/setting"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
)

// door reports whether a gateway or a service admits a token of the shop.
type door func(s *apitest.Server, id string) bool

// gatewayOf090 is how release 0.9.0 stores a gateway that has only a preset.
const gatewayOf090 = `{"preset":"nginx","path_prefix":"app/shop","method_header":"","host_header":"","uri_header":"",` +
	`"request_id_header":"","client_address_header":"","trusted_addresses":[],"token_from":["header:X-Vault-Token","bearer"],` +
	`"response_headers":["display_name","accessor"],"charge":false}`

// defaultDoors holds each way to check the token of a client, with no optional setting.
var defaultDoors = map[string]door{
	"nginx":         gatewayDoor("nginx", "X-Original-Method", "GET", "X-Original-URI", "/a"),
	"haproxy":       gatewayDoor("haproxy", "X-Original-Method", "GET", "X-Original-URI", "/a"),
	"ingress-nginx": gatewayDoor("ingress-nginx", "X-Original-Method", "GET", "X-Original-URL", "https://shop/a"),
	"traefik":       gatewayDoor("traefik", "X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/a"),
	"caddy":         gatewayDoor("caddy", "X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/a"),
	"envoy": func(s *apitest.Server, id string) bool {
		return gatewayDoor("envoy", gatewayapi.EnvoyMethod, "GET", gatewayapi.EnvoyHost, "shop", gatewayapi.EnvoyURI, "/a",
			gatewayapi.EnvoyRequestID, "", gatewayapi.EnvoySource, "192.0.2.1", gatewayapi.EnvoyCertificate, "")(s, id)
	},
	"gateway of 0.9.0": func(s *apitest.Server, id string) bool {
		s.Apply(&fsm.PutSetting{Entry: setting.Entry{Key: "gateway/shop", Value: []byte(gatewayOf090)}})
		return s.ThroughGateway(id, "GET", "/a").Status == 200
	},
	"GET":              func(s *apitest.Server, id string) bool { return s.Get(id, apitest.ReadOrder).Status == 200 },
	"GET, empty field": func(s *apitest.Server, id string) bool { return s.Get(id, apitest.ReadOrder+"&charge=").Status == 200 },
	"POST":             serviceDoor(obj{"path": "app/shop/a", "capability": "read"}),
	"POST, null field": serviceDoor(obj{"path": "app/shop/a", "capability": "read", "charge": nil}),
	"questions": serviceDoor(obj{"questions": arr{
		obj{"path": "app/shop/a", "capability": "read"}, obj{"path": "app/shop/b", "capability": "read"},
	}}),
	"introspection by a client": func(s *apitest.Server, id string) bool {
		return s.OAuth("introspect", "token="+id).Want(200).At("active") == true
	},
	"introspection by a token": func(s *apitest.Server, id string) bool {
		return s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).Want(200).At("active") == true
	},
}

func gatewayDoor(preset string, headers ...string) door {
	return func(s *apitest.Server, id string) bool {
		s.Post(rootID, apitest.ShopGateway, obj{"preset": preset}).Want(204)
		return s.Call("GET", id, apitest.AuthorizePath+"/shop", nil, headers...).Status == 200
	}
}

func serviceDoor(body obj) door {
	return func(s *apitest.Server, id string) bool {
		return s.Post(id, apitest.AuthorizePath, body).At("data.allowed") == true
	}
}

// TestALimitCountsAtEveryDoor: with default settings, each door admits a token as often as its limit
// allows, at an ordinary and at a local listener.
func TestALimitCountsAtEveryDoor(t *testing.T) {
	t.Parallel()
	for name, admits := range defaultDoors {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t).OpenShop().AddOAuthClient(nil)
			for _, local := range []bool{false, true} {
				s.Listener.StaleReads = local
				parent := s.Token(obj{"budget_requests": 3}) // the creation of the batch token takes one unit
				batch := s.Post(parent, "auth/token/create", obj{"type": "batch", "policies": "shop"}).Want(200)
				for _, c := range []struct {
					limit, id string
					want      int
				}{
					{"none", s.ShopToken(), 5},
					{"one use", s.ShopToken(obj{"num_uses": 1}), 1},
					{"three uses", s.ShopToken(obj{"num_uses": 3}), 3},
					{"a budget of two", s.ShopToken(obj{"budget_requests": 2}), 2},
					{"two uses in a larger budget", s.ShopToken(obj{"num_uses": 2, "budget_requests": 4}), 2},
					{"the budget of a batch token's parent", batch.Text("auth.client_token"), 2},
				} {
					got := 0
					for range 5 {
						if admits(s, c.id) {
							got++
						}
					}
					if got != c.want {
						t.Errorf("limit %s, local %t: admitted %d of 5 requests, want %d", c.limit, local, got, c.want)
					}
				}
			}
		})
	}
}

// TestCapabilitiesInALockedNamespace: the matrices have no namespaces.
func TestCapabilitiesInALockedNamespace(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/namespaces/red", obj{}).Want(200)
	made := s.Post(rootID, "red/auth/token/create", obj{"policies": "default"}).Want(200)
	want := func(capability string) {
		t.Helper()
		const path = "red/auth/token/lookup-self"
		s.Post(rootID, "sys/capabilities", obj{"token": made.Text("auth.client_token"), "path": path}).
			Is("data.capabilities", arr{capability})
		s.Post(rootID, "sys/capabilities-accessor", obj{"accessor": made.Text("auth.accessor"), "path": path}).
			Is("data.capabilities", arr{capability})
	}
	want("read")
	s.Post(rootID, "sys/namespaces/api-lock/lock/red", obj{}).Want(200)
	want("deny")
}
