package apitest

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
)

// The route, requests and gateway of the example service "shop".
const (
	AuthorizePath = "sys/grove/authorize"
	ReadOrder     = AuthorizePath + "?path=app/shop/orders/7&capability=read"
	ChargeOrder   = ReadOrder + "&charge=true&request_id="
	ShopGateway   = "sys/grove/gateways/shop"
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

// OpenShop writes the policy and the gateway "shop".
func (s *Server) OpenShop(gateway ...Obj) *Server {
	s.Helper()
	s.RaiseClusterVersion()
	s.Put(RootID, "sys/policies/acl/shop", Obj{"policy": shopPolicy}).Want(200) // with warnings about its conditions
	s.Post(RootID, ShopGateway, Merged(Obj{"preset": "nginx"}, gateway...)).Want(204)
	return s
}

// ShopToken makes a token for the gateway that OpenShop configures.
func (s *Server) ShopToken(more ...Obj) string {
	s.Helper()
	return s.TeamToken(Merged(Obj{"policies": Arr{"shop"}, "no_default_policy": true}, more...))
}

// ThroughGateway asks as nginx does. headers are pairs, and may repeat a name.
func (s *Server) ThroughGateway(id, method, uri string, headers ...string) *Response {
	r := httptest.NewRequestWithContext(s.Listener.Context(), "GET", "/v1/"+AuthorizePath+"/shop", nil)
	w := httptest.NewRecorder()
	r.RemoteAddr = s.Remote
	for pair := range slices.Chunk(
		append([]string{"X-Vault-Token", id, "X-Original-Method", method, "X-Original-URI", uri}, headers...), 2) {
		r.Header.Add(pair[0], pair[1])
	}
	s.Handler.ServeHTTP(w, r)
	a := &Response{
		T: s.T, What: fmt.Sprintf("%s %.80q %.80q", method, uri, headers), Status: w.Code,
		Header: w.Header(), Raw: w.Body.String(),
	}
	json.Unmarshal(w.Body.Bytes(), &a.Body) // a 200 has no body
	return a
}

// HasHeader checks the values of a response header.
func (a *Response) HasHeader(name string, want ...string) *Response {
	a.Helper()
	if got := a.Header.Values(name); !slices.Equal(got, want) {
		a.Errorf("%s: header %s is %q, want %q", a.What, name, got, want)
	}
	return a
}
