package searchapi_test

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// listed returns a field of each row of a list, separated by spaces.
func listed(a *apitest.Response, field string) string {
	var values []string
	for _, row := range a.Want(200).At("data.tokens").(arr) {
		values = append(values, fmt.Sprint(row.(obj)[field]))
	}
	return strings.Join(values, " ")
}

// logInBob returns the ID of the entity of a new login.
func logInBob(s *apitest.Server, method, entityName string) string {
	s.CreateBob(method)
	entity := s.Login(method, "pw").Want(200).Text("auth.entity_id")
	s.Post(rootID, "identity/entity/id/"+entity, obj{"name": entityName}).Want(204)
	return entity
}

func TestNamesKeepTheirLetters(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	for name, want := range map[string]struct{ display, full any }{
		"Büro Köln":         {"token-B-ro-K-ln", "token-Büro Köln"},
		"東京":                {"token--", "token-東京"},
		"Ö\x1b[2J\u202e\nx": {"token----2J--x", "token-Ö-[2J--x"},
		"ci job_1":          {"token-ci-job-1", nil},
	} {
		id := s.Token(obj{"display_name": name, "policies": "default", "budget_requests": 9})
		s.Get(id, "auth/token/lookup-self").Want(200).Is("data.display_name", want.display).Is("data.full_name", want.full)
		s.Get(id, "sys/grove/own/tokens?search=%C3%B6").Want(200).Is("data.count", strings.Count(strings.ToLower(name), "ö"))
	}
	s.Store.Restart()
	s.Get(rootID, "sys/grove/tokens?search="+url.QueryEscape("KÖLN büro")).Want(200).Is("data.count", 1)

	old := apitest.NewServer(t)
	old.Apply(&fsm.SetClusterVersion{Version: fsm.FullNameVersion - 1})
	old.Get(old.Token(obj{"display_name": "Köln"}), "auth/token/lookup-self").Want(200).Is("data.full_name", nil)
	old.WantNotInLog("Köln")
}

func TestSearchFindsPlainText(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Token(obj{"display_name": "Acme-prod", "meta": obj{"plan": "gold"}})
	s.Token(obj{"display_name": "key", "meta": obj{"customer": "ACME Größe", "plan": "free"}})
	s.Post(rootID, "auth/token/roles/partner", obj{"key_prefix": "shop_live_", "allowed_policies": "default"}).Want(204)
	created := s.Post(rootID, "auth/token/create/partner", obj{"display_name": "other"}).Want(200)
	accessor, key := created.Text("auth.accessor"), created.Text("auth.client_token")
	logInBob(s, "staff", "Robert Acmeson")
	for text, want := range map[string]string{
		"acme": "token-Acme-prod token-key staff-bob", " GOLD  acme ": "token-Acme-prod", "GRÖ": "token-key", "robert": "staff-bob",
		`"acme größe"`: "token-key", `"größe acme"`: "", "partner": "token-other", "customer": "", "gold free": "",
		accessor[:8]: "token-other", accessor[:8] + " other": "token-other", accessor[1:9]: "",
		"shop_live_": "token-other", "…" + key[len(key)-4:]: "token-other",
	} {
		if got := listed(s.Get(rootID, "sys/grove/tokens?search="+url.QueryEscape(text)), "display_name"); got != want {
			t.Errorf("%q finds %q, want %q", text, got, want)
		}
	}
	if got := listed(s.Get(rootID, "sys/grove/tokens?search=acme&filter=orphan==true"), "owner"); got != "Robert Acmeson" {
		t.Errorf("a text with a filter finds the owners %q, want Robert Acmeson", got)
	}
}

func TestHolderSearchesOnlyItsOwnTokens(t *testing.T) {
	s := newTeamServer(t)
	s.Token(obj{"display_name": "acme-foreign"})
	s.Post(s.parent, "auth/token/create", obj{"display_name": "mine", "meta": obj{"customer": "Acme"}}).Want(200)
	if got := listed(s.Get(s.parent, "sys/grove/own/tokens?search=acme"), "display_name"); got != "token-mine" {
		t.Errorf("got %q, want token-mine", got)
	}
}

func TestTextReachesNoActionAndTakesNoToken(t *testing.T) {
	s := newTeamServer(t)
	s.Token(obj{"id": "chosen-id"})
	for _, text := range []string{s.parent, s.parent[:12], "chosen-id", "a+chosen-id"} {
		s.Get(rootID, "sys/grove/tokens?search="+text).Refused(400, "looks like a token")
	}
	s.Get(rootID, "sys/grove/tokens?search=a+b+c+d+e+f+g+h+i").Refused(400, "8 words")
	for _, path := range []string{revokeByFilterPath, "sys/grove/locks/l"} {
		s.Post(rootID, path, obj{"filter": "orphan == false", "search": "a"}).Refused(400, "search")
		s.Post(rootID, path, obj{"filter": "acme"}).Refused(400, "invalid filter")
	}
}

func TestTreesAreListedLargestFirst(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	create := func(parent, name string, orphan bool) string {
		return s.Post(parent, "auth/token/create", obj{"display_name": name, "no_parent": orphan}).Want(200).Text("auth.client_token")
	}
	create(create(rootID, "small", true), "leaf", false)
	large := create(rootID, "large", true)
	create(large, "thin", false)
	wide := create(large, "wide", false)
	for range 8 {
		create(wide, "job", false)
	}
	s.Post(rootID, "auth/token/revoke", obj{"token": create(wide, "dead", false)}).Want(204)
	kept, merged := logInBob(s, "staff", "bob"), logInBob(s, "vpn", "robert")
	s.Login("staff", "pw").Want(200)
	s.Post(rootID, "identity/entity/merge", obj{"from_entity_ids": arr{merged}, "to_entity_id": kept}).Want(204)

	const trees = "sys/grove/tokens?trees=true&"
	for query, want := range map[string]string{
		"limit=2": "11 2", "limit=1&offset=1": "2", "limit=2&offset=9": "", "limit=0": "", "": "11 2 1 1 1 1",
		"limit=1&depth=1": "11 9 1", "limit=1&depth=3": "11 9 1 1 1 1", "search=wide": "9", "search=job&limit=3": "1 1 1",
		"filter=" + url.QueryEscape(`display_name matches "large|job"`): "11",
	} {
		if got := listed(s.Get(rootID, trees+query), "tree_size"); got != want {
			t.Errorf("%s: got the sizes %q, want %q", query, got, want)
		}
	}
	s.Get(rootID, trees+"limit=2").Is("data.count", 17).Is("data.trees", obj{"count": 6, "tokens": 17, "singles": 4, "groups": arr{
		obj{"name": "auth/staff/login", "tokens": 2}, obj{"name": "auth/token/root", "tokens": 1}, obj{"name": "auth/vpn/login", "tokens": 1},
	}})
	s.Get(rootID, trees+"limit=2&group_by=owner").Is("data.trees.groups", arr{obj{"name": "bob", "label": "bob", "entity_id": kept, "tokens": 3}, obj{"name": "", "tokens": 1}})
	s.Get(rootID, "sys/grove/tokens?single=true").Is("data.count", 4)
	for query, want := range map[string]string{
		trees + "sort=path": "sorted by size", trees + "depth=4": "0 to 3", trees + "offset=-1": "to skip",
		trees + "group_by=role": "path or owner", "sys/grove/tokens?offset=1": "need trees=true",
	} {
		s.Get(rootID, query).Refused(400, want)
	}
}

func TestListTakesItsParametersInABody(t *testing.T) {
	s := newTeamServer(t)
	s.Post(s.parent, "auth/token/create", obj{"display_name": "acme"}).Want(200)
	s.Post(rootID, "sys/policies/acl/viewer", obj{"policy": `path "sys/grove/tokens" { capabilities = ["read", "sudo"] }`}).Want(204)
	s.Post(rootID, "sys/policies/acl/writer", obj{"policy": `path "sys/grove/tokens" { capabilities = ["update", "sudo"] }`}).Want(204)
	viewer, writer := s.Token(obj{"policies": arr{"viewer"}}), s.Token(obj{"policies": arr{"writer"}})
	for path, caller := range map[string]string{"sys/grove/tokens": viewer, "sys/grove/own/tokens": s.parent} {
		if got := listed(s.Post(caller, path, obj{"search": "acme", "limit": "5"}), "display_name"); got != "token-acme" {
			t.Errorf("%s: got %q, want token-acme", path, got)
		}
		s.Post(caller, path+"?search=acme", nil).Want(400)
		s.Post(caller, path, obj{"serach": "acme"}).Want(400)
	}
	s.Post(writer, "sys/grove/tokens", obj{"search": "acme"}).Want(403)
}

func TestForURLRefusesLiveTokens(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Token(obj{"id": "tulip"})
	s.Token(obj{"id": "a+b/c=="})
	for text, want := range map[string]int{
		`meta.a == "tulip"`: 400, `meta.a=="key:tulip"`: 400, `meta.a == "a+b/c=="`: 400, `meta.a == "tulips"`: 200, `"root" in policies`: 200,
		`meta.a == "KEY=a+b/c==,"`: 400, `meta.a == "tulip."`: 400,
	} {
		s.Post(rootID, "sys/grove/tokens", obj{"filter": text, "for_url": true}).Want(want)
		s.Post(rootID, "sys/grove/tokens", obj{"filter": text}).Want(200)
	}
}
