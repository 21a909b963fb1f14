package httpapi

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// newVouchingServer returns a server at a cluster version, and acme's token. That token has no sudo,
// and may create tokens, pass the gateway "shop" and get identity tokens.
func newVouchingServer(t *testing.T, version uint32) (s *server, acme string) {
	t.Helper()
	s = newServer(t)
	s.apply(&fsm.SetClusterVersion{Version: version})
	s.put(rootID, "sys/policies/acl/shop", obj{"policy": `
path "app/shop/*"             { capabilities = ["read"] }
path "auth/token/create*"     { capabilities = ["update"] }
path "identity/oidc/token/r"  { capabilities = ["read"] }`}).want(204)
	s.put(rootID, "sys/policies/acl/issuer", obj{"policy": `path "auth/token/create" { capabilities = ["update", "sudo"] }`}).want(204)
	s.post(rootID, shopGateway, obj{"preset": "nginx", "response_headers": "display_name,meta.customer_id"}).want(204)
	s.post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"}).want(200)
	s.post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).want(204)
	s.post(rootID, "identity/oidc/role/r", obj{"key": "k", "template": `{"name": {{identity.entity.name}}, "meta": {{token.meta}}}`}).want(204)
	return s, s.token(obj{"policies": arr{"shop"}, "display_name": "acme", "meta": acmeMeta})
}

var (
	acmeMeta = obj{"customer_id": "acme"}
	forgery  = obj{"display_name": "initech", "meta": obj{"customer_id": "initech"}}
)

func (s *server) childOf(parent string, body obj) string {
	s.Helper()
	return s.post(parent, "auth/token/create", body).want(200).text("auth.client_token")
}

// wantVouched checks the display name and the metadata in all answers for other systems.
func (s *server) wantVouched(id, name string, meta obj) {
	s.Helper()
	customer, _ := meta["customer_id"].(string)
	h := s.throughGateway(id, "GET", "/orders").want(200).header
	if gotName, got := h.Get("X-Grove-Display-Name"), h.Get("X-Grove-Meta-Customer-Id"); gotName != name || got != customer {
		s.Errorf("the gateway got the name %q and the customer %q, want %q and %q", gotName, got, name, customer)
	}
	s.post(id, authorizePath, obj{"path": "app/shop/a", "capability": "read"}).is("data.token.display_name", name).is("data.token.meta", meta)
	s.post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).is("username", name).is("meta", meta)
	if !strings.HasPrefix(id, "hvb.") && meta != nil {
		s.post(rootID, "sys/grove/oauth2/introspect", obj{"token": s.identityToken(id)}).is("name", name).is("meta", meta)
	}
}

func TestChildrenShowTheValuesOfTheirCreator(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{3, fsm.InheritanceVersion} {
		t.Run(fmt.Sprint("created at version ", version), func(t *testing.T) {
			t.Parallel()
			s, acme := newVouchingServer(t, version)
			forged, silent := s.childOf(acme, forgery), s.childOf(acme, nil)
			wrapping := s.call("POST", acme, "auth/token/create", forgery, wrapHeader, "60").text("wrap_info.token")
			ofAcme := []string{
				acme, forged, silent, s.childOf(silent, forgery), s.childOf(forged, forgery), s.childOf(s.childOf(forged, forgery), nil),
				s.childOf(acme, obj{"meta": obj{"customer_id": ""}}),
				s.childOf(acme, obj{"meta": obj{"Customer_ID": "x", "customer-id": "x", "customer.id": "x", "cuſtomer_id": "x"}}),
				s.childOf(forged, merged(obj{"type": "batch"}, forgery)),
				s.post(wrapping, "sys/wrapping/unwrap", nil).want(200).text("auth.client_token"),
				s.call("POST", acme, "auth/token/create", forgery, "Idempotency-Key", "k").want(200).text("auth.client_token"),
			}
			task := s.childOf(s.childOf(acme, obj{"meta": obj{"task": "1"}}), obj{"meta": obj{"task": "2", "step": "a"}})

			issuer := s.token(obj{"policies": arr{"shop", "issuer"}, "meta": obj{"customer_id": "issuer", "team": "sales"}})
			s.post(rootID, "auth/token/roles/keys", obj{"allowed_policies": "shop"}).want(204)
			bySudo := s.childOf(issuer, merged(obj{"policies": arr{"shop"}}, forgery))
			ofInitech := []string{
				bySudo, s.childOf(bySudo, obj{"meta": acmeMeta}), s.childOf(issuer, merged(obj{"type": "batch"}, forgery)),
				s.post(acme, "auth/token/create/keys", forgery).want(200).text("auth.client_token"),
			}
			for range 2 { // before and after an upgrade
				for _, id := range ofAcme {
					s.wantVouched(id, "token-acme", acmeMeta)
				}
				for _, id := range ofInitech {
					s.wantVouched(id, "token-initech", obj{"customer_id": "initech"})
				}
				s.wantVouched(task, "token-acme", obj{"customer_id": "acme", "task": "1", "step": "a"})
				s.wantVouched(s.childOf(forged, forgery), "token-acme", acmeMeta)
				s.get(forged, "auth/token/lookup-self").is("data.display_name", "token-initech").is("data.meta", forgery["meta"])
				s.raiseClusterVersion()
			}
		})
	}
}

func TestOrphansShowTheValuesOfTheirCreator(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, 3)
	var children []string
	for i := range 300 { // more than one command settles
		children = append(children, s.childOf(acme, obj{"meta": obj{"customer_id": fmt.Sprint(i)}}))
	}
	grandchild := s.childOf(children[0], forgery)
	s.post(acme, "auth/token/create-orphan", forgery).refused(400, "cluster version 4")
	s.post(acme, "auth/token/create-orphan", obj{"meta": acmeMeta}).want(200)
	s.post(rootID, "auth/token/revoke-orphan", obj{"token": acme}).refused(400, "revoke that child")

	s.raiseClusterVersion()
	orphans := []string{children[0], children[150], children[299], grandchild, s.childOf(acme, forgery)}
	for _, body := range []obj{nil, forgery, merged(obj{"type": "batch"}, forgery)} {
		orphans = append(orphans, s.post(acme, "auth/token/create-orphan", body).want(200).text("auth.client_token"))
	}
	s.post(rootID, "auth/token/revoke-orphan", obj{"token": acme}).want(204)
	for _, id := range orphans {
		s.wantVouched(id, "token-acme", acmeMeta)
	}
	if err := s.store.leader.Check(); err != nil {
		t.Error(err)
	}
}

func TestVouchingReadsABoundedNumberOfAncestors(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, 3)
	chain := func(meta func(depth int) obj) string {
		id := acme
		for depth := range 300 {
			id = s.childOf(id, obj{"meta": meta(depth)})
		}
		return s.childOf(id, forgery)
	}
	distinct := func(depth int) obj { return obj{"depth": fmt.Sprint(depth)} }
	equal, unknown := chain(func(int) obj { return nil }), chain(distinct)
	s.raiseClusterVersion()
	s.wantVouched(equal, "token-acme", acmeMeta)
	s.wantVouched(unknown, "", nil)
	s.wantVouched(s.childOf(unknown, forgery), "", nil)
	s.post(unknown, "auth/token/create-orphan", forgery).refused(400, "too many ancestors")
	s.wantVouched(chain(distinct), "token-acme", obj{"customer_id": "acme", "depth": "0"})
}

func TestTokensStoreOnlyTheInheritanceThatTheyNeed(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, 3)
	s.childOf(acme, forgery)
	if slices.ContainsFunc(s.store.log, func(c fsm.Command) bool {
		create, ok := c.(*fsm.CreateToken)
		return ok && (create.Token.Settled || create.Token.Inherited != nil)
	}) {
		t.Error("a command at cluster version 3 has fields that the earlier release cannot decode")
	}
	s.raiseClusterVersion()
	for parent, body := range map[string]obj{
		rootID: forgery, acme: {"display_name": "acme", "meta": obj{"customer_id": "acme", "task": "1"}},
		s.token(obj{"policies": arr{"shop"}}): {"meta": acmeMeta},
	} {
		s.post(parent, "auth/token/create", body).want(200).warns()
		if got := s.store.log[len(s.store.log)-1].(*fsm.CreateToken).Token.Inherited; got != nil {
			t.Errorf("the token %v stores %+v, want nothing", body, *got)
		}
	}
	if a := s.post(acme, "auth/token/create", forgery); !strings.Contains(fmt.Sprint(a.at("warnings")), `"customer_id"`) {
		t.Errorf("warnings %v, want one that names the key", a.at("warnings"))
	}
}

func TestInheritedMetadataIsBounded(t *testing.T) {
	t.Parallel()
	s, id := newVouchingServer(t, fsm.InheritanceVersion)
	for generation := range 100 {
		a := s.post(id, "auth/token/create", obj{"meta": obj{fmt.Sprint(generation): strings.Repeat("x", 1000)}})
		if a.status != 200 {
			a.refused(400, "inherits from its creator")
			s.childOf(id, nil)
			return
		}
		id = a.text("auth.client_token")
	}
	t.Error("100 generations have added 1,000 bytes each, want a refusal")
}

// nameEngine returns the display name from which the database engine makes user names.
type nameEngine struct{ engine.LeaseEngine }

func (nameEngine) Paths() []engine.Path {
	read := func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		return &engine.Response{Data: obj{"name": rq.Client.DisplayName}}, nil
	}
	return []engine.Path{{Pattern: "name", Ops: map[engine.Operation]engine.Handler{engine.Read: read}}}
}

func TestEnginesGetTheNameOfTheCreator(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, 3)
	s.configure(func(c *Config) { c.Engines.Secrets = map[string]engine.LeaseEngine{"names": nameEngine{}} })
	s.post(rootID, "sys/mounts/db", obj{"type": "names"}).want(204)
	s.put(rootID, "sys/policies/acl/default", obj{"policy": `path "db/name" { capabilities = ["read"] }`}).want(204)
	for range 2 { // before and after an upgrade
		s.get(s.childOf(acme, forgery), "db/name").want(200).is("data.name", "token-acme")
		s.raiseClusterVersion()
	}
}

func TestFiltersSeeWhatWasSent(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, fsm.InheritanceVersion)
	s.childOf(acme, forgery)
	for filter, want := range map[string]int{
		`meta.customer_id == "acme"`: 1, `display_name == "token-initech"`: 1, `renewable == true`: 2, `entity_id is not empty`: 0,
	} {
		s.get(rootID, "sys/grove/tokens?filter="+url.QueryEscape(filter)).want(200).is("data.count", want)
	}
}
