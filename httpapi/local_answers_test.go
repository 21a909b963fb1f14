package httpapi_test

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/ui"
)

// region is a node with a local listener, and the objects that its clients use.
type region struct {
	*apitest.Server
	// home is another node, whose writes the replica of the region lacks until a read barrier.
	home *apitest.Server
	// cutOff makes the node refuse the requests that need a leader, as its health monitor does.
	cutOff bool

	app, ciphertext, jwt string
}

var errCutOff = fsm.Errorf(fsm.Unavailable, "cut off")

func (r *region) CheckHealth(context.Context) error {
	if r.cutOff {
		return errCutOff
	}
	return nil
}

func (*region) LastPause() (time.Time, time.Duration) { return time.Time{}, 0 }

// leaderStore reads the state of the leader.
type leaderStore struct{ *apitest.Store }

func (s leaderStore) Barrier(context.Context) error           { return nil }
func (s leaderStore) WaitIndex(context.Context, uint64) error { return nil }
func (s leaderStore) View(f func(*fsm.Machine))               { f(s.Leader) }

const appPolicy = `
path "app/shop/*"        { capabilities = ["read"] }
path "secret/*"          { capabilities = ["create", "read", "update", "list"] }
path "transit/*"         { capabilities = ["read", "update"] }
path "identity/oidc/*"   { capabilities = ["read", "update"] }
path "sys/grove/oauth2/*" { capabilities = ["update"] }
path "auth/token/*"      { capabilities = ["update"] }
path "sys/policies/*"    { capabilities = ["read"] }`

func newRegion(t *testing.T) *region {
	t.Helper()
	transit := func(c *httpapi.Config) { c.Engines.Secrets, c.Engines.Leaseless = registry.SecretsEngines() }
	r := &region{Server: apitest.NewServer(t)}
	r.AddOAuthClient(nil, transit, func(c *httpapi.Config) { c.Health, c.LocalAnswers = r, true })
	r.OpenShop()
	root := apitest.RootID
	r.Put(root, "sys/policies/acl/app", obj{"policy": appPolicy})
	r.Post(root, "sys/mounts/secret", obj{"type": "kv-v2"}).Want(204)
	r.Post(root, "secret/data/a", obj{"data": obj{"k": "old"}}).Want(200)
	r.Post(root, "sys/mounts/transit", obj{"type": "transit"}).Want(204)
	r.ciphertext = r.Post(root, "transit/encrypt/k", obj{"plaintext": "YQ=="}).Want(200).Text("data.ciphertext")
	r.Post(root, "transit/keys/signer", obj{"type": "ed25519"})
	r.Post(root, "identity/oidc/config", obj{"issuer": "https://grove.example.com"})
	r.Post(root, "identity/oidc/key/k", obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).Want(204)
	r.Post(root, "identity/oidc/role/r", obj{"key": "k"}).Want(204)
	r.app = r.Token(obj{"policies": arr{"app"}})
	r.jwt = r.IdentityToken(r.app)
	r.Post(r.app, "cubbyhole/a", obj{"k": "v"}).Want(204)

	r.home = new(*r.Server)
	r.home.Configure(transit, apitest.AllEngines, func(c *httpapi.Config) { c.Store = leaderStore{r.Store} })
	r.Store.Lagging, r.Listener.StaleReads = true, true
	return r
}

// cut makes every call to the leader fail.
func (r *region) cut() {
	fail := func() error { return errCutOff }
	r.Store.BarrierError, r.Store.ProposeError, r.Store.WaitError = fail, fail, errCutOff
}

// localRequests are the requests with a local answer. Each is made with the token id, or asks about it.
var localRequests = map[string]func(r *region, id string) *apitest.Response{
	"lookup-self": func(r *region, id string) *apitest.Response { return r.Get(id, "auth/token/lookup-self") },
	"lookup": func(r *region, id string) *apitest.Response {
		return r.Post(apitest.RootID, "auth/token/lookup", obj{"token": id})
	},
	"secret":   func(r *region, id string) *apitest.Response { return r.Get(id, "secret/data/a") },
	"metadata": func(r *region, id string) *apitest.Response { return r.Get(id, "secret/metadata/a") },
	"list":     func(r *region, id string) *apitest.Response { return r.List(id, "secret/metadata") },
	"mount of a secret": func(r *region, id string) *apitest.Response {
		return r.Get(id, "sys/internal/ui/mounts/secret/a")
	},
	"decrypt": func(r *region, id string) *apitest.Response {
		return r.Post(id, "transit/decrypt/k", obj{"ciphertext": r.ciphertext})
	},
	"gateway": func(r *region, id string) *apitest.Response { return r.ThroughGateway(id, "GET", "/orders/7") },
	"check":   func(r *region, id string) *apitest.Response { return r.Get(id, apitest.ReadOrder) },
	"check by POST": func(r *region, id string) *apitest.Response {
		return r.Post(id, apitest.AuthorizePath, obj{"path": "app/shop/orders/7", "capability": "read"})
	},
	"introspection by a client": func(r *region, id string) *apitest.Response { return r.OAuth("introspect", "token="+id) },
	"introspection by a token": func(r *region, id string) *apitest.Response {
		return r.OAuth("introspect", "token="+id, "Authorization", "Bearer "+apitest.RootID)
	},
}

// succeeded reports whether a response is neither an error nor a denial with the status 200.
func succeeded(a *apitest.Response) bool {
	return a.Status == 200 && !strings.Contains(a.Raw, `"active":false`) && !strings.Contains(a.Raw, `"allowed":false`)
}

func wantSuccess(t *testing.T, what string, a *apitest.Response, want bool) {
	t.Helper()
	if succeeded(a) != want {
		t.Errorf("%s: got %d %s, want success: %v", what, a.Status, a.Raw, want)
	}
}

func TestLocalListenerServesForMaxStaleAge(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	r.cut()
	r.cutOff = true
	for _, c := range []struct {
		name  string
		local bool
		age   time.Duration
		want  int
	}{
		{"at max_stale_age", true, 10 * time.Second, 200},
		{"after it", true, 10*time.Second + 1, 503},
		{"after a restart", true, fsm.UnknownAge, 503},
		{"at another listener", false, 0, 503},
	} {
		r.Listener.StaleReads, r.Cluster.State.StateAge = c.local, c.age
		for name, send := range localRequests {
			if a := send(r, r.app); a.Status != c.want || succeeded(a) != (c.want == 200) {
				t.Errorf("%s, %s: got %d %s, want %d", name, c.name, a.Status, a.Raw, c.want)
			}
		}
		r.Get(r.app, "cubbyhole/a").Want(c.want)
		a := r.Post(r.app, "identity/oidc/introspect", obj{"token": r.jwt}).Want(c.want)
		wantSuccess(t, "a JWT "+c.name, a, c.want == 200)
	}
}

func TestLocalListenerKeepsOtherRequestsExact(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	limited := r.home.Token(obj{"policies": arr{"app"}, "num_uses": 5})
	budgeted := r.home.Token(obj{"policies": arr{"app"}, "budget_requests": 5})
	r.Get(budgeted, "auth/token/lookup-self").Want(200) // the replica catches up
	requests := map[string]func() *apitest.Response{
		"linearizable": func() *apitest.Response {
			return r.Call("GET", r.app, "secret/data/a", nil, "X-Grove-Consistency", "linearizable")
		},
		"linearizable check": func() *apitest.Response {
			return r.ThroughGateway(r.app, "GET", "/orders/7", "X-Grove-Consistency", "linearizable")
		},
		"wrapped":                   func() *apitest.Response { return r.Call("GET", r.app, "secret/data/a", nil, apitest.WrapHeader, "1m") },
		"policy":                    func() *apitest.Response { return r.Get(r.app, "sys/policies/acl/app") },
		"new version":               func() *apitest.Response { return r.Get(r.app, "secret/data/a?after_version=0") },
		"encrypt":                   func() *apitest.Response { return r.Post(r.app, "transit/encrypt/k", obj{"plaintext": "YQ=="}) },
		"rewrap":                    func() *apitest.Response { return r.Post(r.app, "transit/rewrap/k", obj{"ciphertext": r.ciphertext}) },
		"data key":                  func() *apitest.Response { return r.Post(r.app, "transit/datakey/plaintext/k", nil) },
		"sign":                      func() *apitest.Response { return r.Post(r.app, "transit/sign/signer", obj{"input": "YQ=="}) },
		"JWT":                       func() *apitest.Response { return r.Get(r.app, "identity/oidc/token/r") },
		"batch token":               func() *apitest.Response { return r.Post(r.app, "auth/token/create", obj{"type": "batch"}) },
		"access token":              func() *apitest.Response { return r.OAuth("token", "grant_type=client_credentials") },
		"charged check":             func() *apitest.Response { return r.Get(limited, apitest.ChargeOrder) },
		"read with a use":           func() *apitest.Response { return r.Get(limited, "secret/data/a") },
		"decrypt with a use":        func() *apitest.Response { return localRequests["decrypt"](r, limited) },
		"read with a budget":        func() *apitest.Response { return r.Get(budgeted, "secret/data/a") },
		"decrypt with a budget":     func() *apitest.Response { return localRequests["decrypt"](r, budgeted) },
		"check with a budget":       func() *apitest.Response { return r.Get(budgeted, apitest.ReadOrder) },
		"introspection of a budget": func() *apitest.Response { return r.OAuth("introspect", "token="+budgeted) },
	}
	for name, send := range requests {
		wantSuccess(t, name, send(), true)
	}
	r.WantUses(limited, 2)
	r.cut()
	for name, send := range requests {
		if a := send(); a.Status != 503 {
			t.Errorf("%s without a leader: got %d %s, want 503", name, a.Status, a.Raw)
		}
	}
}

func TestLocalListenerRefusesNothingOnStaleState(t *testing.T) {
	t.Parallel()
	r, root := newRegion(t), apitest.RootID
	for name, send := range localRequests {
		wantSuccess(t, name+" with a new token", send(r, r.home.Token(obj{"policies": arr{"app"}})), true)

		policy := strings.ToLower(strings.ReplaceAll(name, " ", "-"))
		id := r.home.Token(obj{"policies": arr{policy}})
		r.Get(id, "auth/token/lookup-self").Want(200)
		r.home.Put(root, "sys/policies/acl/"+policy, obj{"policy": appPolicy})
		wantSuccess(t, name+" with a new policy", send(r, id), true)
	}

	r.home.Post(root, "secret/data/new/b", obj{"data": obj{"k": "v"}}).Want(200)
	r.Get(r.app, "secret/data/new/b").Want(200)
	r.home.Post(root, "secret/data/other/b", obj{"data": obj{"k": "v"}}).Want(200)
	r.List(r.app, "secret/metadata/other").Want(200)
	r.Delete(root, "secret/data/a").Want(204)
	r.Get(r.app, "secret/data/a").Want(404)
	r.home.Post(root, "secret/undelete/a", obj{"versions": arr{1}}).Want(204)
	r.Get(r.app, "secret/data/a").Want(200)
	r.home.Post(root, "sys/mounts/later", obj{"type": "kv"}).Want(204)
	r.Get(root, "sys/internal/ui/mounts/later/a").Want(200)

	rotate := func() string {
		r.home.Post(root, "transit/keys/k/rotate", nil)
		return r.home.Post(root, "transit/encrypt/k", obj{"plaintext": "Yg=="}).Want(200).Text("data.ciphertext")
	}
	r.Post(r.app, "transit/decrypt/k", obj{"ciphertext": rotate()}).Want(200).Is("data.plaintext", "Yg==")
	batch := r.Post(r.app, "transit/decrypt/k", obj{
		"batch_input": arr{obj{"ciphertext": r.ciphertext}, obj{"ciphertext": rotate()}}, "partial_failure_response_code": 200,
	})
	if !strings.Contains(batch.Want(200).Raw, "Yg==") {
		t.Errorf("a batch with a new key version: got %s, want both plaintexts", batch.Raw)
	}

	jwt := r.home.IdentityToken(r.home.Token(obj{"policies": arr{"app"}}))
	r.Post(r.app, "identity/oidc/introspect", obj{"token": jwt}).Is("active", true)

	r.Post(root, "auth/approle/role/shop", obj{"token_policies": "default"}).Want(204)
	r.OAuth("introspect", "token="+r.app).Want(403)
	r.home.Post(root, "auth/approle/role/shop", obj{"token_policies": "oauth"}).Want(204)
	r.OAuth("introspect", "token="+r.app).Want(200).Is("active", true)
	r.home.Post(root, "auth/approle/role/shop/custom-secret-id", obj{"secret_id": "new"}).Want(200)
	r.OAuth("introspect", "token="+r.app, "Authorization", apitest.BasicAuth("shop:new")).Want(200)

	r.home.Post(root, "sys/grove/gateways/later", obj{"preset": "nginx", "path_prefix": "app/shop"}).Want(204)
	r.Call("GET", r.app, apitest.AuthorizePath+"/later", nil, "X-Original-Method", "GET", "X-Original-URI", "/a").Want(200)
}

func TestStaleReadConfirmsThatASecretIsDeleted(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	r.Listener.StaleReads = false
	r.Delete(apitest.RootID, "secret/data/a").Want(204)
	r.Get(r.app, "secret/data/a").Want(404)
	r.home.Post(apitest.RootID, "secret/undelete/a", obj{"versions": arr{1}}).Want(204)
	r.Call("GET", r.app, "secret/data/a", nil, "X-Grove-Consistency", "stale").Want(200)
}

// TestLocalListenerDoesNotWaitForALostLeader: an answer that needs confirmation fails before any barrier.
func TestLocalListenerDoesNotWaitForALostLeader(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	r.cutOff, r.Store.Barriers = true, 0
	for name, send := range localRequests {
		if a := send(r, "hvs.unknown"); a.Status != 503 || r.Store.Barriers != 0 {
			t.Errorf("%s: got %d after %d barriers, want 503 after none", name, a.Status, r.Store.Barriers)
		}
	}
	written := r.home.Post(apitest.RootID, "secret/data/a", obj{"data": obj{"k": "new"}}).Header.Get("X-Vault-Index")
	r.Call("GET", r.app, "secret/data/a", nil, "X-Vault-Index", written).Refused(503, "cut off")
	r.cutOff = false
	r.Call("GET", r.app, "secret/data/a", nil, "X-Vault-Index", written).Want(200).Is("data.data.k", "new")
}

func TestLocalListenerReflectsWritesThroughItsNode(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	for name, send := range localRequests {
		id := r.home.Token(obj{"policies": arr{"app"}})
		wantSuccess(t, name, send(r, id), true)

		// The replica gets the revocation late, and it arrives at another listener.
		r.Store.WaitError, r.Listener.StaleReads = errors.New("timeout"), false
		r.Post(id, "auth/token/revoke-self", nil).Want(204)
		r.Store.WaitError, r.Listener.StaleReads = nil, true
		wantSuccess(t, name+" after the revocation", send(r, id), false)
	}

	// An answered write is in the replica, so a cut right after it ends no local answers.
	r.Post(r.app, "secret/data/a", obj{"data": obj{"k": "new"}}).Want(200)
	r.cut()
	r.Get(r.app, "secret/data/a").Want(200).Is("data.data.k", "new")
}

func TestACutDuringAWriteEndsNoLocalAnswers(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	r.Store.BeforePropose = func() { r.Store.BarrierError, r.Store.WaitError = func() error { return errCutOff }, errCutOff }
	r.Post(r.app, "secret/data/a", obj{"data": obj{"k": "new"}}).Refused(500, "whether the write was applied is unknown")
	r.cut()
	for name, send := range localRequests {
		wantSuccess(t, name, send(r, r.app), true)
	}
}

func TestLocalListenerHonorsTheIndexOfAWrite(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	for _, path := range []string{apitest.ReadOrder, "sys/internal/ui/mounts/secret/a", "secret/data/a"} {
		id := r.home.Token(obj{"policies": arr{"app"}})
		wantSuccess(t, path, r.Get(id, path), true)
		index := r.home.Post(id, "auth/token/revoke-self", nil).Want(204).Header.Get("X-Vault-Index")
		wantSuccess(t, path+" after the revocation", r.Call("GET", id, path, nil, "X-Vault-Index", index), false)
	}
}

func TestARemovedNodeGivesNoLocalAnswers(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	r.cut()
	r.Cluster.State.Servers = []fsm.Server{{ID: "another", Voter: true}}
	for name, send := range localRequests {
		wantSuccess(t, name, send(r, r.app), false)
	}
}

func TestPagesAtALocalListenerAreExact(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	r.home.Post(apitest.RootID, "secret/data/a", obj{"data": obj{"k": "written-elsewhere"}}).Want(200)
	page := httptest.NewRequestWithContext(r.Listener.Context(), "GET", "/ui/secrets/value?key=k&path=secret/a", nil)
	page.Header.Set("Cookie", "grove_session="+base64.RawURLEncoding.EncodeToString([]byte(`{"id":"root"}`)))
	w := httptest.NewRecorder()
	ui.New(r.Handler.(httpapi.Handler), hclog.NewNullLogger()).ServeHTTP(w, page)
	if !strings.Contains(w.Body.String(), "written-elsewhere") {
		t.Errorf("got %d without the latest value: %.300s", w.Code, w.Body)
	}
}

func TestLocalListenerCountsARateOnce(t *testing.T) {
	t.Parallel()
	r := newRegion(t)
	r.Post(apitest.RootID, "sys/quotas/rate-limit/checks", obj{"path": "app/shop/*", "rate": 2, "interval": "1h"}).Want(204)
	r.ThroughGateway(r.home.Token(obj{"policies": arr{"app"}}), "GET", "/orders/7").Want(200)
	r.ThroughGateway(r.app, "GET", "/orders/7").Want(200).HasHeader("X-Grove-Age-Ms")
	r.ThroughGateway(r.app, "GET", "/orders/7").Want(429)
}

func TestLocalAnswersAreRecorded(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	s.Listener.StaleReads, s.Cluster.State.StateAge = true, 1500*time.Millisecond
	for _, c := range []struct {
		consistency string
		age         []string
		stale       any
	}{{"", []string{"1500"}, true}, {"linearizable", nil, nil}} {
		s.Call("GET", apitest.RootID, "auth/token/lookup-self", nil, "X-Grove-Consistency", c.consistency).
			Want(200).HasHeader("X-Grove-Age-Ms", c.age...)
		if _, response := s.Last(); response["response.outcome.stale"] != c.stale {
			t.Errorf("consistency %q: got the record %v, want stale: %v", c.consistency, response, c.stale)
		}
	}
	if a := s.Get(apitest.RootID, "sys/metrics?format=prometheus"); !strings.Contains(a.Raw, "\ngrove_local_answers_total 1\n") {
		t.Errorf("got the metrics %s, want one local answer", a.Raw)
	}
}

func TestHealthOfALocalListener(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Limits.StaleAge = 3 * time.Second })
	st := &s.Cluster.State
	for _, c := range []struct {
		fault           fsm.HealthProblem
		age             time.Duration
		local, ordinary int
	}{
		{fsm.HealthProblem{}, time.Second, 200, 200},
		{fsm.HealthProblem{}, 4 * time.Second, 474, 200},
		{fsm.HealthProblem{Cause: fsm.CauseCutOff}, 3 * time.Second, 200, 474},
		{fsm.HealthProblem{Cause: fsm.CauseNoQuorum}, 3 * time.Second, 200, 474},
		{fsm.HealthProblem{Cause: fsm.CauseNoQuorum}, 4 * time.Second, 474, 474},
		{fsm.HealthProblem{Cause: fsm.CauseAudit}, time.Second, 474, 474},
	} {
		st.Fault, st.StateAge = c.fault, c.age
		for local, want := range map[bool]int{true: c.local, false: c.ordinary} {
			if s.Listener.StaleReads = local; s.Get("", "sys/health").Status != want {
				t.Errorf("%+v, stale_reads = %v: got %s, want %d", c, local, s.Get("", "sys/health").Raw, want)
			}
		}
		s.Listener.StaleReads = true
		s.Call("GET", "", "sys/health", nil, "X-Grove-Consistency", "linearizable").Want(c.ordinary)
	}
}
