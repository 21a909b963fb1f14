package httpapi_test

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/mux"

	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/event"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/clusterapi"
	"github.com/tokengrove/grove/httpapi/gatewayapi"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/searchapi"
)

// tokenState describes a row of the matrices.
type tokenState struct {
	fields obj // of the token's creation
	enter  func(s *matrixServer)
	bound  bool // the client has a certificate, to which the token is bound
}

var batchFields = obj{"type": "batch", "num_uses": 0, "budget_requests": nil}

// tokenStates holds the rows. Unless fields say otherwise, the token may do everything, has uses and
// a budget, is bound to a network, and is the child of a person's token.
var tokenStates = map[string]tokenState{
	"valid":                {},
	"previous key":         {enter: func(s *matrixServer) { s.rotate("1h") }},
	"batch":                {fields: batchFields},
	"missing":              {enter: func(s *matrixServer) { s.token = "" }},
	"unknown":              {enter: func(s *matrixServer) { s.token = "hvs.unknown" }},
	"ticket":               {enter: (*matrixServer).presentTicket},
	"expired":              {enter: func(s *matrixServer) { s.Clock = s.Clock.Add(31 * time.Second) }},
	"revoked":              {enter: func(s *matrixServer) { s.revoke(s.token) }},
	"parent revoked":       {enter: func(s *matrixServer) { s.revoke(s.parent) }},
	"batch, dead parent":   {fields: batchFields, enter: func(s *matrixServer) { s.revoke(s.parent) }},
	"used up":              {fields: obj{"num_uses": 2}}, // see earlierRequests
	"replaced key":         {enter: func(s *matrixServer) { s.rotate("0s") }},
	"wrong address":        {enter: func(s *matrixServer) { s.Remote = "198.51.100.7:1" }},
	"bound":                {bound: true},
	"bound, other key":     {bound: true, enter: func(s *matrixServer) { s.TLS = newClientTLS(s.T) }},
	"batch, bound, no key": {bound: true, fields: batchFields, enter: func(s *matrixServer) { s.TLS = nil }},
	"audience":             {fields: obj{"audience": "shop"}, enter: func(s *matrixServer) { s.nameAudience("shop") }},
	"other audience":       {fields: obj{"audience": "shop"}, enter: func(s *matrixServer) { s.nameAudience("billing") }},
	"audience not named":   {fields: obj{"audience": "shop"}},
	"sign-in":              {enter: (*matrixServer).presentSignIn},
	"consent":              {enter: func(s *matrixServer) { s.presentConsent(apitest.ResourceURI) }},
	"consent, elsewhere":   {enter: func(s *matrixServer) { s.presentConsent("shop") }},
	"consent, withdrawn":   {enter: (*matrixServer).presentChildOfWithdrawnConsent},
	"entity disabled":      {enter: func(s *matrixServer) { s.Post(rootID, s.entityPath, obj{"disabled": true}).Want(204) }},
	"entity deleted":       {enter: func(s *matrixServer) { s.Delete(rootID, s.entityPath).Want(204) }},
	"locked":               {enter: func(s *matrixServer) { s.LockTeam().Want(200) }},
	"locked by holder": {enter: func(s *matrixServer) {
		s.Post(s.parent, "sys/grove/own/locks/a", obj{"accessor": s.accessor}).Want(200)
	}},
	"batch, locked parent": {fields: batchFields, enter: func(s *matrixServer) { s.LockTeam().Want(200) }},
	"contained":            {enter: (*matrixServer).containParent},
	"batch, contained":     {fields: batchFields, enter: (*matrixServer).containParent},
	"in doubt":             {enter: func(s *matrixServer) { s.Store.Pause, s.Store.Resumed = time.Minute, token.InstantOf(s.Clock) }},
	"policy withdrawn":     {enter: func(s *matrixServer) { s.Delete(rootID, "sys/policies/acl/all").Want(204) }},
	"narrowed":             {fields: obj{"allow": "read:nothing"}},
	"over rate":            {enter: (*matrixServer).exhaustRate},
	"empty budget":         {fields: obj{"budget_requests": 2}}, // see earlierRequests
	"key of a customer":    {enter: func(s *matrixServer) { s.joinCustomer(obj{"requests": 100}) }},
	"customer over rate":   {enter: func(s *matrixServer) { s.joinCustomer(obj{"requests": 100, "rate": 1, "rate_interval": "1h"}) }},
	"customer exhausted":   {enter: func(s *matrixServer) { s.joinCustomer(obj{"requests": 1}) }},
}

// The rates tell the two kinds of count apart in the headers of a response.
const holderRate, addressRate = 100_000, 200_000

// matrixServer has a mount of every type, an audit device, a rate limit quota, and one token.
type matrixServer struct {
	*apitest.Server
	names *strings.Replacer // see accessServer
	trail *os.File

	token, accessor, parent, entityPath string
	signed                              string // an identity token of the token
	audience                            string // that gateways and services name

	start     uint64         // the log index to which each request is rolled back
	remaining map[string]int // of each count, at its last request
}

func forEachState(t *testing.T, m matrix, test func(t *testing.T, s *matrixServer, state string)) {
	for state := range tokenStates {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			if m[state] == nil {
				t.Fatal("the matrix has no row for this state")
			}
			test(t, newMatrixServer(t, state), state)
		})
	}
}

func newMatrixServer(t *testing.T, state string) *matrixServer {
	t.Helper()
	return newMatrixServerWith(t, state, nil)
}

// unmetered removes the uses and the budgets that the tokens have by default.
var unmetered = obj{"num_uses": nil, "budget_requests": nil}

// newMatrixServerWith changes the default fields of the token and of its parent.
// matrixAddition gives the server of one test more than all need.
type matrixAddition struct {
	configure func(*httpapi.Config)
	prepare   func(*apitest.Server)
}

func newMatrixServerWith(t *testing.T, state string, defaults obj, additions ...matrixAddition) *matrixServer {
	t.Helper()
	broker, events := audit.New(audit.Config{}), event.NewBuffer(1024)
	t.Cleanup(broker.Close)
	server, names := accessServer(t, func(c *httpapi.Config) {
		c.Audit, c.Events, c.Limits.LoginRate = broker, events, -1
		c.Engines.Leaseless["notary"] = new(enginetest.Notary)
		for _, a := range additions {
			a.configure(c)
		}
	})
	for _, a := range additions {
		a.prepare(server)
	}
	s := &matrixServer{Server: server, names: names, remaining: map[string]int{}}
	for path, kind := range s.mountTypes() {
		s.Post(rootID, strings.Replace("sys/mounts/"+path, "mounts/auth/", "auth/", 1), obj{"type": kind}).Want(204)
	}
	s.Post(rootID, "sys/grove/gateways/nginx", obj{"preset": "nginx", "client_address_header": "X-Real-Ip", "trusted_addresses": "192.0.2.1,198.51.100.7"}).Want(204)
	s.Post(rootID, "sys/grove/gateways/nginx", obj{"client_certificate_header": "X-Cert"}).Want(204)
	s.Post(rootID, "sys/grove/gateways/envoy", obj{"preset": "envoy", "trusted_addresses": "192.0.2.1,198.51.100.7"}).Want(204)
	s.Post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).Want(204)
	s.Post(rootID, "identity/oidc/role/r", obj{"key": "k", "client_id": "shop"}).Want(204)
	if tokenStates[state].bound {
		s.TLS = newClientTLS(t)
	}
	s.createToken(defaults, tokenStates[state].fields)
	s.Post(rootID, "sys/quotas/config", obj{
		"enable_rate_limit_audit_logging": true, "enable_rate_limit_response_headers": true, "rate_limit_exempt_paths": "nothing",
	}).Want(204)
	s.setRate(holderRate)
	file := filepath.Join(t.TempDir(), "audit.log")
	s.Put(rootID, "sys/audit/f", obj{"type": "file", "options": obj{"file_path": file, "write_timeout": "30s"}}).Want(204)
	s.earlierRequests()
	var err error
	if s.trail, err = os.Open(file); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.trail.Close() })
	s.enter(state)
	return s
}

func (s *matrixServer) createToken(defaults, fields obj) {
	s.Put(rootID, "sys/policies/acl/all", obj{"policy": `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list", "sudo"] }
		path "sys/grove/incidents/*" { capabilities = ["read", "list", "update", "sudo"] }
		path "sys/grove/access/holders" { capabilities = ["read", "update", "sudo"] }
		path "sys/grove/access/offers*" { capabilities = ["read", "list", "update", "delete"] }
		path "sys/grove/access/request/*" { capabilities = ["update"] }
		path "sys/grove/access/approve/*" { capabilities = ["update"] }
		path "sys/grove/oauth2/resources*" { capabilities = ["create", "read", "list", "update", "delete"] }
		path "sys/grove/descendants" { capabilities = ["update", "sudo"] }
		path "sys/grove/undo/*" { capabilities = ["update", "delete", "sudo"] }`}).Want(204)
	s.Post(rootID, "auth/token/roles/person", obj{"allowed_entity_aliases": "amy", "token_no_default_policy": true, "token_bound_cidrs": "192.0.2.0/24"}).Want(204)
	withoutNil := func(body obj) obj {
		maps.DeleteFunc(body, func(_ string, v any) bool { return v == nil })
		return body
	}
	person := s.Post(rootID, "auth/token/create/person", withoutNil(apitest.Merged(obj{
		"entity_alias": "amy", "policies": "all", "ttl": "1h", "meta": obj{"team": "a"}, "budget_requests": 1000,
	}, defaults))).Want(200)
	s.parent, s.entityPath = person.Text("auth.client_token"), "identity/entity/id/"+person.Text("auth.entity_id")
	body := apitest.Merged(obj{
		"ttl": "30s", "num_uses": 9, "budget_requests": 9, "no_default_policy": true, "meta": obj{"team": "a"},
		"bind_certificate": s.TLS != nil,
	}, defaults, fields)
	made := s.Post(s.parent, "auth/token/create", withoutNil(body)).Want(200)
	s.token, s.accessor = made.Text("auth.client_token"), made.Text("auth.accessor")
}

// earlierRequests makes two requests with the token, on which two entrances build.
func (s *matrixServer) earlierRequests() {
	s.signed, _ = s.Get(s.token, "identity/oidc/token/r").At("data.token").(string)
	s.repeatableRequest()
}

func (s *matrixServer) repeatableRequest() *apitest.Response {
	return s.Call("GET", s.token, "auth/token/lookup-self", nil, apitest.KeyHeader, "k")
}

// enter brings the token into a state.
func (s *matrixServer) enter(state string) {
	if enter := tokenStates[state].enter; enter != nil {
		enter(s)
	}
	s.Store.View(func(*fsm.Machine) { s.start = s.Store.Index }) // a waiting request may be charged meanwhile
	clear(s.remaining)
}

func (s *matrixServer) revoke(id string) {
	s.Post(rootID, "auth/token/revoke", obj{"token": id}).Want(204)
}

func (s *matrixServer) rotate(overlap string) {
	s.Post(rootID, "sys/grove/keys/rotate", obj{"accessor": s.accessor, "overlap": overlap}).Want(200)
}

// presentTicket replaces the token by the secret of a live ticket, whose login may do everything.
func (s *matrixServer) presentTicket() {
	s.CreateBob("people", obj{"token_policies": "all"})
	login := s.Login("people", "pw").Want(200).Text("auth.client_token")
	s.token, s.accessor = "hvs.secret-of-a-ticket", "AccessorOfTheTicket00000"
	issue := &fsm.IssueTicket{ID: token.Accessor(s.accessor), Purpose: "test", TTL: time.Hour}
	s.Store.View(func(m *fsm.Machine) {
		salt := m.ClusterIdentity().Salt
		issue.Caller, issue.Key = fsm.Caller{Token: salt.Hash(token.ID(login)), Epoch: m.Epoch()}, salt.Hash(token.ID(s.token))
	})
	s.Apply(issue)
}

// addResource returns a login that may do everything, and can consent to that.
func (s *matrixServer) addResource() (login string) {
	s.Post(rootID, "auth/approle/role/shop", obj{"role_id": "shop"}).Want(204)
	s.Post(rootID, "auth/approle/role/shop/custom-secret-id", obj{"secret_id": "s3cret"}).Want(200)
	s.AddResource(obj{"policies": "all", "approle": "shop"})
	s.CreateBob("people", obj{"token_policies": "all"})
	return s.Login("people", "pw").Want(200).Text("auth.client_token")
}

// present replaces the token by another one, whose audience the gateways and services name.
func (s *matrixServer) present(id, audience string) {
	s.token, s.accessor = id, s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
	s.nameAudience(audience)
}

func (s *matrixServer) presentSignIn() { s.present(s.SignInToken(s.addResource()), "agent-id") }

func (s *matrixServer) presentConsent(audience string) {
	s.present(s.ConsentToken(s.addResource(), "all"), audience)
}

func (s *matrixServer) presentChildOfWithdrawnConsent() {
	child := s.ExchangeAsClient(s.ConsentToken(s.addResource(), "all"), "").Want(200).Text("access_token")
	s.present(child, apitest.ResourceURI)
	s.Delete(rootID, apitest.ResourcePath).Want(204)
}

// joinCustomer adds the parent and the token to a customer with that plan, and makes one request.
func (s *matrixServer) joinCustomer(plan obj) {
	s.Post(rootID, "sys/grove/plans/own", plan).Want(204)
	parent := s.Post(rootID, "auth/token/lookup", obj{"token": s.parent}).Text("data.accessor")
	s.Post(rootID, "sys/grove/customer-keys", obj{"accessor": parent, "customer": "acme", "plan": "own"}).Want(200)
	s.Get(s.token, "auth/token/lookup-self").Want(200)
}

func (s *matrixServer) setRate(rate int) {
	s.Post(rootID, "sys/quotas/rate-limit/all", obj{"rate": rate, "secondary_rate": addressRate, "interval": "1h", "group_by": "token_then_ip"}).Want(204)
}

// exhaustRate leaves room for the questions that root asks about the token.
func (s *matrixServer) exhaustRate() {
	s.setRate(7)
	for s.Get(s.token, "sys/grove/usage").Status != http.StatusTooManyRequests {
	}
}

// mountTypes returns a path for each type of mount.
func (s *matrixServer) mountTypes() map[string]string {
	engines, all := &httpapi.NodeOf(s.Handler).Engines, map[string]string{}
	for kind := range engines.Methods {
		all["auth/"+kind] = kind
	}
	for kind := range engines.Secrets {
		all[kind] = kind
	}
	return all
}

// routeRequest is a request for one operation of a route.
type routeRequest struct {
	line, body      string
	entrance        request.Entrance
	endsCredentials bool // as an engine declares it
}

var (
	methodOf     = map[acl.Operation]string{acl.Read: "GET", acl.Update: "POST", acl.Delete: "DELETE", acl.List: "LIST", acl.Patch: "PATCH"}
	pathVariable = regexp.MustCompile(`\{[^}]*\}`)
)

// routeRequests returns a request for every operation of the route table, which TestAccessIsComplete
// ensures, and of every type of mount.
func (s *matrixServer) routeRequests() (all []*routeRequest) {
	routes, router := httpapi.RouteTable(&clusterapi.API{}, &searchapi.API{}, nil, nil), mux.NewRouter().SkipClean(true)
	for i := range routes {
		router.Handle("/"+routes[i].Path, http.NotFoundHandler()).Name(strconv.Itoa(i))
	}
	for _, a := range accesses {
		method, path, _ := strings.Cut(a.request, " ")
		r, found := httptest.NewRequest(method, "/"+path, nil), mux.RouteMatch{}
		if method == "LIST" {
			r.URL.Path += "/"
		}
		if !router.Match(r, &found) {
			s.Fatalf("%s: no route", a.request)
		}
		i, _ := strconv.Atoi(found.Route.GetName())
		all = append(all, &routeRequest{line: a.request, body: a.body, entrance: routes[i].Entrance})
	}
	engines, types := &httpapi.NodeOf(s.Handler).Engines, s.mountTypes()
	for _, mount := range slices.Sorted(maps.Keys(types)) {
		body := "{}"
		if mount == "ssh" {
			body = `{"key_type": "ed25519"}` // a key of the default type takes about a second
		}
		for _, p := range cmp.Or(engines.Methods[strings.TrimPrefix(mount, "auth/")], engines.Secrets[mount]).Paths {
			for op := range p.Route.Ops {
				line := methodOf[op] + " " + mount + "/" + pathVariable.ReplaceAllString(p.Route.Path, "x")
				all = append(all, &routeRequest{line, body, p.Route.Entrance, p.Route.EndsCredentials})
			}
		}
	}
	return append(all, &routeRequest{line: "GET nowhere/x"}, &routeRequest{line: "GET kv-v2/data/x?after_version=1"})
}

func (s *matrixServer) send(r *routeRequest, headers ...string) *apitest.Response {
	method, path, _ := strings.Cut(s.names.Replace(r.line), " ")
	switch {
	case method == "PATCH":
		headers = append(headers, "Content-Type", "application/merge-patch+json")
	case path == "sys/grove/events":
		path += "?follow=false"
	}
	return s.Call(method, s.token, path, s.names.Replace(r.body), headers...)
}

// observation is what one request has done.
type observation struct {
	outcome
	gate     string // that has refused the request; "" if none
	response *apitest.Response
}

// observe makes a request, and then rolls the replicated state back.
func (s *matrixServer) observe(send func() *apitest.Response) (o observation) {
	node := httpapi.NodeOf(s.Handler)
	refusals := map[request.Gate]uint64{}
	for gate := range request.Gates {
		refusals[gate] = node.GateRefusals(gate)
	}
	s.newRecords()
	uses, units := s.balance()
	o.response, o.status = send(), "ok"
	for gate, before := range refusals {
		if node.GateRefusals(gate) != before {
			o.gate, o.status = gate.String(), strconv.Itoa(o.response.Status)
		}
	}
	usesLeft, unitsLeft := s.balance()
	if usesLeft == 0 {
		uses = min(uses, 1) // the request has ended its token
	}
	o.charge = cmp.Or(strings.Repeat("U", uses-usesLeft)+strings.Repeat("B", units-unitsLeft), "-")
	o.rate, o.audit = s.countOf(o), describeRecords(s.newRecords(), o)
	if s.Store.Index != s.start {
		s.Store.Truncate(s.start)
	}
	return o
}

// balance returns the uses of the token and the units of the outermost budget.
func (s *matrixServer) balance() (uses, units int) {
	s.Store.View(func(m *fsm.Machine) {
		now := m.Now(token.InstantOf(s.Clock))
		rec, _ := m.LookupAccessor(token.Accessor(s.accessor), now)
		uses = int(rec.UsesLeft)
		if budgets := m.Tokens().Status(m.ClusterIdentity().Salt.Hash(token.ID(s.parent)), now).Budgets; len(budgets) > 0 {
			units = int(budgets[len(budgets)-1].RequestsLeft())
		}
	})
	return uses, units
}

// countOf returns a letter for each time that a request was counted.
func (s *matrixServer) countOf(o observation) string {
	rate, party := o.response.Header.Get("X-Ratelimit-Limit"), "H"
	if rate == "" || o.gate == "rate" {
		return "-"
	} else if rate == strconv.Itoa(addressRate) {
		party = "A"
	}
	left, _ := strconv.Atoi(o.response.Header.Get("X-Ratelimit-Remaining"))
	times := cmp.Or(s.remaining[party], left+1) - left
	s.remaining[party] = left
	return strings.Repeat(party, max(times, 0))
}

// auditRecord holds the parts of an audit record that the matrices state.
type auditRecord struct {
	Type, Error string
	Request     struct {
		ClientID string `json:"client_id"`
	}
}

func (s *matrixServer) newRecords() (records []auditRecord) {
	text, err := io.ReadAll(s.trail)
	for line := range bytes.Lines(text) {
		var r auditRecord
		if err = cmp.Or(err, json.Unmarshal(line, &r)); r.Type == "request" || r.Type == "response" {
			records = append(records, r)
		}
	}
	if err != nil {
		s.Fatal(err)
	}
	return records
}

// describeRecords describes the records of a request. Both records of a refusal must have its reason.
func describeRecords(r []auditRecord, o observation) string {
	switch {
	case len(r) == 0:
		return "-"
	case len(r) != 2 || r[0].Type != "request" || r[1].Type != "response":
		return "no pair"
	case o.gate != "" && (r[0].Error == "" || r[1].Error == ""):
		return "no reason"
	case r[0].Request.ClientID != "" && r[1].Request.ClientID != "":
		return "t"
	}
	return "n"
}

// otherEntrances sends the request of each column of entranceMatrix.
var otherEntrances = map[string]func(s *matrixServer) observation{
	"check": func(s *matrixServer) observation {
		path := apitest.ReadOrder + "&request_id=1&audience=" + s.audience
		if s.TLS != nil {
			path += "&gateway=nginx&client_address=" + s.host() + "&client_certificate=" + url.QueryEscape(s.certificate())
		}
		return s.try("GET", path, nil)
	},
	"gateway": func(s *matrixServer) observation {
		return s.try("GET", apitest.AuthorizePath+"/nginx", nil, "X-Original-Method", "GET", "X-Original-URI", "/a", "X-Real-Ip", s.host(),
			"X-Cert", s.certificate())
	},
	"envoy": func(s *matrixServer) observation { // as package extauthz sends it
		return s.try("GET", apitest.AuthorizePath+"/envoy", nil,
			gatewayapi.EnvoyRequestID, "1", gatewayapi.EnvoyHost, "shop", gatewayapi.EnvoyMethod, "GET", gatewayapi.EnvoyURI, "/a", gatewayapi.EnvoySource, s.host(),
			gatewayapi.EnvoyCertificate, s.certificate())
	},
	"large body": func(s *matrixServer) observation {
		return s.try("POST", "kv/large", obj{"a": strings.Repeat("a", 2*limit.SmallBody)})
	},
	"repeat": func(s *matrixServer) observation { return withStatus(s.observe(s.repeatableRequest)) },
	"page": func(s *matrixServer) observation {
		return withStatus(s.observe(func() *apitest.Response {
			r := httptest.NewRequest("GET", "/ui/", nil)
			r.RemoteAddr, r.TLS = s.Remote, s.TLS
			if err := s.Handler.(httpapi.Handler).CheckToken(r, s.token); err != nil {
				return &apitest.Response{Status: apierror.From(err).Status}
			}
			return &apitest.Response{Status: http.StatusOK}
		}))
	},
	"introspect": func(s *matrixServer) observation {
		return s.ask("sys/grove/oauth2/introspect", obj{
			"token": s.token, "client_address": s.host(), "client_certificate": s.certificate(), "audience": s.audience,
		}, "active")
	},
	"signed": func(s *matrixServer) observation {
		return s.ask("identity/oidc/introspect", obj{"token": s.signed, "client_certificate": s.certificate(), "client_id": s.audience}, "active")
	},
	"explain": func(s *matrixServer) observation {
		return s.ask("sys/grove/explain", obj{"token": s.token, "path": "sys/mounts", "capability": "read"}, "data.allowed")
	},
	"why": func(s *matrixServer) observation { // root is an ancestor of the token
		return s.ask("sys/grove/why", obj{"accessor": s.accessor, "path": "sys/mounts", "capability": "read"}, "data.allowed")
	},
	"rights": func(s *matrixServer) observation {
		return s.askCapabilities("sys/capabilities", obj{"token": s.token, "path": "sys/mounts"})
	},
	"by accessor": func(s *matrixServer) observation {
		return s.askCapabilities("sys/capabilities-accessor", obj{"accessor": s.accessor, "path": "sys/mounts"})
	},
}

func (s *matrixServer) host() string { return s.Remote[:strings.IndexByte(s.Remote, ':')] }

// certificate returns that of the client, as a gateway or a service reports it.
func (s *matrixServer) certificate() string {
	if s.TLS == nil {
		return ""
	}
	return base64.StdEncoding.EncodeToString(s.TLS.PeerCertificates[0].Raw)
}

func (s *matrixServer) nameAudience(name string) {
	s.audience = name
	for _, gateway := range []string{"nginx", "envoy"} {
		s.Post(rootID, "sys/grove/gateways/"+gateway, obj{"audience": name}).Want(204)
	}
}

func (s *matrixServer) try(method, path string, body any, headers ...string) observation {
	return withStatus(s.observe(func() *apitest.Response { return s.Call(method, s.token, path, body, headers...) }))
}

// withStatus also shows an error that does not come from a gate.
func withStatus(o observation) observation {
	if o.response.Status >= http.StatusBadRequest {
		o.status = strconv.Itoa(o.response.Status)
	}
	return o
}

// ask lets root ask about the token. verdict is the field of the answer.
func (s *matrixServer) ask(path string, body obj, verdict string) observation {
	o := withStatus(s.observe(func() *apitest.Response { return s.Post(rootID, path, body) }))
	if o.response.At(verdict) == false {
		o.status = "no"
	}
	o.rate, o.audit = "-", "-"
	return o
}

// askCapabilities is ask for a route whose verdict is a list of capabilities.
func (s *matrixServer) askCapabilities(path string, body obj) observation {
	o := s.ask(path, body, "data.capabilities")
	if list, _ := o.response.At("data.capabilities").([]any); slices.Contains(list, "deny") {
		o.status = "no"
	}
	return o
}

func (s *matrixServer) containParent() {
	s.Post(rootID, "sys/grove/incidents/leak", obj{"token": s.parent}).Want(200)
}
