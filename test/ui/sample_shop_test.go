package ui

import (
	"fmt"
	"net/url"
	"testing"
)

// createSampleShop makes customers in every state, and returns the accessor of an exhausted key.
func (s *server) createSampleShop() (accessor string) {
	s.api("PUT", "sys/policies/acl/shop", obj{"policy": `path "app/shop/*" { capabilities = ["read"] }`})
	for name, limits := range map[string]obj{
		"free": {"requests": 1000, "max_keys": 3}, "pro": {"requests": 250_000, "max_keys": 10, "rate": 20},
		"enterprise": {"rate": 6000, "rate_interval": "1m"},
	} {
		limits["max_cost"] = 10_000_000
		s.api("POST", "sys/grove/plans/"+name, limits)
	}
	s.api("POST", "auth/token/roles/shop", obj{
		"allowed_policies": "shop", "orphan": true, "token_no_default_policy": true, "key_prefix": "shop_live_",
		"key_ttl": "365d", "key_max_ttl": "365d", "key_plan": "free",
	})
	for _, c := range []struct {
		name, plan     string
		keys, requests int
	}{
		{"Acme Logistics", "pro", 3, 214_870}, {"Globex", "enterprise", 2, 4_812_306}, {"Hooli", "free", 1, 0},
		{"Initech", "pro", 2, 61_442}, {"Nordwind Versicherungsgesellschaft mbH & Co. KG", "free", 1, 312},
		{"Büro Köln", "free", 3, 1000},
	} {
		s.api("POST", "sys/grove/customers/"+url.PathEscape(c.name), obj{"plan": c.plan})
		var key string
		for _, name := range []string{"Production", "Staging", "Außendienst"}[:c.keys] {
			made := s.api("POST", "auth/token/create/shop", obj{"display_name": name, "meta": obj{"customer": c.name}})
			key, accessor = made.Text("auth", "client_token"), made.Text("auth", "accessor")
		}
		s.withToken(key).api("GET", fmt.Sprint("sys/grove/authorize?capability=read&path=app/shop/1&cost=", c.requests), nil)
	}
	s.api("POST", "sys/grove/keys/rotate", obj{"accessor": accessor, "overlap": "24h"})
	return accessor
}

// TestPagesOfASampleShop audits the pages of customers and people with realistic data.
func TestPagesOfASampleShop(t *testing.T) {
	t.Parallel()
	skipNearNewMonth(t)
	s := startServer(t)
	key := s.createSampleShop()
	s.api("POST", "sys/auth/userpass", obj{"type": "userpass"})
	s.api("POST", "identity/mfa/method/totp", obj{"method_name": "app", "issuer": "Example"})
	for _, group := range []string{"billing", "support"} {
		s.api("POST", "identity/group", obj{"name": group})
	}
	agent := s.createChild(s.Root, obj{
		"display_name": "report agent", "allow": "read:secret/data/reports/*", "ttl": "8h",
		"budget_requests": 500, "budget_refill": "day", "budget_warn_percent": 80, "budget_kept_periods": 31,
	})
	budget := s.api("POST", "auth/token/lookup", obj{"token": agent.id}).Text("data", "budget", "id")
	b, customer := s.browse(s.Root), "?name="+url.QueryEscape("Büro Köln")
	for name, address := range map[string]string{
		"customers": "/ui/api-keys", "customer": "/ui/api-keys/customer" + customer,
		"add-key": "/ui/api-keys/customer/join" + customer, "deletion": "/ui/api-keys/customer/delete" + customer,
		"plans": "/ui/api-keys/plans", "plan": "/ui/api-keys/plans/edit?name=pro", "issue": "/ui/api-keys/issue",
		"key": "/ui/tokens/" + key, "agent": "/ui/tokens/" + agent.accessor, "budget": "/ui/budgets/" + budget,
		"add-person": "/ui/entities/add-person",
	} {
		b.open(address)
		b.audit("shop-" + name)
	}
}
