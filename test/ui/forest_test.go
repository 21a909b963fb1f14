package ui

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"sync"
	"sync/atomic"
)

// issued is a token that a test has created.
type issued struct{ id, accessor string }

func (s *server) createChild(parent string, fields obj) issued {
	s.t.Helper()
	r := s.withToken(parent).api("POST", "auth/token/create", fields)
	return issued{r.Text("auth", "client_token"), r.Text("auth", "accessor")}
}

// createChildren creates n tokens concurrently.
func (s *server) createChildren(parent string, n int, fields func(i int) obj) {
	var clients sync.WaitGroup
	var started atomic.Int64
	for range min(1+n/100, 64) {
		clients.Go(func() {
			for i := int(started.Add(1)); i <= n; i = int(started.Add(1)) {
				s.createChild(parent, fields(i-1))
			}
		})
	}
	clients.Wait()
}

// createChain creates n tokens, each the child of the one before.
func (s *server) createChain(parent string, n int) (chain []issued) {
	for i := range n {
		chain = append(chain, s.createChild(parent, obj{"display_name": fmt.Sprint("level-", i), "ttl": "24h"}))
		parent = chain[i].id
	}
	return chain
}

// teamForest is a tree of 7 tokens with one lease, and a token of another team:
//
//	payments ─┬─ deploy ── 3 jobs
//	          ├─ api
//	          └─ backup
//	search
type teamForest struct{ payments, deploy, api, search issued }

const paymentsFilter = `meta.team == "payments"`

func (s *server) createTeams() (f teamForest) {
	s.api("PUT", "sys/policies/acl/ci", obj{"policy": `
		path "auth/token/create" { capabilities = ["update"] }
		path "hook/leases" { capabilities = ["create", "update"] }`})
	create := func(parent, name, ttl string, meta obj, policies ...string) issued {
		return s.createChild(parent, obj{"display_name": name, "ttl": ttl, "meta": meta, "policies": policies})
	}
	f.payments = create(s.Root, "payments", "500h", obj{"team": "payments", "owner": "amy"}, "ci", "prod", "backup")
	f.deploy = create(f.payments.id, "deploy", "12h", obj{"repo": "checkout"}, "ci")
	for i := range 3 {
		create(f.deploy.id, fmt.Sprint("job-", i), "50m", nil, "ci")
	}
	f.api = create(f.payments.id, "api", "600h", obj{"region": "eu-west"}, "prod")
	s.createChild(f.payments.id, obj{"display_name": "backup", "ttl": "48h", "num_uses": 17, "policies": []string{"backup"}})
	f.search = create(s.Root, "search", "72h", obj{"team": "search"}, "prod")
	s.createWebhookLease(f.deploy.id)
	return f
}

func (s *server) createWebhookLease(owner string) {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.t.Cleanup(func() { s.stop(); receiver.Close() })
	s.api("POST", "sys/mounts/hook", obj{"type": "webhook"})
	s.api("POST", "hook/config", obj{"allowed_urls": receiver.URL})
	s.withToken(owner).api("POST", "hook/leases", obj{"url": receiver.URL, "ttl": "1h"})
}

func (s *server) wantMatches(filter string, want int) {
	s.t.Helper()
	data := s.api("GET", withFilter("sys/grove/tokens", filter)+"&limit=0", nil).Body["data"].(obj)
	if got := data["count"]; got != float64(want) {
		s.t.Errorf("%.200s matches %v tokens, want %d", filter, got, want)
	}
}

func withFilter(path, filter string) string { return path + "?filter=" + url.QueryEscape(filter) }

// linkTo returns the address of the first link with a text.
func (r response) linkTo(text string) string {
	r.t.Helper()
	m := regexp.MustCompile(`href="([^"]*)"[^>]*>\s*(?:<bdi>)?` + regexp.QuoteMeta(text)).FindStringSubmatch(r.Body)
	if m == nil {
		r.t.Fatalf("%.200s has no link %q\n%s", r.Path, text, r.excerpt())
	}
	return html.UnescapeString(m[1])
}
