package customerapi_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type obj = apitest.Obj

const (
	root      = apitest.RootID
	plans     = "sys/grove/plans/"
	customers = "sys/grove/customers"
	usage     = "sys/grove/customer-usage"
	keyRole   = "auth/token/roles/keys"
	issuePath = "auth/token/create/keys"
	ownBudget = "sys/grove/budgets/self"
)

// shop has the plans free and pro, and a role whose keys may do everything. Its clock shows 08:00 UTC on
// 15 January 2027.
type shop struct{ *apitest.Server }

func newShop(t *testing.T) shop { return openShop(apitest.NewLockServer(t)) }

func openShop(s *apitest.Server) shop {
	s.Put(root, "sys/policies/acl/all", obj{"policy": `path "*" { capabilities = ["create", "read", "update", "delete", "sudo"] }`}).Want(204)
	s.Post(root, plans+"free", obj{"requests": 10, "max_cost": 100}).Want(204)
	s.Post(root, plans+"pro", obj{"max_cost": 100}).Want(204)
	s.Post(root, keyRole, obj{"allowed_policies": "all", "orphan": true, "key_plan": "free", "key_ttl": "9000h", "key_max_ttl": "9000h"}).Want(204)
	return shop{s}
}

func customerPath(name string) string { return customers + "/" + url.PathEscape(name) }

func (s shop) issue(creator, customer string) *apitest.Response {
	s.Helper()
	return s.Post(creator, issuePath, obj{"meta": obj{"customer": customer}})
}

func (s shop) key(customer string) string {
	s.Helper()
	return s.issue(root, customer).Want(200).Text("auth.client_token")
}

func (s shop) check(key string, cost int) *apitest.Response {
	s.Helper()
	return s.Post(key, "sys/grove/authorize", obj{"path": "app/shop", "capability": "read", "cost": cost})
}

func (s shop) customer(name string) *apitest.Response {
	s.Helper()
	return s.Get(root, customerPath(name)).Want(200)
}

func (s shop) wantList(query string, want ...string) (next string) {
	s.Helper()
	page := s.Get(root, customers+"?"+query).Want(200)
	var got []string
	for _, c := range page.At("data.customers").([]any) {
		got = append(got, c.(obj)["name"].(string))
	}
	if strings.Join(got, ",") != strings.Join(want, ",") {
		s.Errorf("%s: got %q, want %q", query, got, want)
	}
	return page.Text("data.next")
}

func TestKeysShareABudgetThatOutlivesThem(t *testing.T) {
	s := newShop(t)
	first, second := s.key("Büro Köln"), s.key("Büro Köln")
	s.check(first, 6).Want(200)
	s.check(second, 4).Want(200)
	s.check(first, 1).Refused(429, "0 of 10 requests left")
	s.check(s.key("other"), 1).Want(200)
	s.Get(first, ownBudget).Is("data.customer", "Büro Köln").Is("data.plan", "free")
	s.customer("Büro Köln").Is("data.exhausted", true).Is("data.low", true).Is("data.keys", 2)

	for _, key := range []string{first, second} {
		s.Post(key, "auth/token/revoke-self", nil).Want(204)
	}
	third := s.key("Büro Köln")
	s.check(third, 1).Want(429)
	s.Post(root, plans+"free", obj{"requests": 11}).Want(204)
	s.check(third, 1).Want(200)
	s.Post(root, customerPath("Büro Köln"), obj{"plan": "pro"}).Want(204)
	s.check(third, 100).Want(200)
	s.Get(third, "auth/token/lookup-self").Want(200)
	s.customer("Büro Köln").Is("data.used", 112).Is("data.exhausted", false)
}

func TestHolderCannotLeaveItsCustomer(t *testing.T) {
	s := newShop(t)
	s.Post(root, "auth/token/roles/plain", obj{"orphan": true}).Want(204)
	key, claim := s.key("acme"), obj{"meta": obj{"customer": "other"}}
	s.key("other")
	s.Post(root, customerPath("acme"), obj{"plan": "pro"}).Want(204)
	for _, path := range []string{"create", "create-orphan", "create/plain"} {
		s.Post(key, "auth/token/"+path, claim).Refused(400, "belongs to the customer")
	}
	for name, made := range map[string]*apitest.Response{
		"child":      s.Post(key, "auth/token/create", nil),
		"orphan":     s.Post(key, "auth/token/create-orphan", obj{"meta": obj{"job": "x"}}),
		"batch":      s.Post(key, "auth/token/create", obj{"type": "batch"}),
		"other role": s.Post(key, "auth/token/create/plain", nil),
		"own role":   s.issue(key, "acme"),
	} {
		made.Is("auth.metadata.customer", "acme")
		if got := s.Get(made.Want(200).Text("auth.client_token"), ownBudget).Text("data.customer"); got != "acme" {
			t.Errorf("%s: the customer is %q, want acme", name, got)
		}
	}
	s.issue(key, "other").Refused(400, "would leave the budget")
	s.issue(key, "new").Refused(400, "would leave the budget")
	s.Post(key, plans+"pro", obj{"requests": 0}).Refused(400, "token of a customer")
	s.Post(key, customerPath("other"), obj{"plan": "pro"}).Refused(400, "token of a customer")

	limited := s.ChildOf(key, obj{"budget_requests": 2})
	s.Get(s.issue(limited, "acme").Want(200).Text("auth.client_token"), ownBudget).
		Is("data.requests_left", 1).Is("data.parent.customer", "acme")
	s.issue(s.Token(obj{"policies": "all", "budget_requests": 9}), "acme").Refused(400, "would leave the budget")
	s.Post(root, "sys/grove/budgets/"+s.customer("acme").Text("data.budget_id"), obj{"reset": true}).Refused(400, "change its plan")

	accessor := s.Get(key, "auth/token/lookup-self").Text("data.accessor")
	rotated := s.Post(root, "sys/grove/keys/rotate", obj{"accessor": accessor}).Want(200).Text("auth.client_token")
	s.Get(rotated, ownBudget).Is("data.customer", "acme")
}

func TestLockOfACustomerCoversItsOrphans(t *testing.T) {
	s := newShop(t)
	key := s.key("acme")
	s.Post(key, "auth/token/create-orphan", obj{"type": "batch"}).Refused(400, "no orphan batch tokens")
	orphan := s.Post(key, "auth/token/create-orphan", nil).Want(200).Text("auth.client_token")
	s.Post(root, "sys/grove/locks/acme", obj{"filter": `meta.customer == "acme"`})
	s.Get(orphan, "auth/token/lookup-self").Refused(403, "lock")
}

func TestNameOfATokenKeepsNoLiveKey(t *testing.T) {
	s := newShop(t)
	key := s.key("acme")
	for _, name := range []string{
		"Schlüsselverwaltung Geschäftsführung Überwachungsdienst Zahlungsverkehr KEY", "Köln (KEY)", "Köln Key=KEY", "Köln KEY.",
	} {
		named := s.Token(obj{"display_name": strings.Replace(name, "KEY", key, 1)})
		s.Get(named, "auth/token/lookup-self").Is("data.display_name", "token")
	}
}

func TestOneCheckCannotInflateTheBill(t *testing.T) {
	s := newShop(t)
	key := s.key("acme")
	s.Post(root, plans+"plain", nil).Want(204)
	s.Post(root, customerPath("acme"), obj{"plan": "plain"}).Want(204)
	s.check(key, 2).Refused(400, "at most 1 for one check")
	s.Post(root, plans+"plain", obj{"max_cost": 5}).Want(204)
	s.check(key, 5).Want(200)
	s.check(key, 6).Refused(400, "at most 5")
	s.customer("acme").Is("data.used", 5)
}

func TestPlanCanBeWrittenBack(t *testing.T) {
	s := newShop(t)
	read := s.Get(root, plans+"free").At("data").(obj)
	s.Post(root, plans+"free", read).Want(204)
	s.Get(root, plans+"free").Is("data", read)
	s.Post(root, plans+"copy", read).Want(204)
	s.Get(root, plans+"copy").Is("data.requests", 10)
}

func TestExistingKeysJoinCustomers(t *testing.T) {
	s := newShop(t)
	const join = "sys/grove/customer-keys"
	s.Put(root, "sys/policies/acl/app", obj{"policy": `path "app/*" { capabilities = ["read"] }`}).Want(204)
	s.Post(root, "auth/token/roles/old", obj{"allowed_policies": "app", "token_budget_requests": 50}).Want(204)
	old := s.Post(root, "auth/token/create/old", obj{"meta": obj{"customer": "acme"}}).Want(200)
	key, accessor := old.Text("auth.client_token"), old.Text("auth.accessor")
	s.Post(root, join, obj{"accessor": accessor, "plan": "free"}).Refused(400, "trust_metadata")
	s.Post(root, join, obj{"accessor": accessor, "trust_metadata": true}).Refused(400, "name the plan")
	s.Post(root, join, obj{"accessor": accessor, "customer": ""}).Refused(400, "is empty")
	s.Post(root, join, obj{"accessor": "unknown"}).Want(404)
	s.Post(root, join, obj{"accessor": accessor, "plan": "free", "trust_metadata": true}).Want(200).
		Is("data.customer", "acme").Is("data.tokens", 1)
	s.Post(root, join, obj{"accessor": accessor}).Want(200).Is("data.tokens", 0)
	s.check(s.key("acme"), 9).Want(200)
	s.check(key, 2).Refused(429, "1 of 10")

	// The holder of a parent chooses the metadata of such a token.
	claimed := s.Post(root, "auth/token/create", obj{"policies": "all", "meta": obj{"customer": "acme"}}).Text("auth.accessor")
	s.Post(root, join, obj{"accessor": claimed}).Refused(400, "want a name")
	s.Post(s.key("other"), join, obj{"accessor": claimed, "customer": "acme"}).Refused(400, "token of a customer")
	s.Post(root, join, obj{"accessor": claimed, "customer": "acme"}).Want(200)
	s.customer("acme").Is("data.keys", 3)

	s.CreateBob("staff")
	login := s.Login("staff", "pw").Want(200).Text("auth.accessor")
	s.Post(root, join, obj{"accessor": login, "customer": "acme"}).Refused(400, "could log in again")
}

func TestHolderCannotChooseTheCustomerThatAKeyJoins(t *testing.T) {
	s := newShop(t)
	const join, create = "sys/grove/customer-keys", "auth/token/create/old"
	s.Put(root, "sys/policies/acl/mint", obj{"policy": `path "auth/token/create/*" { capabilities = ["update"] }`}).Want(204)
	s.Post(root, "auth/token/roles/old", obj{"allowed_policies": "default,mint", "orphan": true}).Want(204)
	forge := func(holderMeta obj) string {
		holder := s.Post(root, create, obj{"meta": holderMeta}).Want(200).Text("auth.client_token")
		return s.Post(holder, create, obj{"policies": "default", "meta": obj{"customer": "globex"}}).Want(200).Text("auth.accessor")
	}
	s.Post(root, join, obj{"accessor": forge(obj{}), "plan": "free"}).Refused(400, "able to create keys of that role")
	s.Post(root, join, obj{"accessor": forge(obj{"customer": "evil"}), "customer": "globex", "plan": "free"}).
		Refused(400, "that of its creator")
}

func TestIssuerCanRequireACustomer(t *testing.T) {
	s := newShop(t)
	s.Post(root, "auth/token/roles/old", obj{"allowed_policies": "all"}).Want(204)
	body := obj{"meta": obj{"customer": "acme"}, "require_customer_budget": true}
	s.Post(root, "auth/token/create/old", body).Refused(400, "role with key_plan")
	s.Post(root, issuePath, body).Want(200)
}

func TestLimitedHolderCanAskWhy(t *testing.T) {
	s := newShop(t)
	s.Post(root, plans+"free", obj{"rate": 1, "rate_interval": "1h"}).Want(204)
	key, question := s.key("acme"), obj{"path": "app/shop", "capability": "read"}
	s.Post(key, "sys/grove/why", question).Want(200).Is("data.allowed", true)
	s.check(key, 1).Want(200)
	s.check(key, 1).Want(429)
	s.Post(key, "sys/grove/why", question).Want(200).Is("data.allowed", false).Is("data.reason", "rate_limit")
	for range 8 {
		s.Get(key, ownBudget).Want(200)
	}
	s.Get(key, ownBudget).Refused(429, "10 free questions")
}

func TestRoleWithAPlan(t *testing.T) {
	s := newShop(t)
	s.Post(root, issuePath, nil).Refused(400, "add customer=NAME")
	s.Post(root, issuePath, obj{"type": "batch", "meta": obj{"customer": "acme"}}).Refused(400, "cannot be batch")
	s.Post(root, keyRole, obj{"key_plan": "missing"}).Refused(400, "no plan is named")
	s.Delete(root, plans+"free").Refused(400, "token role")

	s.Post(root, keyRole, obj{"key_known_customers_only": true}).Want(204)
	s.Get(root, keyRole).Is("data.key_plan", "free").Is("data.key_known_customers_only", true)
	s.issue(root, "acme").Refused(400, "only to existing customers")
	s.Post(root, customerPath("acme"), obj{"plan": "pro"}).Want(204)
	s.Get(s.key("acme"), ownBudget).Is("data.plan", "pro")
	s.Delete(root, plans+"pro").Refused(400, "still has customers")

	s.Post(root, keyRole, obj{"key_plan": ""}).Want(200)
	s.Put(root, "sys/policies/acl/all", obj{"policy": `path "auth/token/create/keys" { capabilities = ["update"] }`}).Want(204)
	earlier := s.key("acme")
	if got := s.Post(root, keyRole, obj{"key_plan": "free"}).Want(200).Raw; !strings.Contains(string(got), "existing keys") {
		t.Errorf("no warning of the existing keys: %s", got)
	}
	s.issue(earlier, "other").Refused(400, "another customer in its metadata")
}

func TestImportedKeysJoinTheirCustomers(t *testing.T) {
	s := newShop(t)
	s.key("acme")
	var keys []obj
	for i, customer := range []string{"acme", "", "ACME", "new", "New"} {
		keys = append(keys, obj{"key": strings.Repeat("abcdefgh", 4+i), "meta": obj{"customer": customer}})
	}
	results := s.Post(root, "sys/grove/key-import/keys", obj{"keys": keys}).Want(200).At("data.results").([]any)
	for i, invalid := range []bool{false, true, true, false, true} {
		if got := results[i].(obj); (got["status"] == "invalid") != invalid {
			t.Errorf("key %d: got %v, want invalid: %v", i, got, invalid)
		}
	}
	s.customer("acme").Is("data.keys", 2)
	s.Get(keys[3]["key"].(string), ownBudget).Is("data.customer", "new")
}

func TestLimitOfKeys(t *testing.T) {
	s := newShop(t)
	s.Post(root, plans+"free", obj{"max_keys": 1}).Want(204)
	key := s.key("acme")
	s.issue(root, "acme").Refused(429, "limit of 1 keys")
	s.Post(key, "auth/token/create", nil).Refused(429, "limit of 1 keys")
	s.Post(key, "auth/token/revoke-self", nil).Want(204)
	s.key("acme")
}

func TestNames(t *testing.T) {
	s := newShop(t)
	for _, name := range []string{"Büro Köln", "Mærsk A/S", "50% off? #1", "株式会社"} {
		s.key(name)
		s.customer(name).Is("data.name", name)
	}
	for name, want := range map[string]string{
		"BÜRO KÖLN": "too similar", "Ｂüro Köln": "too similar", "Bu\u0308ro Köln": "NFC", " ": "space", "acme ": "space",
		"a  b": "space", "a\u00a0b": "printable", "a\u200bb": "printable", "a\nb": "printable", "..": "URL", "a/": "URL",
		"a\u034f": "printable", "a\ufe0f": "printable", "\u3164": "printable",
		"/": "URL", strings.Repeat("a", 129): "128 bytes",
	} {
		s.issue(root, name).Refused(400, want)
	}
	s.Get(root, customerPath("büro köln")).Refused(404, "Büro Köln")
	s.Delete(root, customerPath("büro köln")).Refused(400, "too similar")
}

func TestInvalidPlans(t *testing.T) {
	s := newShop(t)
	for _, body := range []obj{
		{"requests": ""}, {"requests": nil}, {"requests": -1}, {"request": 5}, {"warn_percent": 101}, {"rate_interval": "25h"}, {"rate_interval": 0},
		{"max_cost": 0},
	} {
		s.Post(root, plans+"free", body).Want(400)
	}
	s.Post(root, plans+"Free", nil).Want(400)
	s.Get(root, plans+"free").Is("data.requests", 10).Is("data.warn_percent", 80)
}

func TestKeysShareARate(t *testing.T) {
	s := newShop(t)
	s.Post(root, plans+"free", obj{"rate": 2, "rate_interval": "1m"}).Want(204)
	first, second, other := s.key("acme"), s.key("acme"), s.key("other")
	s.check(first, 1).Want(200)
	s.Get(second, "auth/token/lookup-self").Want(200)
	s.check(second, 1).Refused(429, `the plan "free" allows 2 requests`).HasHeader("Retry-After", "60")
	s.customer("acme").Is("data.used", 2)
	s.Post(root, "sys/grove/explain", obj{"token": first, "path": "app/shop", "capability": "read"}).Want(200).
		Is("data.refused_by.kind", "rate_limit").Is("data.refused_by.name", "free")
	s.OpenShop().ThroughGateway(first, "GET", "/orders").Want(429)

	s.Post(root, "sys/quotas/rate-limit/shop", obj{"path": "app/*", "rate": 1, "interval": "1h", "group_by": "none"}).Want(204)
	s.check(first, 1).Refused(429, "the plan") // and leaves the quota's request to others
	s.check(other, 1).Want(200)
	s.check(other, 1).Refused(429, "quota") // and leaves the plan's request
	s.Get(other, "auth/token/lookup-self").Want(200)

	s.Post(second, "auth/token/revoke-self", nil).Want(204)
	s.Clock = s.Clock.Add(time.Minute)
	s.Get(first, "auth/token/lookup-self").Want(200)
}

func TestList(t *testing.T) {
	s := newShop(t)
	s.Post(root, customerPath("d"), obj{"plan": "pro"}).Want(204)
	for name, cost := range map[string]int{"a": 1, "B": 10, "c": 8, "d": 50} {
		s.check(s.key(name), cost).Want(200)
	}
	s.wantList("", "a", "B", "c", "d")
	s.wantList("exhausted=true", "B")
	s.wantList("exhausted=false&plan=free", "a", "c")
	s.wantList("min_used_percent=80&sort=-used_percent", "B", "c")
	s.wantList("search=b", "B")
	s.Get(root, customers+"?search=b").Is("data.totals", obj{"all": 4, "near_limit": 2, "exhausted": 1})
	s.wantList("sort=-used&after="+s.wantList("sort=-used&limit=2", "d", "B"), "c", "a")
	for _, query := range []string{"plan=", "plan=missing", "exhausted=", "sort=used", "after=x", "plans=free"} {
		s.Get(root, customers+"?"+query).Want(400)
	}
}

func TestUsageOfAMonth(t *testing.T) {
	s := newShop(t)
	key := s.key("=1+1")
	s.check(key, 3).Want(200)
	s.key("Idle, Inc.")
	s.Get(root, usage).Is("data.month", "2027-01").Is("data.closed", false).Is("data.requests", 3)

	s.Clock = time.Date(2027, 2, 1, 0, 0, 0, 0, time.UTC)
	s.Get(root, usage+"?month=previous").Is("data.closed", false) // the leader's clock may be behind
	s.Post(root, customerPath("=1+1"), obj{"plan": "pro"}).Want(204)
	s.check(key, 20).Want(200)
	s.key("later")
	want := "\ufeffcustomer,plan,month,requests,closed\r\n'=1+1,free,2027-01,3,true\r\n\"Idle, Inc.\",free,2027-01,0,true\r\n"
	if got := s.Get(root, usage+"?month=2027-01&format=csv").Want(200).Raw; string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.customer("=1+1").Is("data.months", []obj{
		{"month": "2027-01", "plan": "free", "requests": 3}, {"month": "2027-02", "plan": "pro", "requests": 20},
	})
	for _, query := range []string{"month=2027-03", "month=2025-01", "month=2027-1", "month=", "format=xml"} {
		s.Get(root, usage+"?"+query).Want(400)
	}
}

func TestDeletionLosesNoUsageSilently(t *testing.T) {
	s := newShop(t)
	key := s.key("acme")
	s.Delete(root, customerPath("acme")).Refused(400, "still has keys")
	s.check(key, 1).Want(200)
	s.Post(key, "auth/token/revoke-self", nil).Want(204)
	s.Delete(root, customerPath("acme")).Refused(400, "recorded usage")
	s.Delete(root, customerPath("acme")+"?erase_usage=true").Want(204)
	s.Clock = s.Clock.Add(time.Second)
	s.key("acme")
	s.customer("acme").Is("data.used", 0)
}

func TestNoticeOfLowBudgets(t *testing.T) {
	audited := apitest.NewAuditedServer(t)
	audited.RaiseClusterVersion()
	s, bodies := openShop(audited.Server), make(chan obj, 8)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body obj
		json.NewDecoder(r.Body).Decode(&body)
		bodies <- body
	}))
	defer receiver.Close()
	s.Post(root, "sys/grove/notices/n", obj{"subject": "customers", "filter": `role == "keys"`}).Want(400)
	s.Post(root, "sys/grove/notices/n", obj{"subject": "customers", "url": receiver.URL, "allowed_urls": receiver.URL}).Want(200)
	s.check(s.key("calm"), 7).Want(200)
	for i, name := range []string{"acme", "initech"} {
		s.check(s.key(name), 8).Want(200)
		audited.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent > uint64(i) })
		body := <-bodies
		if c := body["customer"].(obj); body["event"] != "budget.low" || c["name"] != name || c["used"] != 8.0 || len(bodies) > 0 {
			t.Errorf("got %v and %d more, want only budget.low of %s", body, len(bodies), name)
		}
	}

	s.Post(root, "sys/grove/notices/n", obj{"subject": "budgets"}).Want(204)
	key := s.Token(obj{"policies": "all", "display_name": "job", "budget_requests": 4, "budget_refill": "month", "budget_warn_percent": 50})
	s.check(key, 3).Want(200)
	audited.RunNotifierUntil(func(n *fsm.NoticeState) bool { return n.Sent > 2 })
	if body := <-bodies; body["budget"].(obj)["used"] != 3.0 || body["token"].(obj)["display_name"] != "token-job" {
		t.Errorf("got %v, want the budget with 3 requests and its token", body)
	}
}

func TestClosedPeriodsOfAKeyWithoutCustomer(t *testing.T) {
	s := newShop(t)
	s.Post(root, "auth/token/roles/daily", obj{"token_budget_requests": 5, "token_budget_kept_periods": 7}).Refused(400, "need token_budget_refill")
	s.Post(root, "auth/token/roles/daily", obj{"token_budget_requests": 5, "token_budget_refill": "day", "token_budget_kept_periods": 7}).Want(204)
	key := s.Post(root, "auth/token/create/daily", obj{"policies": "all", "ttl": "100h"}).Want(200).Text("auth.client_token")
	s.check(key, 4).Want(200)
	s.Clock = s.Clock.Add(24 * time.Hour)
	own := s.Get(key, ownBudget).Is("data.periods", []obj{{"end": "2027-01-16T00:00:00Z", "requests": 4}})
	path := "sys/grove/budgets/" + own.Text("data.id")
	s.Post(root, path, obj{"warn_percent": 101}).Refused(400, "from 0 to 100")
	s.Post(root, path, obj{"warn_percent": 90}).Want(204)
	s.Get(root, path).Is("data.warn_percent", 90).Is("data.kept_periods", 7).Is("data.requests_left", 5)
	s.Post(root, path, obj{"kept_periods": 1}).Want(204)
	s.Post(root, path, obj{"kept_periods": 0}).Refused(400, "would erase 1 of the closed periods")
	s.Post(root, path, obj{"kept_periods": 0, "erase_periods": true}).Want(204)
}
