package github

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/storage"
	"github.com/tokengrove/grove/test/testservices"
)

type values = engine.Values

// testMount is a mount for the organization acme.
type testMount struct {
	*enginetest.TestMount
	hub *testservices.GitHub
}

const pat = "ghp_amys0token"

var amy = testservices.User{Login: "Amy", Orgs: []string{"other", "acme"}, Teams: []testservices.Team{
	{Org: "acme", Name: "Site Reliability", Slug: "site-reliability"}, {Org: "acme", Name: "dev", Slug: "dev"}, {Org: "other", Name: "admins", Slug: "admins"},
}}

func newTestMount(t *testing.T, config values) *testMount {
	t.Helper()
	hub := testservices.NewGitHub(t, true, "acme", "other")
	m := New().(*method)
	m.ca = hub.CA
	w := &testMount{enginetest.New(t, m), hub}
	v := values{"organization": "acme", "base_url": hub.URL}
	maps.Copy(v, config)
	w.Write("config", v)
	w.Write("map/teams/Site-Reliability", values{"value": []string{"sre", "ops"}})
	w.Write("map/teams/admins", values{"value": []string{"never"}})
	w.Write("map/users/amy", values{"value": []string{"amy"}})
	hub.Put(pat, amy)
	return w
}

func TestLogin(t *testing.T) {
	w := newTestMount(t, values{"token_policies": []string{"all"}, "token_ttl": time.Minute})
	l := w.Login(values{"token": " " + pat + "\n"})
	if l.Alias != "Amy" || l.DisplayName != "Amy" || l.TTL != time.Minute || l.Metadata["username"] != "Amy" || l.Metadata["org"] != "acme" || len(l.Metadata) != 2 {
		t.Errorf("logged in as %+v", l)
	}
	if !slices.Contains(l.Groups, "site-reliability") || slices.Contains(l.Groups, "admins") {
		t.Errorf("groups %q, want the teams of the organization only", l.Groups)
	}
	if terms, err := w.Renew(l); err != nil || terms.User.Alias != l.Alias || !slices.Equal(terms.User.Groups, l.Groups) {
		t.Errorf("a renewal reports %+v, %v, want the user with the groups %q", terms.User, err, l.Groups)
	}
	if want := []string{"all", "amy", "ops", "sre"}; !slices.Equal(l.Policies, want) {
		t.Errorf("policies %v, want %v", l.Policies, want)
	}
	if strings.Contains(l.Data, pat) {
		t.Error("the GitHub token is stored unsealed")
	}
	w.Write("map/teams/default", values{"value": []string{"everybody"}})
	w.Write("map/users/default", values{"value": []string{"everyone"}})
	if l := w.Login(values{"token": pat}); !slices.Contains(l.Policies, "everybody") || !slices.Contains(l.Policies, "everyone") {
		t.Errorf("policies %v lack those of the default entries", l.Policies)
	}
	w.Refused(fsm.Invalid, "missing token", engine.Write, "login", values{"token": " "})
	w.Write("config", values{"token_bound_cidrs": []string{"198.51.100.0/24"}})
	w.Forbidden("login", values{"token": pat})
	w.Sealer, w.From = nil, "198.51.100.7:1"
	w.Refused(fsm.Unavailable, "no key for encrypting", engine.Write, "login", values{"token": pat})
}

// An invalid token and the token of a non-member get the same response.
func TestWrongTokens(t *testing.T) {
	w := newTestMount(t, nil)
	w.hub.Put("eves", testservices.User{Login: "eve", Orgs: []string{"other"}})
	w.hub.Put("nobodys", testservices.User{Login: "nobody"})
	for _, token := range []string{"ghp_none", "eves", "nobodys", "a b", "a\r\nb", "ä", strings.Repeat("x", maxToken+1)} {
		w.Forbidden("login", values{"token": token})
	}
	w.hub.Put("amys", testservices.User{Login: "Amy", Orgs: []string{"acme"}, NoOrgs: true})
	w.Refused(fsm.Invalid, "needs the scope read:org", engine.Write, "login", values{"token": "amys"})
}

// Organizations and teams on later pages are found. A list with too many pages is an error.
func TestPagination(t *testing.T) {
	w := newTestMount(t, nil)
	bob := testservices.User{Login: "bob"}
	for i := range 250 {
		bob.Orgs = append(bob.Orgs, fmt.Sprintf("o%d", i))
		bob.Teams = append(bob.Teams, testservices.Team{Org: "acme", Name: fmt.Sprintf("t%d", i), Slug: fmt.Sprintf("t%d", i)})
	}
	bob.Orgs = append(bob.Orgs, "acme")
	w.hub.Put("bobs", bob)
	w.Write("map/teams/t249", values{"value": []string{"late"}})
	before := w.hub.Calls()
	if l := w.Login(values{"token": "bobs"}); !slices.Equal(l.Policies, []string{"late"}) {
		t.Errorf("policies %v", l.Policies)
	}
	if n := w.hub.Calls() - before; n != 1+3+3 {
		t.Errorf("GitHub was asked %d times, want 7", n)
	}
	for range maxPages * perPage {
		bob.Orgs = append(bob.Orgs, "x")
	}
	w.hub.Put("bobs", bob)
	w.Refused(fsm.Invalid, "more than 2000 entries in user/orgs", engine.Write, "login", values{"token": "bobs"})
}

func TestRenew(t *testing.T) {
	w := newTestMount(t, values{"token_policies": []string{"all"}})
	l := w.Login(values{"token": pat})
	w.Write("config", values{"token_ttl": time.Minute, "token_max_ttl": time.Hour})
	w.From = "203.0.113.1:1"
	if ttls, err := w.Renew(l); err != nil || ttls.TTL != time.Minute || ttls.MaxTTL != time.Hour {
		t.Errorf("renewal: got %+v %v", ttls, err)
	}
	w.Write("map/users/amy", values{"value": []string{"another"}})
	w.RenewalFails(fsm.Invalid, "policies do not match", l)
	w.Write("map/users/amy", values{"value": []string{"amy"}})
	w.hub.Put(pat, testservices.User{Login: "Amy", Orgs: []string{"other"}})
	w.RenewalFails(fsm.Invalid, "has left the organization", l)
	w.hub.Revoke(pat)
	w.RenewalFails(fsm.Invalid, "no longer accepts this login's token", l)
	w.hub.Break(func(rw http.ResponseWriter, _ *http.Request) { rw.WriteHeader(502) })
	w.RenewalFails(fsm.Unavailable, "status 502", l)
	l.Data = "$"
	if _, err := w.Renew(l); err == nil {
		t.Error("renewed without a token")
	}
}

// The organization is identified by its ID, not by its name.
func TestRenamedOrganization(t *testing.T) {
	w := newTestMount(t, nil)
	w.hub.Rename("acme", "emca")
	renamed := amy
	renamed.Orgs, renamed.Teams = []string{"emca"}, nil
	w.hub.Put(pat, renamed)
	rs, err := w.Do(engine.Write, "login", values{"token": pat})
	if err != nil || len(rs.Warnings) != 1 || !strings.Contains(rs.Warnings[0], `has changed to "emca"`) || rs.Login.Metadata["org"] != "emca" {
		t.Errorf("got %+v %v, want a warning", rs, err)
	}
	w.Write("config", values{"organization": "other"}) // fetches the ID
	w.Is(w.Must(engine.Read, "config", nil), "organization_id", int64(1002))
	w.Forbidden("login", values{"token": pat})
}

func TestGitHubFails(t *testing.T) {
	w := newTestMount(t, nil)
	failures := testservices.Failures()
	failures["too many requests"] = testservices.Failure{Handler: func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) }, Text: "too many"}
	failures["rate limit"] = testservices.Failure{Handler: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-RateLimit-Remaining", "0")
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, "s3cret")
	}, Text: "too many"}
	failures["secondary rate limit"] = testservices.Failure{Handler: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Retry-After", "60")
		w.WriteHeader(http.StatusForbidden)
	}, Text: "too many"}
	failures["secondary rate limit without a time"] = testservices.Failure{Handler: func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, `{"message": "You have exceeded a secondary rate limit."}`)
	}, Text: "too many"}
	for name, f := range failures {
		w.hub.Break(f.Handler)
		for path, v := range map[string]values{"login": {"token": pat}, "config": {"organization_id": int64(0)}} {
			wait := time.Minute
			if name == "slow" {
				wait = 30 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), wait)
			_, err := w.DoIn(ctx, engine.Write, path, v)
			cancel()
			w.Fails(fsm.Unavailable, f.Text, err)
			if err != nil && (strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), pat)) {
				t.Errorf("%s: %v leaks internal details", name, err)
			}
		}
	}
}

func TestConfig(t *testing.T) {
	w := newTestMount(t, values{"ttl": time.Minute})
	data := w.Must(engine.Read, "config", nil)
	w.Has(data, map[string]any{"organization": "acme", "organization_id": int64(1001), "base_url": w.hub.URL + "/", "ttl": int64(60), "token_ttl": int64(60)})
	before := w.hub.Calls()
	w.Write("config", values{"max_ttl": time.Hour}) // omitted fields keep their values
	w.Is(w.Must(engine.Read, "config", nil), "organization_id", int64(1001))
	w.Write("config", values{"organization": "nobody", "organization_id": int64(7)})
	if w.hub.Calls() != before {
		t.Error("a known organization ID was fetched again")
	}
	w.Refused(fsm.Invalid, "organization_id not found for none", engine.Write, "config", values{"organization": "none"})
	w.Refused(fsm.Invalid, "error parsing given base_url", engine.Write, "config", values{"base_url": "ftp://x"})
	w.Write("config", values{"base_url": "", "organization_id": int64(7)})
	w.Is(w.Must(engine.Read, "config", nil), "base_url", "")
	w.Store = storage.Store{}
	w.Refused(fsm.NotFound, "", engine.Read, "config", nil)
	w.Refused(fsm.Invalid, "organization is a required parameter", engine.Write, "config", nil)
	w.Refused(fsm.Invalid, "configuration has not been set", engine.Write, "login", values{"token": pat})
}

func TestMaps(t *testing.T) {
	w := newTestMount(t, nil)
	data := w.Must(engine.Read, "map/teams/SITE-reliability", nil)
	w.Is(data, "key", "Site-Reliability")
	w.Is(data, "value", "sre,ops")
	w.Lists("map/teams", "admins", "site-reliability")
	w.Is(w.Must(engine.Read, "map/teams", nil), "keys", []string{"admins", "site-reliability"})
	w.Write("map/teams/admins", nil)
	if data := w.Must(engine.Read, "map/teams/admins", nil); len(data) != 1 {
		t.Errorf("after a write without a value: got %v, want only the key", data)
	}
	w.Must(engine.Delete, "map/users/AMY", nil)
	if rs, err := w.Do(engine.Read, "map/users/amy", nil); err != nil || rs.Status != 200 || rs.Data != nil {
		t.Errorf("without a mapping: %+v, %v, want an answer without data", rs, err)
	}
	w.Refused(fsm.NotFound, "", engine.Read, "map/users", nil)
}

func TestRenamedUserKeepsTheAccount(t *testing.T) {
	w := newTestMount(t, nil)
	before, renamed := w.Login(values{"token": pat}), amy
	renamed.Login = "amy-lee"
	w.hub.Put(pat, renamed)
	if after := w.Login(values{"token": pat}); after.Account != before.Account || after.Account == "" || after.Alias == before.Alias {
		t.Errorf("got %q with the account %q, want a new alias with %q", after.Alias, after.Account, before.Account)
	}
}
