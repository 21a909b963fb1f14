package httpapi_test

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// newVouchingServer returns a server at a cluster version, and acme's token. That token has no sudo,
// and may create tokens, pass the gateway "shop" and get identity tokens.
func newVouchingServer(t *testing.T, version uint32) (s *apitest.Server, acme string) {
	t.Helper()
	s = apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: version})
	s.Put(rootID, "sys/policies/acl/shop", obj{"policy": `
path "app/shop/*"             { capabilities = ["read"] }
path "auth/token/create*"     { capabilities = ["update"] }
path "identity/oidc/token/r"  { capabilities = ["read"] }`}).Want(204)
	s.Put(rootID, "sys/policies/acl/issuer", obj{"policy": `path "auth/token/create" { capabilities = ["update", "sudo"] }`}).Want(204)
	s.Post(rootID, apitest.ShopGateway, obj{"preset": "nginx", "response_headers": "display_name,meta.customer_id"}).Want(204)
	s.Post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"}).Want(200)
	s.Post(rootID, "identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).Want(204)
	s.Post(rootID, "identity/oidc/role/r", obj{"key": "k", "template": `{"name": {{identity.entity.name}}, "meta": {{token.meta}}}`}).Want(204)
	return s, s.Token(obj{"policies": arr{"shop"}, "display_name": "acme", "meta": acmeMeta})
}

var (
	acmeMeta = obj{"customer_id": "acme"}
	forgery  = obj{"display_name": "initech", "meta": obj{"customer_id": "initech"}}
)

// wantVouched checks the display name and the metadata in all answers for other systems.
func wantVouched(s *apitest.Server, id, name string, meta obj) {
	s.Helper()
	customer, _ := meta["customer_id"].(string)
	h := s.ThroughGateway(id, "GET", "/orders").Want(200).Header
	if gotName, got := h.Get("X-Grove-Display-Name"), h.Get("X-Grove-Meta-Customer-Id"); gotName != name || got != customer {
		s.Errorf("the gateway got the name %q and the customer %q, want %q and %q", gotName, got, name, customer)
	}
	s.Post(id, apitest.AuthorizePath, obj{"path": "app/shop/a", "capability": "read"}).Is("data.token.display_name", name).Is("data.token.meta", meta)
	s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": id}).Is("username", name).Is("meta", meta)
	if !strings.HasPrefix(id, "hvb.") && meta != nil {
		s.Post(rootID, "sys/grove/oauth2/introspect", obj{"token": s.IdentityToken(id)}).Is("name", name).Is("meta", meta)
	}
}

func TestChildrenShowTheValuesOfTheirCreator(t *testing.T) {
	t.Parallel()
	for _, version := range []uint32{3, fsm.InheritanceVersion} {
		t.Run(fmt.Sprint("created at version ", version), func(t *testing.T) {
			t.Parallel()
			s, acme := newVouchingServer(t, version)
			forged, silent := s.ChildOf(acme, forgery), s.ChildOf(acme, nil)
			wrapping := s.Call("POST", acme, "auth/token/create", forgery, apitest.WrapHeader, "60").Text("wrap_info.token")
			ofAcme := []string{
				acme, forged, silent, s.ChildOf(silent, forgery), s.ChildOf(forged, forgery), s.ChildOf(s.ChildOf(forged, forgery), nil),
				s.ChildOf(acme, obj{"meta": obj{"customer_id": ""}}),
				s.ChildOf(acme, obj{"meta": obj{"Customer_ID": "x", "customer-id": "x", "customer.id": "x", "cuſtomer_id": "x"}}),
				s.ChildOf(forged, apitest.Merged(obj{"type": "batch"}, forgery)),
				s.Post(wrapping, "sys/wrapping/unwrap", nil).Want(200).Text("auth.client_token"),
				s.Call("POST", acme, "auth/token/create", forgery, "Idempotency-Key", "k").Want(200).Text("auth.client_token"),
			}
			task := s.ChildOf(s.ChildOf(acme, obj{"meta": obj{"task": "1"}}), obj{"meta": obj{"task": "2", "step": "a"}})

			issuer := s.Token(obj{"policies": arr{"shop", "issuer"}, "meta": obj{"customer_id": "issuer", "team": "sales"}})
			s.Post(rootID, "auth/token/roles/keys", obj{"allowed_policies": "shop"}).Want(204)
			bySudo := s.ChildOf(issuer, apitest.Merged(obj{"policies": arr{"shop"}}, forgery))
			ofInitech := []string{
				bySudo, s.ChildOf(bySudo, obj{"meta": acmeMeta}), s.ChildOf(issuer, apitest.Merged(obj{"type": "batch"}, forgery)),
				s.Post(acme, "auth/token/create/keys", forgery).Want(200).Text("auth.client_token"),
			}
			for range 2 { // before and after an upgrade
				for _, id := range ofAcme {
					wantVouched(s, id, "token-acme", acmeMeta)
				}
				for _, id := range ofInitech {
					wantVouched(s, id, "token-initech", obj{"customer_id": "initech"})
				}
				wantVouched(s, task, "token-acme", obj{"customer_id": "acme", "task": "1", "step": "a"})
				wantVouched(s, s.ChildOf(forged, forgery), "token-acme", acmeMeta)
				s.Get(forged, "auth/token/lookup-self").Is("data.display_name", "token-initech").Is("data.meta", forgery["meta"])
				s.RaiseClusterVersion()
			}
		})
	}
}

func TestOrphansShowTheValuesOfTheirCreator(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, 3)
	var children []string
	for i := range 300 { // more than one command settles
		children = append(children, s.ChildOf(acme, obj{"meta": obj{"customer_id": fmt.Sprint(i)}}))
	}
	grandchild := s.ChildOf(children[0], forgery)
	s.Post(acme, "auth/token/create-orphan", forgery).Refused(400, "cluster version 4")
	s.Post(acme, "auth/token/create-orphan", obj{"meta": acmeMeta}).Want(200)
	s.Post(rootID, "auth/token/revoke-orphan", obj{"token": acme}).Refused(400, "revoke that child")

	s.RaiseClusterVersion()
	orphans := []string{children[0], children[150], children[299], grandchild, s.ChildOf(acme, forgery)}
	for _, body := range []obj{nil, forgery, apitest.Merged(obj{"type": "batch"}, forgery)} {
		orphans = append(orphans, s.Post(acme, "auth/token/create-orphan", body).Want(200).Text("auth.client_token"))
	}
	s.Post(rootID, "auth/token/revoke-orphan", obj{"token": acme}).Want(204)
	for _, id := range orphans {
		wantVouched(s, id, "token-acme", acmeMeta)
	}
	if err := s.Store.Leader.Check(); err != nil {
		t.Error(err)
	}
}

func TestVouchingReadsABoundedNumberOfAncestors(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, 3)
	chain := func(meta func(depth int) obj) string {
		id := acme
		for depth := range 300 {
			id = s.ChildOf(id, obj{"meta": meta(depth)})
		}
		return s.ChildOf(id, forgery)
	}
	distinct := func(depth int) obj { return obj{"depth": fmt.Sprint(depth)} }
	equal, unknown := chain(func(int) obj { return nil }), chain(distinct)
	s.RaiseClusterVersion()
	wantVouched(s, equal, "token-acme", acmeMeta)
	wantVouched(s, unknown, "", nil)
	wantVouched(s, s.ChildOf(unknown, forgery), "", nil)
	s.Post(unknown, "auth/token/create-orphan", forgery).Refused(400, "too many ancestors")
	wantVouched(s, chain(distinct), "token-acme", obj{"customer_id": "acme", "depth": "0"})
}

func TestTokensStoreOnlyTheInheritanceThatTheyNeed(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, 3)
	s.ChildOf(acme, forgery)
	if slices.ContainsFunc(s.Store.Log, func(c fsm.Command) bool {
		create, ok := c.(*fsm.CreateToken)
		return ok && (create.Token.Settled || create.Token.Inherited != nil)
	}) {
		t.Error("a command at cluster version 3 has fields that the earlier release cannot decode")
	}
	s.RaiseClusterVersion()
	for parent, body := range map[string]obj{
		rootID: forgery, acme: {"display_name": "acme", "meta": obj{"customer_id": "acme", "task": "1"}},
		s.Token(obj{"policies": arr{"shop"}}): {"meta": acmeMeta},
	} {
		s.Post(parent, "auth/token/create", body).Want(200).Warns()
		if got := s.Store.Log[len(s.Store.Log)-1].(*fsm.CreateToken).Token.Inherited; got != nil {
			t.Errorf("the token %v stores %+v, want nothing", body, *got)
		}
	}
	if a := s.Post(acme, "auth/token/create", forgery); !strings.Contains(fmt.Sprint(a.At("warnings")), `"customer_id"`) {
		t.Errorf("warnings %v, want one that names the key", a.At("warnings"))
	}
}

func TestInheritedMetadataIsBounded(t *testing.T) {
	t.Parallel()
	s, id := newVouchingServer(t, fsm.InheritanceVersion)
	for generation := range 100 {
		a := s.Post(id, "auth/token/create", obj{"meta": obj{fmt.Sprint(generation): strings.Repeat("x", 1000)}})
		if a.Status != 200 {
			a.Refused(400, "inherits from its creator")
			s.ChildOf(id, nil)
			return
		}
		id = a.Text("auth.client_token")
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
	s.Configure(func(c *httpapi.Config) { c.Engines.Secrets = map[string]engine.LeaseEngine{"names": nameEngine{}} })
	s.Post(rootID, "sys/mounts/db", obj{"type": "names"}).Want(204)
	s.Put(rootID, "sys/policies/acl/default", obj{"policy": `path "db/name" { capabilities = ["read"] }`}).Want(204)
	for range 2 { // before and after an upgrade
		s.Get(s.ChildOf(acme, forgery), "db/name").Want(200).Is("data.name", "token-acme")
		s.RaiseClusterVersion()
	}
}

func TestFiltersSeeWhatWasSent(t *testing.T) {
	t.Parallel()
	s, acme := newVouchingServer(t, fsm.InheritanceVersion)
	s.ChildOf(acme, forgery)
	for filter, want := range map[string]int{
		`meta.customer_id == "acme"`: 1, `display_name == "token-initech"`: 1, `renewable == true`: 2, `entity_id is not empty`: 0,
	} {
		s.Get(rootID, "sys/grove/tokens?filter="+url.QueryEscape(filter)).Want(200).Is("data.count", want)
	}
}
