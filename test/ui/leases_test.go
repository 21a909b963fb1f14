package ui

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/test/poll"
)

func TestLeasesAreBrowsedRenewedAndRevoked(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	var broken atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(func() { s.stop(); receiver.Close() })
	s.api("POST", "sys/mounts/hook", obj{"type": "webhook"})
	s.api("POST", "hook/config", obj{"allowed_urls": receiver.URL})
	var id string
	for range 27 {
		id = s.api("POST", "hook/leases", obj{"url": receiver.URL, "ttl": "1h"}).Text("lease_id")
	}
	u, query := s.signIn(s.Root), "?id="+url.QueryEscape(id)
	u.get("/ui/leases").want(200, "hook/", ">27<")
	s.api("PUT", "sys/policies/acl/all", obj{"policy": `path "*" { capabilities = ["read", "list", "sudo"] }`})
	administrator := s.api("POST", "auth/token/create", obj{"policies": []string{"all"}}).Text("auth", "client_token")
	s.signIn(administrator).get("/ui/leases").want(200, "prefix=auth", "hook/", ">27<")
	s.api("POST", "auth/token/revoke", obj{"token": administrator}) // it has a lease too
	first := u.get("/ui/leases?prefix=hook/leases").want(200, "27 leases", "Showing 25")
	if got := strings.Count(u.get(first.linkTo("Next")).Body, "/ui/leases/lease?id="); got != 2 {
		t.Errorf("the second page has %d leases, want 2", got)
	}
	u.get("/ui/leases?prefix=hook/../sys").want(400)
	u.post("/ui/leases/lease"+query, url.Values{"increment": {"soon"}}).want(400, "increment")
	u.post("/ui/leases/lease"+query, url.Values{"increment": {"2h"}}).want(200, "Renewed the lease")

	broken.Store(true)
	u.get("/ui/leases/revoke"+query).want(200, "Revoke 1 lease")
	u.post("/ui/leases/revoke"+query, url.Values{"expect": {"1 lease"}}).want(200, "Revoked 1 lease", "26 leases")
	u.get("/ui/leases/lease"+query).want(404, "No live lease")
	poll.Until(t, "the clean-up has failed", func() bool { return strings.Contains(u.get("/ui/leases/cleanup?state=retrying").Body, id) })
	b := u.browse()
	for name, path := range map[string]string{"leases": first.Path, "leases-cleanup": "/ui/leases/cleanup"} {
		b.open(path)
		b.audit(name)
	}
	u.post("/ui/leases/cleanup", url.Values{"id": {id}}).want(200, "tries again")
	u.get("/ui/leases/cleanup/force"+query).want(200, "keeps working")
	u.post("/ui/leases/cleanup/force"+query, nil).want(200, "once more")
	poll.Until(t, "the clean-up is given up", func() bool { return strings.Contains(u.get("/ui/leases/cleanup").Body, "Nothing to clean up") })

	broken.Store(false)
	u.post("/ui/leases/revoke?prefix=hook/", url.Values{"expect": {"27 leases"}}).want(409, "nothing was done", "Revoke 26 leases")
	u.post("/ui/leases/revoke?prefix=hook/", url.Values{"expect": {"26 leases"}}).want(200, "Revoked 26 leases", "No leases")
	u.get("/ui/leases/revoke").want(400)
}
