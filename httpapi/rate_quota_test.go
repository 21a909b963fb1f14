package httpapi_test

import (
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	rateQuotas  = "sys/quotas/rate-limit/"
	quotaConfig = "sys/quotas/config"
	ownLookup   = "auth/token/lookup-self"
	rateRefusal = "rate limit quota exceeded"
	delegating  = `path "auth/token/*" { capabilities = ["read", "update"] }`
)

// newRateServer returns a server with a KV mount at kv/ and the login methods approle and userpass.
func newRateServer(t *testing.T) *apitest.Server {
	t.Parallel()
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Engines.Methods["approle"] = approle.New() })
	s.RaiseClusterVersion()
	s.Post(apitest.RootID, "sys/mounts/kv", apitest.Obj{"type": "kv"}).Want(204)
	return s
}

// limitPath writes a quota with an interval of an hour.
func limitPath(s *apitest.Server, name, path string, rate int, more ...apitest.Obj) {
	s.Helper()
	s.Post(apitest.RootID, rateQuotas+name, apitest.Merged(apitest.Obj{"path": path, "rate": rate, "interval": "1h"}, more...)).Want(204)
}

// wantAdmitted checks that n reads pass the quota, and that the next one does not.
func wantAdmitted(s *apitest.Server, n int, id, path string) {
	s.Helper()
	for i := range n {
		if s.Get(id, path).Status == 429 {
			s.Fatalf("%s: %d requests were admitted, want %d", path, i, n)
		}
	}
	s.Get(id, path).Refused(429, rateRefusal)
}

func TestRateQuotaFields(t *testing.T) {
	s := newRateServer(t)
	write := func(body apitest.Obj) *apitest.Response {
		s.Post(apitest.RootID, rateQuotas+"q", body).Want(204)
		return s.Get(apitest.RootID, rateQuotas+"q")
	}
	s.List(apitest.RootID, rateQuotas).Want(404)
	write(apitest.Obj{"rate": 897.3}).Is("data", apitest.Obj{
		"type": "rate-limit", "name": "q", "path": "", "role": "", "inheritable": true,
		"rate": 897.3, "interval": 1, "block_interval": 0, "group_by": "ip", "secondary_rate": 0,
	})
	write(apitest.Obj{"path": "/kv/a/", "rate": "5", "interval": "2m", "group_by": "entity_then_none"}).Is("data.path", "kv/a").Is("data.secondary_rate", 5)
	write(apitest.Obj{"rate": 7}).Is("data.path", "kv/a").Is("data.interval", 120).Is("data.secondary_rate", 7).Is("data.inheritable", false)
	write(apitest.Obj{"secondary_rate": 2}).Is("data.rate", 7).Is("data.secondary_rate", 2)
	write(apitest.Obj{"path": "kv", "rate": 1}).Is("data.path", "kv/").Is("data.interval", 1).Is("data.group_by", "ip")
	s.List(apitest.RootID, rateQuotas).Is("data.keys", []string{"q"}).Is("data.key_info.q.rate", 1)
	lister := s.TokenWithPolicy(`path "sys/quotas/rate-limit/*" { capabilities = ["list"] }`)
	s.List(lister, rateQuotas).Is("data.keys", []string{"q"}).Is("data.key_info", apitest.Obj{})

	s.Post(apitest.RootID, "sys/remount", apitest.Obj{"from": "kv", "to": "moved"}).Want(200)
	s.Get(apitest.RootID, rateQuotas+"q").Is("data.path", "moved/")
	wantAdmitted(s, 1, apitest.RootID, "moved/a")
	s.Delete(apitest.RootID, "sys/mounts/moved").Want(204)
	s.Get(apitest.RootID, rateQuotas+"q").Want(404)
}

func TestRateQuotaRefusesBadFields(t *testing.T) {
	s := newRateServer(t)
	s.Post(apitest.RootID, "sys/auth/users", apitest.Obj{"type": "userpass"}).Want(204)
	limitPath(s, "first", "kv/a", 1)
	for body, want := range map[string]string{
		`{}`:                                 "'rate' is invalid",
		`{"rate": "NaN"}`:                    "'rate' is invalid",
		`{"rate": 1e13}`:                     "'rate' is invalid",
		`{"rate": 1, "interval": "9000h"}`:   "at most",
		`{"rate": 1, "path": "none"}`:        `invalid mount path "none/"`,
		`{"rate": 1, "path": "kv/a/"}`:       `exists under the name "first"`,
		`{"rate": 1, "role": "r"}`:           "not a valid auth method",
		`{"rate": 1, "group_by": "color"}`:   "token_then_ip",
		`{"rate": 1, "secondary_rate": 2}`:   "must be 0",
		`{"rate": 1, "secondary_rate": "x"}`: "'secondary_rate' is invalid",
		`{"rate": 1, "meta_key": "k"}`:       "meta_key",

		`{"rate": 1, "group_by": "meta_then_ip"}`:          "meta_key",
		`{"rate": 1, "path": "auth/users", "role": "r"}`:   "does not support",
		`{"rate": 1, "path": "auth/users/x", "role": "r"}`: "both a path suffix and a role",
	} {
		s.Post(apitest.RootID, rateQuotas+"q", body).Refused(400, want)
	}
	s.Post(apitest.RootID, rateQuotas+"a%20b", `{"rate": 1}`).Refused(400, "letters, digits")
	s.Post(apitest.RootID, quotaConfig, apitest.Obj{"rate_limit_exempt_paths": strings.Repeat("x", 2000)}).Refused(400, "exempt paths")
	apitest.NewServer(t).Post(apitest.RootID, rateQuotas+"q", `{"rate": 1}`).Refused(400, "cluster version 6")
}

func TestMostSpecificRateQuotaCounts(t *testing.T) {
	s := newRateServer(t)
	paths := []struct{ quota, request string }{{"kv/a/b", "kv/a/b"}, {"kv/a/*", "kv/a/b/c"}, {"kv/a*", "kv/ab"}, {"kv", "kv/b"}, {"", "sys/auth"}}
	for i, p := range paths {
		limitPath(s, fmt.Sprint("q", i), p.quota, 5-i)
	}
	entries := len(s.Store.Log)
	for i, p := range paths {
		wantAdmitted(s, 5-i, apitest.RootID, p.request)
	}
	if got := len(s.Store.Log); got != entries {
		t.Errorf("the reads have written %d log entries, want none", got-entries)
	}
	s.Get("", "sys/auth").Refused(429, rateRefusal)
	s.Get("", "sys/leader").Refused(429, rateRefusal)
	s.Remote = "192.0.2.2:1"
	s.Get("", "sys/auth").Want(403)
	s.Get(apitest.RootID, "sys/auth").Want(429)
	s.Clock = s.Clock.Add(time.Hour)
	wantAdmitted(s, 1, apitest.RootID, "sys/auth")
}

func TestRateQuotaOfRole(t *testing.T) {
	s := newRateServer(t)
	roleID, secretID := s.CreateAppRole(nil)
	limitPath(s, "mount", "auth/m", 1)
	limitPath(s, "role", "auth/m", 1, apitest.Obj{"role": "R"})
	s.Post(apitest.RootID, rateQuotas+"role", apitest.Obj{"rate": 2}).Want(204)
	for _, want := range []int{200, 200, 429} {
		s.Post("", "auth/m/login", apitest.Obj{"role_id": roleID, "secret_id": secretID}).Want(want)
	}
	for _, want := range []int{400, 429} {
		s.Post("", "auth/m/login", apitest.Obj{"role_id": "unknown", "secret_id": "x"}).Want(want)
	}
	s.Post(apitest.RootID, "auth/m/role/r/secret-id/destroy", apitest.Obj{"secret_id": secretID}).Want(204)
}

func TestRateQuotaSparesRevocationsAndUses(t *testing.T) {
	s := newRateServer(t)
	limited, first, second := s.Token(apitest.Obj{"num_uses": 3}), s.Token(nil), s.Token(nil)
	limitPath(s, "all", "", 1)
	wantAdmitted(s, 1, limited, ownLookup)
	s.Post(limited, "kv/a", apitest.Obj{"a": "b"}).Refused(429, rateRefusal)
	s.Get("", "sys/health").Want(200)
	s.Post(first, "auth/token/revoke-self", nil).Want(204)
	s.Post(apitest.RootID, "auth/token/revoke", apitest.Obj{"token": second}).Want(204)
	s.Post(apitest.RootID, "sys/leases/revoke-prefix/auth/token/create/none", nil).Want(200)
	s.Delete(apitest.RootID, "sys/mounts/kv").Want(204)
	// Neither a guess nor the name of an object earns the exemption.
	s.Post("hvs.guess", "auth/token/revoke-self", nil).Want(429)
	s.Put(apitest.RootID, "sys/policies/acl/revoke", apitest.Obj{"policy": "#"}).Want(429)

	s.Post(apitest.RootID, quotaConfig, apitest.Obj{"rate_limit_exempt_paths": "sys/,!sys/auth"}).Want(204)
	s.Get(apitest.RootID, "sys/mounts").Want(200)
	s.Get(apitest.RootID, "sys/auth").Want(429)
	s.Delete(apitest.RootID, rateQuotas+"all").Want(204)
	s.WantUses(limited, 2)
}

func TestChildrenGetNoFreshCount(t *testing.T) {
	s := newRateServer(t)
	family := func(key string) []string {
		child := s.ChildOf(key, apitest.Obj{"meta": apitest.Obj{"customer": "globex"}})
		deep := child
		for i := range 100 { // passes several landmarks, and runs of equal tokens
			deep = s.ChildOf(deep, apitest.Obj{"display_name": fmt.Sprint(i / 10)})
		}
		return []string{key, child, deep, s.ChildOf(deep, nil), s.Batch(deep, apitest.Obj{"meta": apitest.Obj{"customer": "x"}})}
	}
	customer := func(name string) apitest.Obj { return apitest.Obj{"meta": apitest.Obj{"customer": name}} }
	acme, acme2, globex := family(s.TokenWithPolicy(delegating, customer("acme"))), s.Token(customer("acme")), s.Token(customer("globex"))
	orphan := s.Token(apitest.Obj{"no_parent": true})
	for grouping, c := range map[string]struct{ same, others []string }{
		"token_then_none": {acme, []string{acme2, globex, apitest.RootID}},
		"meta_then_none":  {append([]string{acme2}, acme...), []string{globex}},
		"tree_then_none":  {append([]string{globex, apitest.RootID}, acme...), []string{orphan}},
	} {
		limitPath(s, "q", ownLookup, len(c.same), apitest.Obj{"group_by": grouping, "meta_key": map[string]string{"meta_then_none": "customer"}[grouping]})
		for _, want := range []int{200, 429} {
			for i, id := range c.same {
				if got := s.Get(id, ownLookup).Status; got != want {
					t.Errorf("%s, token %d: got %d, want %d", grouping, i, got, want)
				}
			}
		}
		for _, id := range c.others {
			s.Get(id, ownLookup).Want(200)
		}
	}

	// A key without the metadata key cannot pick a value through a child, not even that of another.
	nameless := s.TokenWithPolicy(delegating)
	limitPath(s, "q", ownLookup, 1, apitest.Obj{"group_by": "meta_then_ip", "meta_key": "customer", "secondary_rate": 2})
	wantAdmitted(s, 2, s.ChildOf(nameless, customer("globex")), ownLookup)
	s.Get(s.ChildOf(nameless, customer("fresh")), ownLookup).Want(429)
	wantAdmitted(s, 1, globex, ownLookup)
}

func TestRateQuotaByEntity(t *testing.T) {
	s := newRateServer(t)
	roleID, secretID := s.CreateAppRole(nil)
	login := func() string {
		return s.Post("", "auth/m/login", apitest.Obj{"role_id": roleID, "secret_id": secretID}).Want(200).Text("auth.client_token")
	}
	limitPath(s, "q", ownLookup, 2, apitest.Obj{"group_by": "entity_then_ip", "secondary_rate": 1})
	wantAdmitted(s, 1, "hvs.guess", ownLookup)
	s.Get(apitest.RootID, ownLookup).Want(429)
	wantAdmitted(s, 2, login(), ownLookup)
	s.Get(login(), ownLookup).Want(429)
}

func TestLockedTokenDoesNotUseItsOwnersCount(t *testing.T) {
	s := newRateServer(t)
	acme := apitest.Obj{"meta": apitest.Obj{"customer": "acme"}}
	stolen, kept := s.Token(apitest.Merged(apitest.Obj{"display_name": "stolen"}, acme)), s.Token(acme)
	s.Post(apitest.RootID, "sys/grove/locks/theft", apitest.Obj{"filter": `display_name == "token-stolen"`}).Want(200)
	limitPath(s, "q", ownLookup, 1, apitest.Obj{"group_by": "meta_then_ip", "meta_key": "customer"})
	wantAdmitted(s, 1, stolen, ownLookup)
	wantAdmitted(s, 1, kept, ownLookup)
}

func TestExplainNamesRateQuota(t *testing.T) {
	s := newRateServer(t).OpenShop()
	key := s.ShopToken()
	limitPath(s, "shop", "app/shop/*", 1, apitest.Obj{"group_by": "token_then_ip"})
	explain := func(id string) *apitest.Response {
		return s.Post(apitest.RootID, "sys/grove/explain", apitest.Obj{"token": id, "path": "app/shop/orders/7", "capability": "read"})
	}
	explain(key).Is("data.allowed", true)
	wantAdmitted(s, 1, key, apitest.ReadOrder)
	explain(key).Is("data.allowed", false).Is("data.reason", "rate_limit").Is("data.refused_by.name", "shop")
	explain(s.ShopToken()).Is("data.allowed", true)
}

func TestRateLimitHeaders(t *testing.T) {
	s := newRateServer(t)
	limitPath(s, "q", ownLookup, 1)
	s.Get(apitest.RootID, ownLookup).Want(200).HasHeader("X-Ratelimit-Limit")
	s.Clock = s.Clock.Add(1500 * time.Millisecond)
	s.Get(apitest.RootID, ownLookup).Want(429).HasHeader("Retry-After", "3599").HasHeader("X-Ratelimit-Limit")
	s.Call("GET", apitest.RootID, ownLookup, nil, "X-Vault-Request", "true").Want(429).HasHeader("Retry-After")

	s.Post(apitest.RootID, quotaConfig, apitest.Obj{"enable_rate_limit_response_headers": true}).Want(204)
	s.Get("", "sys/health").Want(200)
	s.Call("GET", apitest.RootID, ownLookup, nil, "X-Vault-Request", "true").Want(429).HasHeader("Retry-After", "3599").HasHeader("X-Ratelimit-Reset", "3599")
	limitPath(s, "q", ownLookup, 3)
	s.Get(apitest.RootID, ownLookup).Want(200).HasHeader("X-Ratelimit-Limit", "3").HasHeader("X-Ratelimit-Remaining", "2").HasHeader("Retry-After")

	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/sys/metrics?format=prometheus", nil)
	r.Header.Set("X-Vault-Token", apitest.RootID)
	if s.Handler.ServeHTTP(w, r); !strings.Contains(w.Body.String(), `grove_rate_quota_refusals_total{quota="q"} 3`) {
		t.Errorf("the metrics lack three refusals: %s", w.Body)
	}
}

func TestRateQuotaAtGateway(t *testing.T) {
	s := newRateServer(t).OpenShop(apitest.Obj{"client_address_header": "X-Real-IP", "trusted_addresses": "192.0.2.1/32", "charge": true})
	key, other := s.ShopToken(apitest.Obj{"num_uses": 9}), s.ShopToken()
	from := func(address, id, uri string) *apitest.Response {
		return s.ThroughGateway(id, "GET", uri, "X-Real-IP", address)
	}
	limitPath(s, "q", "app/shop/orders/*", 3, apitest.Obj{"group_by": "token_then_ip", "secondary_rate": 1})
	for _, uri := range []string{"/orders/1", "/ORDERS/2", "/orders./3"} {
		from("198.51.100.1", key, uri).Want(200)
	}
	from("198.51.100.2", key, "/orders/4").Refused(429, "app/shop/orders/4").HasHeader("Retry-After", "3600").HasHeader("X-Grove-Accessor")
	s.Get(key, apitest.ReadOrder).Refused(429, rateRefusal)
	s.WantUses(key, 6)
	from("198.51.100.1", key, "/prices").Want(200)

	from("198.51.100.1", "", "/orders/1").Want(401)
	from("198.51.100.1", "hvs.guess", "/orders/1").Want(429)
	from("198.51.100.2", "", "/orders/1").Want(401)
	from("198.51.100.1", other, "/orders/1").Want(200)

	limitPath(s, "all", "", 1)
	from("198.51.100.1", other, "/prices").Want(200)
	from("198.51.100.1", other, "/prices").Want(429)
	from("198.51.100.2", other, "/prices").Want(200)
}

func TestRateRefusalIsAuditedOnRequest(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	s.RaiseClusterVersion()
	s.Enable("f", s.File)
	limitPath(s.Server, "q", ownLookup, 1)
	s.Get(apitest.RootID, ownLookup).Want(200)
	records := len(s.Lines())
	s.Get(apitest.RootID, ownLookup).Want(429)
	if got := len(s.Lines()); got != records || records == 0 {
		t.Errorf("got %d records after %d, want no further ones", got, records)
	}
	s.Post(apitest.RootID, quotaConfig, apitest.Obj{"enable_rate_limit_audit_logging": true}).Want(204)
	s.Get(apitest.RootID, ownLookup).Want(429)
	if _, response := s.Last(); !strings.Contains(fmt.Sprint(response["error"]), rateRefusal) || !strings.Contains(fmt.Sprint(response), `quota "q"`) {
		t.Errorf("got the record %v, want the error and the name of the quota", response)
	}
}

func TestRateQuotaIgnoresTheCaseOfNames(t *testing.T) {
	s := newRateServer(t)
	s.CreateBob("up")
	for i, path := range []string{"auth/up/users/Bob", "sys/policies/acl/Default", "kv/A"} {
		limitPath(s, fmt.Sprint("q", i), path, 1)
		wantAdmitted(s, 1, apitest.RootID, path)
	}
	s.Get(apitest.RootID, "auth/up/users/BOB").Refused(429, rateRefusal)
	s.Get(apitest.RootID, "kv/a").Want(404)
}

func TestQuotaFoldersCanOnlyBeListed(t *testing.T) {
	s := newRateServer(t)
	s.Get(apitest.RootID, "sys/quotas/rate-limit").Want(405)
	s.Get(apitest.RootID, "sys/quotas/lease-count").Want(405)
}

func TestOAuthClientHasOneRateForAllItsRequests(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	s.Put(rootID, "sys/policies/acl/oauth", obj{"policy": stanzas("sys/grove/oauth2/* update")}).Want(204)
	s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/approle/role/a", obj{"role_id": "a", "token_policies": "oauth"})
	secret := s.Post(rootID, "auth/approle/role/a/secret-id", nil).Want(200).Text("data.secret_id")
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("a:"+secret))
	limitPath(s, "q", "", 2, obj{"group_by": "token_then_ip"})
	for _, status := range []int{200, 200, 429} {
		s.Call("POST", "", "sys/grove/oauth2/introspect", "token=unknown", "Authorization", basic, "Content-Type", "application/x-www-form-urlencoded").Want(status)
	}
}

func TestInheritableHasNoEffect(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/quotas/rate-limit/q", obj{"rate": 1000, "inheritable": false}).Want(204).Advises("other namespaces")
}
