package ui

import (
	"net/url"
	"testing"
)

func TestLeaseCountPages(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	u.get("/ui/quotas").want(200, "There is no lease count quota")
	form := url.Values{"name": {"children"}, "path": {"auth/token/create"}}
	u.post("/ui/quotas/lease-count/new", form).want(400, "max_leases")
	form.Set("max_leases", "5")
	u.post("/ui/quotas/lease-count/new", form).want(200, "Created the lease count quota children", "0 of 5", "No limit")
	s.tokenWithPolicy(`path "sys/mounts" { capabilities = ["read"] }`)
	form.Set("max_leases_per_entity", "2")
	u.post("/ui/quotas/lease-count/edit?name=children", form).want(200, "1 of 5", "At most 2")
	u.post("/ui/quotas/lease-count/delete?name=children", url.Values{}).want(200, "There is no lease count quota")
}
