package ui

import (
	"encoding/csv"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/test/grovetest"
	"github.com/tokengrove/grove/test/poll"
)

// skipNearNewMonth skips a test whose budgets could refill while it runs.
func skipNearNewMonth(t *testing.T) {
	if now := time.Now().UTC(); now.Add(15*time.Minute).Month() != now.Month() {
		t.Skip("the month is about to end")
	}
}

// TestCustomersFromAnEmptyCluster does everything in the browser, except for the customers' requests.
func TestCustomersFromAnEmptyCluster(t *testing.T) {
	t.Parallel()
	skipNearNewMonth(t)
	s := startServer(t)
	shop, b := startNginx(t, s), s.browse(s.Root)
	b.open("/ui/api-keys")
	b.audit("api-keys-empty")
	b.submit("/ui/policies/new", entries{"name": "shop", "policy": `path "app/shop/*" { capabilities = ["read"] }`}, "#save")
	b.submit("/ui/gateways/new", entries{"name": "shop", "preset": "nginx"}, "#save")
	b.submit("/ui/api-keys/plans/edit", entries{"name": "free", "requests": "3"}, "#save")
	b.submit("/ui/api-keys/plans/edit", entries{"name": "pro", "requests": "10000", "max_keys": "5"}, "#save")
	b.follow("#new-role")
	b.audit("api-keys-role")
	b.submit("", entries{"name": "keys", "key_prefix": "shop_live_", "policy": "shop", "key_plan": "free"}, "#save")
	b.audit("api-keys-plans")

	issue := func(customer, name string) string {
		b.submit("/ui/api-keys/issue", entries{"customer": customer, "display_name": name}, "#save")
		return b.copySecret()
	}
	first, second := issue("Büro Köln", "Außendienst"), issue("Büro Köln", "")
	acme, initech := issue("acme", "production"), issue("=Initech", "production")
	b.follow("#continue")
	b.submit("", entries{"plan": "pro"}, "#change-plan")

	// The paths name the customers for the log of nginx.
	paths := map[string]string{"Büro Köln": "/koeln", "acme": "/acme", "'=Initech": "/initech"}
	for _, key := range []string{first, second, first} {
		shop.want("GET /koeln", key, http.StatusOK)
	}
	shop.want("GET /koeln", second, http.StatusTooManyRequests)
	shop.want("GET /acme", acme, http.StatusOK)
	shop.want("DELETE /acme", acme, http.StatusForbidden)
	for range 4 {
		shop.want("GET /initech", initech, http.StatusOK)
	}

	b.open("/ui/tokens?filter=budget_left+%3D%3D+0")
	b.waitText("2 tokens match")
	b.waitText("token-Außendienst")
	b.audit("tokens-by-budget")
	b.open("/ui/api-keys")
	b.audit("api-keys")
	b.follow("#state-exhausted")
	b.waitText("1 customer")
	b.follow("#customers tbody a")
	b.waitText("The keys of this customer do not work")
	b.audit("api-keys-customer")
	b.submit("", entries{"plan": "pro"}, "#change-plan")
	shop.want("GET /koeln", second, http.StatusOK)

	// nginx writes a line after its response, and handles one event at a time.
	shop.want("GET /end", acme+"x", http.StatusUnauthorized)
	poll.Until(t, "nginx has logged the last request", func() bool { return strings.Contains(shop.log(), `"GET /end `) })
	file := s.signIn(s.Root).get("/ui/api-keys/usage").want(200).Body
	rows, err := csv.NewReader(strings.NewReader(file)).ReadAll()
	if err != nil || len(rows) != 1+len(paths) {
		t.Fatalf("got the export %q and the error %v, want three customers", file, err)
	}
	for _, row := range rows[1:] {
		if want := strings.Count(shop.log(), `"GET `+paths[row[0]]+` HTTP/1.1" 200 `); want == 0 || row[3] != strconv.Itoa(want) {
			t.Errorf("got the row %q, want the %d requests that nginx has admitted", row, want)
		}
	}
}

// startWithCustomer returns a server with the plan free, the role keys and one key of a customer.
func startWithCustomer(t *testing.T, customer string) (s *server, key, accessor string) {
	s = startServer(t)
	s.api("PUT", "sys/policies/acl/shop", obj{"policy": `path "auth/token/*" { capabilities = ["read", "update"] }`})
	s.api("POST", "sys/grove/plans/free", obj{"requests": 1000})
	s.api("POST", "auth/token/roles/keys", obj{"allowed_policies": "shop", "orphan": true, "key_prefix": "shop_", "key_plan": "free"})
	r := s.api("POST", "auth/token/create/keys", obj{"display_name": "Süd", "meta": obj{"customer": customer}})
	return s, r.Text("auth", "client_token"), r.Text("auth", "accessor")
}

func (s *server) wantWorking(key string, want bool) {
	s.t.Helper()
	r, err := (&grovetest.Node{URL: s.URL}).Call(s.t.Context(), "GET", "auth/token/lookup-self", key, nil)
	if got := r.Status == http.StatusOK; err != nil || got != want {
		s.t.Errorf("the key works: got %t and the error %v, want %t", got, err, want)
	}
}

func TestKeysOfACustomer(t *testing.T) {
	t.Parallel()
	const name = `<b>A/S "Nord" & Co?`
	s, key, accessor := startWithCustomer(t, name)
	s.api("POST", "auth/token/create", obj{"display_name": "impostor", "meta": obj{"customer": name}})
	u, customer := s.signIn(s.Root), "/ui/api-keys/customer?name="+url.QueryEscape(name)
	if page := u.get(customer).want(200, name, ">Süd<", "Rotate…").wantNo("impostor", "End previous"); strings.Contains(page.Body, "<b>") {
		t.Error("the name of the customer is not escaped")
	}
	u.find("nord").want(200, "Customer")
	u.post("/ui/api-keys", url.Values{"search": {"süden"}}).want(200, "No customer matches")
	u.post("/ui/api-keys/customer?name=gone", url.Values{"plan": {"free"}}).want(404)
	u.get("/ui/api-keys/usage?month=previous").want(200, "customer,plan")

	target := "?accessor=" + accessor + "&back=" + url.QueryEscape(customer)
	rotated := regexp.MustCompile(`shop_\w{38}`).FindString(u.post("/ui/keys/rotate"+target, url.Values{"overlap": {"1h"}}).want(200, "/ui/api-keys/customer").Body)
	u.get(customer).want(200, "End previous…")
	u.get("/ui/api-keys/previous"+target).want(200, "Works until")
	s.wantWorking(key, true)
	u.post("/ui/api-keys/previous"+target, nil).want(200, "The previous key has ended", ">Süd<").wantNo("End previous")
	u.post("/ui/api-keys/previous"+target, nil).want(400, "no previous key")
	s.wantWorking(key, false)

	u.post("/ui/api-keys/leak", url.Values{"key": {rotated[:20]}}).want(400, "want an API key").wantNo(rotated[:20])
	s.api("POST", "auth/token/roles/keys", obj{"key_disable_leak_reports": true})
	u.post("/ui/api-keys/leak", url.Values{"key": {rotated}}).want(200, "The key still works").wantNo(rotated)
	s.wantWorking(rotated, true)
	s.api("POST", "auth/token/roles/keys", obj{"key_disable_leak_reports": false})
	u.post("/ui/api-keys/leak", url.Values{"key": {rotated}}).want(200, "is reported, and does not work")
	u.get(customer).want(200, "This customer has no key")
}

func TestAddingAKeyAndDeletingACustomer(t *testing.T) {
	t.Parallel()
	s, key, first := startWithCustomer(t, "acme")
	const join, deletion = "/ui/api-keys/customer/join?name=acme", "/ui/api-keys/customer/delete?name=acme"
	u, earlier := s.signIn(s.Root), s.createChild(s.Root, obj{"policies": []string{"shop"}, "display_name": "earlier"})
	u.post(join, url.Values{"accessor": {earlier.id}}).want(404).wantNo(earlier.id)
	u.post(join, url.Values{"accessor": {earlier.accessor}}).want(200, "belongs to this customer now", ">earlier<")
	u.get("/ui/budgets/"+s.api("GET", "sys/grove/customers/acme", nil).Text("data", "budget_id")).want(200, "Change the plan")
	u.get("/ui/api-keys?plan=gone").want(400, "want the name of a plan").wantNo("No customers yet")

	s.wantWorking(key, true)
	u.get(deletion).want(200, "still has 2 keys").wantNo(`id="confirm"`)
	for _, accessor := range []string{first, earlier.accessor} {
		s.api("POST", "auth/token/revoke-accessor", obj{"accessor": accessor})
	}
	u.post(deletion, nil).want(400, "has made 1 request")
	u.post(deletion, url.Values{"erase_usage": {"on"}}).want(200, "The customer is deleted", "No customers yet")
}

func TestFormsOfPlansAndKeyRoles(t *testing.T) {
	t.Parallel()
	s, _, _ := startWithCustomer(t, "acme")
	u := s.signIn(s.Root)
	u.post("/ui/api-keys/plans/edit", url.Values{"name": {"free"}}).want(409, "This name is taken")
	u.post("/ui/api-keys/plans/edit", url.Values{"name": {"trial"}, "requests": {"many"}}).want(400, "trial")
	u.post("/ui/api-keys/plans/edit", url.Values{"name": {"trial"}, "rate": {"5"}}).want(200, "5 a second")
	u.get("/ui/api-keys/plans/role").want(200, "Choose a plan")
	u.get("/ui/api-keys/customer?name=acme").want(200, "trial (5 a second)", "free (1,000 a month)")
	u.submit(u.get("/ui/api-keys/plans/edit?name=trial").want(200, "Delete this"), entries{"requests": "7000"}).want(200, "7,000", "5 a second")
	u.post("/ui/api-keys/plans/delete?name=trial", nil).want(200, "Deleted the plan trial")
	u.get("/ui/api-keys/plans/edit?name=free").want(200).wantNo("Delete this")

	role := url.Values{"name": {"keys"}, "key_prefix": {"live_"}, "policy": {"shop"}, "key_plan": {"free"}}
	u.post("/ui/api-keys/plans/role", role).want(409, "This name is taken")
	role.Set("name", "live")
	for _, policy := range []string{"", "ROOT", "default", "shop,root"} {
		role.Set("policy", policy)
		u.post("/ui/api-keys/plans/role", role).want(400, "Name one policy")
	}
	role.Set("policy", "shop")
	u.post("/ui/api-keys/plans/role", role).want(200, "Created the role live")
	u.get("/ui/token-roles/edit?name=live").want(200, "live_")
	r := s.api("POST", "auth/token/create/live", obj{"meta": obj{"customer": "acme"}})
	for _, want := range []string{`"policies":["shop"]`, `"orphan":true`, fmt.Sprintf(`"lease_duration":%d`, 365*24*3600)} {
		if !strings.Contains(string(r.Raw), want) {
			t.Errorf("got the key %s, want %s", r.Raw, want)
		}
	}

	s.api("POST", "auth/token/roles/plain", obj{"allowed_policies": "shop"})
	u.post("/ui/api-keys/issue", url.Values{"role": {"plain"}, "customer": {"acme"}}).want(400, "has no plan")
	u.post("/ui/api-keys/issue", url.Values{"role": {"live"}, "customer": {" "}}).want(400, "customer")
}

func TestCustomersWithFewRights(t *testing.T) {
	t.Parallel()
	s, _, _ := startWithCustomer(t, "acme")
	issuer := s.signIn(s.tokenWithPolicy(`path "auth/token/create/keys" { capabilities = ["update"] }
path "sys/grove/customers*" { capabilities = ["read"] }`))
	issuer.get("/ui/api-keys").want(403, "read and sudo on sys/grove/customers").wantNo("acme", `href="/ui/api-keys"`)
	issuer.get("/ui/api-keys/issue").want(200, "The name of a token role")
	issuer.post("/ui/api-keys/issue", url.Values{"role": {"keys"}, "customer": {"acme"}}).want(200, "shop_")

	support := s.signIn(s.tokenWithPolicy(`path "sys/grove/customers*" { capabilities = ["read", "sudo"] }`))
	support.get("/ui/api-keys").want(200, "acme").wantNo("This month", "All plans", "Issue a key")
	support.get("/ui/api-keys/customer?name=acme").want(200, "sudo on sys/grove/tokens").wantNo("Change the plan", "Süd", "Issue a key", "Delete…", "Add an existing")
	support.post("/ui/api-keys/customer?name=acme", url.Values{"plan": {"free"}}).want(403)
}
