package ui

import (
	"net/url"
	"testing"
)

func TestRateLimitPages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	u.get("/ui/quotas").want(200, "There is no rate limit")
	u.get("/ui/quotas/rate-limit/new").want(200, "Each tree, others by address")
	form := url.Values{"name": {"shop"}, "path": {"app/<shop>/*"}, "rate": {"600"}, "interval": {"1m"}, "group_by": {"meta_then_ip"}}
	u.post("/ui/quotas/rate-limit/new", form).want(400, "meta_key", "app/<shop>/*")
	form.Set("meta_key", "customer")
	u.post("/ui/quotas/rate-limit/new", form).want(200, "Created the rate limit shop", "app/<shop>/*", "600 in 1", "(customer)")
	u.post("/ui/quotas/rate-limit/new", form).want(400, "exists already")

	u.get("/ui/quotas/rate-limit/edit?name=shop").want(200, "customer")
	form.Set("rate", "2.5")
	u.post("/ui/quotas/rate-limit/edit?name=shop", form).want(200, "Saved the rate limit shop", "2.5 in 1")
	u.post("/ui/quotas/config", url.Values{"rate_limit_exempt_paths": {"sys/health\r\nsys/leader"}, "enable_rate_limit_audit_logging": {"true"}}).want(200, "Saved")
	u.get("/ui/quotas/config").want(200, "sys/leader", "checked").wantNo("sys/unseal")

	lister := s.signIn(s.tokenWithPolicy(`path "sys/quotas/rate-limit/*" { capabilities = ["list"] }`))
	lister.get("/ui/quotas").want(200, "may not read this quota").wantNo("customer", "Create rate limit")
	u.get("/ui/quotas/rate-limit/delete?name=shop").want(200, "next most specific")
	u.post("/ui/quotas/rate-limit/delete?name=shop", url.Values{}).want(200, "Deleted the rate limit shop", "There is no rate limit")
}

func TestPageNamesTheRateLimitOfItsAddress(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	s.api("POST", "sys/quotas/rate-limit/all", obj{"rate": 1, "interval": "1h"})
	u.get("/ui/policies")
	u.get("/ui/policies").want(429, "rate limit")
}

func TestPagesSpendNoRateOfStrangers(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	s.api("POST", "sys/quotas/rate-limit/all", obj{"rate": 1000, "secondary_rate": 1, "group_by": "token_then_none", "interval": "1h"})
	for range 3 {
		u.get("/ui/policies").want(200, "default")
	}
}
