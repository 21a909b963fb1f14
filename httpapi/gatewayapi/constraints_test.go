package gatewayapi_test

import (
	"encoding/base64"
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/test/testservices"
)

const certificateHeader = "X-Forwarded-Tls-Client-Cert"

func TestGatewayReportsCertificate(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	ca := testservices.NewAuthority(t, "clients", s.Clock)
	holder := ca.Issue("holder")
	pem, encode := testservices.PEM(holder.Leaf), base64.StdEncoding.EncodeToString
	der, other := encode(holder.Leaf.Raw), encode(ca.Issue("holder").Leaf.Raw)
	bound, unbound := s.ShopToken(obj{"bound_certificate": pem}), s.ShopToken()

	s.Post(rootID, apitest.ShopGateway, obj{"client_certificate_header": certificateHeader}).Refused(400, "needs trusted")
	s.Post(rootID, apitest.ShopGateway, obj{"trusted_addresses": "192.0.2.1"}).Want(204)
	s.ThroughGateway(bound, "GET", "/a", certificateHeader, der).Refused(401, "bound to a client certificate")
	s.Post(rootID, apitest.ShopGateway, obj{"client_certificate_header": certificateHeader}).Want(204)
	for _, tc := range []struct {
		preset string
		values []string
		status int
	}{
		{"nginx", []string{url.PathEscape(pem)}, 200},
		{"nginx", nil, 401},
		{"haproxy", []string{der}, 200},
		{"haproxy", []string{encode(ca.Reissue(holder).Leaf.Raw)}, 200},
		{"haproxy", []string{other}, 401},
		{"haproxy", []string{der, other}, 401},
		{"haproxy", []string{der + "," + other}, 401},
		{"caddy", []string{"{http.request.tls.client.certificate_der_base64}"}, 401},
		{"traefik", []string{der + "," + other}, 200},
		{"traefik", []string{other + "," + der}, 401},
	} {
		s.Post(rootID, apitest.ShopGateway, obj{"preset": tc.preset}).Want(204)
		headers := []string{"X-Forwarded-Method", "GET", "X-Forwarded-Uri", "/a"}
		for _, value := range tc.values {
			headers = append(headers, certificateHeader, value)
		}
		s.ThroughGateway(bound, "GET", "/a", headers...).Want(tc.status)
		s.ThroughGateway(unbound, "GET", "/a", headers...).Want(200)
	}

	s.Post(rootID, apitest.ShopGateway, obj{"preset": "envoy"}).Refused(400, "takes no")
	for trusted, status := range map[string]int{"192.0.2.1": 200, "": 401, "198.51.100.7": 403} {
		s.Post(rootID, apitest.ShopGateway, obj{"preset": "envoy", "client_certificate_header": "", "trusted_addresses": trusted}).Want(204)
		s.ThroughGateway(bound, "GET", "/a", gatewayapi.EnvoyMethod, "GET", gatewayapi.EnvoyHost, "shop", gatewayapi.EnvoyURI, "/a",
			gatewayapi.EnvoyRequestID, "", gatewayapi.EnvoySource, "", gatewayapi.EnvoyCertificate, url.PathEscape(pem)).Want(status)
	}
}

func check(s *apitest.Server, id string, fields obj) *apitest.Response {
	s.Helper()
	return s.Post(id, apitest.AuthorizePath, apitest.Merged(obj{"path": "app/shop/a", "capability": "read"}, fields))
}

func TestServiceReportsCertificate(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	holder := testservices.NewAuthority(t, "clients", s.Clock).Issue("holder")
	pem := testservices.PEM(holder.Leaf)
	once := s.ShopToken(obj{"bound_certificate": pem, "num_uses": 1})
	s.TLS = testservices.State(t, holder) // the service's own token has been stolen
	charged := func(gateway, certificate string) *apitest.Response {
		return check(s, once, obj{"gateway": gateway, "client_certificate": certificate, "charge": true, "request_id": "1"})
	}
	charged("", "").Want(401)
	charged("", pem).Want(401)
	charged("shop", pem).Want(401)
	s.Post(rootID, apitest.ShopGateway, obj{"trusted_addresses": "192.0.2.1"}).Want(204)
	charged("shop", "junk").Refused(400, "client_certificate")
	for range 2 { // the second round repeats a check that has taken the last use
		charged("shop", "").Want(401)
		charged("shop", pem).Want(200).Is("data.allowed", true)
	}
}

func TestAudienceOfChecks(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t).OpenShop()
	id := s.ShopToken(obj{"audience": arr{"shop", "stock"}})
	s.ThroughGateway(id, "GET", "/a?audience=shop", "Audience", "shop", "X-Original-Host", "shop").Refused(401, "another audience")
	for audience, status := range map[string]int{"": 401, "shop": 200, "stock": 200, "Shop": 401, "shop/": 401} {
		s.Post(rootID, apitest.ShopGateway, obj{"audience": audience}).Want(204)
		s.Get(rootID, apitest.ShopGateway).Is("data.audience", audience)
		s.ThroughGateway(id, "GET", "/a").Want(status)
		s.ThroughGateway(s.ShopToken(), "GET", "/a").Want(200)
		check(s, id, obj{"audience": audience}).Want(status)
		check(s, id, obj{"gateway": "shop"}).Want(status)
	}
	s.Post(rootID, apitest.ShopGateway, obj{"audience": "billing"}).Want(204)
	check(s, id, obj{"gateway": "shop", "audience": "shop"}).Refused(403, "different audiences")
	check(s, id, obj{"audience": "shop"}).Is("data.token.audience", arr{"shop", "stock"})
	long := obj{"audience": strings.Repeat("a", 513)}
	check(s, id, long).Refused(400, "at most")
	s.Post(rootID, apitest.ShopGateway, long).Refused(400, "at most")
}

func TestMissingKeyIsAnEventThatNamesTheClient(t *testing.T) {
	t.Parallel()
	const client = "203.0.113.9"
	s := apitest.NewServer(t).OpenShop(obj{"client_address_header": "X-Real-Ip", "trusted_addresses": "192.0.2.1"})
	pem := testservices.NewAuthority(t, "holder", s.Clock).PEM()
	for entrance, ask := range map[string]func(id string){
		"gateway": func(id string) { s.ThroughGateway(id, "GET", "/a", "X-Real-Ip", client).Want(401) },
		"service": func(id string) { check(s, id, obj{"gateway": "shop", "client_address": client}).Want(401) },
		"introspection": func(id string) {
			s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id, "client_address": client}).Is("active", false)
		},
	} {
		ask(s.ShopToken(obj{"bound_certificate": pem}))
		if e := s.Store.Leader.Events()[0]; e.Type != fsm.EventBindingRefused || e.Detail.Address != client {
			t.Errorf("%s: got the event %+v with %+v, want a refusal of %s", entrance, e, e.Detail, client)
		}
	}
}
