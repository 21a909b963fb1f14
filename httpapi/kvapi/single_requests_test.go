package kvapi_test

import (
	"fmt"
	"strings"
	"testing"
)

var everyRight = rule("secret/*", "create", "read", "update", "delete", "list")

func (s server) setFoldersSwitch(on bool) {
	s.Helper()
	s.Post(root, "sys/grove/switches/kv-folders", obj{"enforce": on}).Want(204)
}

func (s server) copyFolder(id, from, to string) *response {
	s.Helper()
	return s.Post(id, "sys/grove/kv/copy", obj{"from": from, "to": to})
}

func (s server) erase(id, path string, dryRun bool) *response {
	s.Helper()
	return s.Post(id, "sys/grove/kv/delete", obj{"path": path, "dry_run": dryRun})
}

// constrained returns a rule with all capabilities and a constraint.
func constrained(path, constraint string) string {
	return fmt.Sprintf("path %q {\ncapabilities = [\"create\", \"read\", \"update\", \"list\"]\n%s\n}\n", path, constraint)
}

func TestCopyNeedsTheRightsOfItsWrites(t *testing.T) {
	s := newServer(t)
	s.write("from/a", "from/a", "from/a", "from/a")
	s.Post(root, "secret/destroy/from/a", obj{"versions": arr{1}}).Want(204)
	s.Post(root, "secret/delete/from/a", obj{"versions": arr{2}}).Want(204)
	s.Post(root, "secret/metadata/from/a", obj{"max_versions": 50, "delete_version_after": "1h", "custom_metadata": obj{"owner": "o"}}).Want(204)
	for i, tc := range []struct {
		restriction, want string
		needsSwitch       bool
	}{
		{rule("secret/data/to/*", "create"), `update on "secret/data/to/`, true},
		{rule("secret/destroy/*", "read"), `update on "secret/destroy/to/`, true},
		{rule("secret/delete/*", "read") + rule("secret/data/to/*", "create", "update"), `update on "secret/delete/to/`, true},
		{constrained("secret/metadata/to/*", `denied_parameters = { "max_versions" = [] }`), `create on "secret/metadata/to/`, false},
		{constrained("secret/metadata/to/*", `allowed_parameters = { "max_versions" = [] }`), `create on "secret/metadata/to/`, false},
		{constrained("secret/metadata/to/*", `denied_parameters = { "delete_version_after" = ["60m"] }`), `create on "secret/metadata/to/`, false},
		{constrained("secret/data/to/*", `min_wrapping_ttl = "1s"`), `create on "secret/data/to/`, false},
	} {
		id, to := s.TokenWithPolicy(everyRight+tc.restriction), fmt.Sprintf("secret/to/%d/", i)
		s.setFoldersSwitch(true)
		s.copyFolder(id, "secret/from/", to).Refused(403, tc.want)
		s.setFoldersSwitch(false)
		if r := s.copyFolder(id, "secret/from/", to); tc.needsSwitch {
			r.Want(200)
		} else {
			r.Refused(403, tc.want)
		}
	}
}

func TestCopyIsACheckAndSet(t *testing.T) {
	s := newServer(t)
	s.write("from/a")
	forbidden := s.TokenWithPolicy(everyRight + constrained("secret/data/to/*", `denied_parameters = { "options" = [] }`))
	required := s.TokenWithPolicy(everyRight + constrained("secret/data/to/*", `required_parameters = ["options"]`))
	s.copyFolder(forbidden, "secret/from/", "secret/to/1/").Want(200)
	s.Post(root, "secret/config", obj{"cas_required": true}).Want(204)
	s.copyFolder(forbidden, "secret/from/", "secret/to/2/").Refused(403, `create on "secret/data/to/2/a"`)
	s.copyFolder(required, "secret/from/", "secret/to/2/").Want(200)
}

func TestCopyHasTheResultOfAWrite(t *testing.T) {
	s := newServer(t)
	s.write("from/a", "from/a", "from/a")
	s.Post(root, "sys/mounts/short", obj{"type": "kv-v2"}).Want(204)
	s.Post(root, "short/config", obj{"max_versions": 2, "delete_version_after": "1h"}).Want(204)
	id := s.TokenWithPolicy(everyRight+rule("short/*", "create", "update"), obj{"display_name": "copier"})
	s.copyFolder(id, "secret/from/", "short/to/").Refused(400, "has 3 versions, but short/ keeps 2")
	s.Post(root, "short/config", obj{"max_versions": 3}).Want(204)
	s.copyFolder(id, "secret/from/", "short/to/").Want(200).
		Warns("delete_version_after applies at short/to/, so versions get a time of deletion that they did not have")
	s.Post(id, "short/data/single", obj{"data": obj{}}).Want(200)
	single := s.Get(root, "short/metadata/single")
	s.Get(root, "short/metadata/to/a").Is("data.versions.1.created_by", single.At("data.versions.1.created_by")).
		Is("data.versions.3.deletion_time", single.At("data.versions.1.deletion_time"))
	s.Get(root, "secret/metadata/from/a").Is("data.versions.1.created_by.actor", "root").Is("data.versions.3.deletion_time", "")
	s.Post(id, "sys/grove/kv/move", obj{"from": "secret/from/a", "to": "secret/moved"}).Want(200)
	s.Get(root, "secret/metadata/moved").Is("data.versions.2.created_by", single.At("data.versions.1.created_by"))
}

func TestEachSecretTakesAUse(t *testing.T) {
	s := newServer(t)
	s.write("a/1", "a/2", "a/3")
	id := s.TokenWithPolicy(everyRight, obj{"num_uses": 9})
	s.copyFolder(id, "secret/a/", "secret/b/").Want(200)
	s.WantUses(id, 6)
	s.CallTwice("POST", id, "sys/grove/kv/delete", obj{"path": "secret/b/"}, "key").Want(200)
	s.WantUses(id, 3)
	s.Store.BeforePropose = func() { s.Get(id, "secret/data/a/1").Want(200) }
	s.erase(id, "secret/a/", false).Refused(403, "2 uses left for 3 secrets")
	s.WantUses(id, 1)
	s.wantSecrets("a/1", "a/2", "a/3")
	s.setFoldersSwitch(false)
	s.erase(id, "secret/a/", false).Want(200)
}

func TestEachSecretTakesAUnitOfABudget(t *testing.T) {
	s := newServer(t)
	s.write("a/1", "a/2", "a/3")
	id := s.TokenWithPolicy(everyRight, obj{"budget_requests": 5})
	s.copyFolder(id, "secret/a/", "secret/b/").Want(200)
	s.erase(id, "secret/a/", false).Refused(429, "2 requests left for 3 secrets")
	s.erase(id, "secret/a/", true).Refused(429, "1 requests left for 3 secrets")
	// An empty budget gets the same answer for every folder.
	empty := s.Get(id, "secret/data/a/1").Want(429).At("errors")
	for _, body := range []obj{{"path": "secret/a/", "expect": 9}, {"path": "secret/"}, {"path": "secret/none/"}, {"path": "secret/a/", "dry_run": true}} {
		s.Post(id, "sys/grove/kv/delete", body).Want(429).Is("errors", empty)
	}
}

func (s server) limitRate(name, path string, requests int) {
	s.Helper()
	s.Post(root, "sys/quotas/rate-limit/"+name, obj{"path": path, "rate": requests, "interval": "1h"}).Want(204)
}

func TestEachSecretCountsAgainstARateLimit(t *testing.T) {
	for _, path := range []string{"", "secret/", "secret/data/*", "secret/data/a/deep/*"} {
		t.Run(path, func(t *testing.T) {
			s := newServer(t)
			s.write("a/deep/1", "a/deep/2", "a/deep/3")
			id := s.TokenWithPolicy(everyRight)
			s.limitRate("kv", path, 5)
			s.copyFolder(id, "secret/a/", "secret/b/").Want(200)
			s.copyFolder(id, "secret/a/", "secret/c/").Refused(429, "rate limit quota exceeded: each secret counts")
			s.Get(id, "secret/data/a/deep/1").Want(200)
			s.Get(id, "secret/data/a/deep/1")
			s.Get(id, "secret/data/a/deep/1").Want(429)
			s.copyFolder(id, "secret/a/deep/1", "secret/one").Want(429)
		})
	}
}

func TestExhaustedRateLimitRefusesEveryCompoundRequest(t *testing.T) {
	s := newServer(t)
	s.write("team/a")
	s.setFoldersSwitch(false)
	s.limitRate("kv", "secret/metadata/team/*", 1)
	s.List(root, "secret/metadata?recursive=true").Want(200)
	s.List(root, "secret/metadata?recursive=true").Want(429)
	s.List(root, "secret/detailed-metadata/team").Want(429)
	s.erase(root, "secret/team/", true).Want(429)
	s.erase(root, "secret/team/none/", false).Want(429)
	s.Post(root, "sys/grove/kv/delete", obj{"path": "secret/", "expect": 1}).Want(429)
	s.List(root, "secret/metadata").Want(200)
}

func TestDetailedListShowsWhatMetadataShows(t *testing.T) {
	s := newServer(t)
	s.write("a", "prod/db")
	const recursive = "secret/detailed-metadata?recursive=true"
	for _, on := range []bool{false, true} {
		s.setFoldersSwitch(on)
		inline := s.TokenWithPolicy(everyRight, obj{"deny": arr{"secret/metadata/prod/*"}})
		for _, id := range []string{s.TokenWithPolicy(everyRight + rule("secret/metadata/prod/*", "deny")), inline} {
			s.List(id, recursive).Want(200).Is("data.keys", arr{"a"}).Is("data.key_info.a.current_version", 1)
			s.List(id, "secret/detailed-metadata/prod").Refused(403, `list on "secret/metadata/prod/"`)
		}
		s.List(s.TokenWithPolicy(everyRight+rule("secret/metadata/a", "deny")), "secret/detailed-metadata").Want(200).
			Is("data.key_info.a", obj{}).Warns("key_info is empty for the secrets whose metadata this token may not read")
		s.List(s.TokenWithPolicy(rule("secret/detailed-metadata/*", "list")), recursive).Want(200).Is("data.key_info.prod/db.current_version", 1)
		if r := s.List(s.TokenWithPolicy(rule("secret/*", "list")), recursive).Want(200); on {
			r.Is("data.key_info", obj{"a": obj{}, "prod/db": obj{}})
		} else {
			r.Is("data.key_info.a.current_version", 1)
		}
	}
}

func TestSwitchListsTheMounts(t *testing.T) {
	s := newServer(t)
	s.limitRate("slow", "plain/", 5)
	r := s.Get(root, "sys/grove/switches/kv-folders/affected").Want(200).Is("data.count", 2)
	if n := strings.Count(r.Raw, `rate limit \"slow\"`); n != 1 {
		t.Errorf("the quota appears for %d mounts, want 1: %s", n, r.Raw)
	}
}

func TestRuleAgainstTheRouteHolds(t *testing.T) {
	s := newServer(t)
	s.write("team/a")
	const route = "sys/grove/kv/delete"
	create := rule("auth/token/create", "update")
	s.Post(root, "sys/policies/acl/all", obj{"policy": everyRight + create}).Want(204)
	s.Post(root, "sys/policies/acl/no-folders", obj{"policy": rule("sys/grove/kv/*", "deny")}).Want(204)
	for name, id := range map[string]string{
		"policy":      s.TokenWithPolicy(everyRight + rule("sys/*", "deny")),
		"inline rule": s.TokenWithPolicy(everyRight, obj{"deny": arr{"sys/grove/+/delete"}}),
		"ceiling":     s.ChildOf(s.Token(obj{"policies": arr{"all", "no-folders"}}), obj{"policies": arr{"all"}}),
		"constraint":  s.TokenWithPolicy(everyRight + constrained(route, `required_parameters = ["expect"]`)),
	} {
		s.erase(id, "secret/team/", false).Want(403)
		if got := s.Post(root, "sys/grove/explain", obj{"token": id, "path": route, "capability": "update"}).Want(200).At("data.allowed"); got != false {
			t.Errorf("%s: the explanation says allowed: %v, want false", name, got)
		}
	}
	s.erase(s.TokenWithPolicy(everyRight+rule("sys/*", "read"), obj{"allow": arr{"list,delete:secret/*"}}), "secret/team/", false).Want(200)
}

func TestFolderDeletionCountsVersionsOnlyForReadersOfMetadata(t *testing.T) {
	s := newServer(t)
	s.write("team/a", "team/a", "team/b")
	all, dryRun := rule("secret/metadata/*", "read", "list", "delete"), obj{"path": "secret/team/", "dry_run": true}
	s.Post(s.TokenWithPolicy(all), "sys/grove/kv/delete", dryRun).Want(200).Is("data.versions", 3)
	s.Post(s.TokenWithPolicy(all+rule("secret/metadata/team/a", "delete")), "sys/grove/kv/delete", dryRun).
		Want(200).Is("data", obj{"dry_run": true, "keys": arr{"a", "b"}, "secrets": 2})
}

func TestExplanationOfADetailedListChecksTheMetadata(t *testing.T) {
	s := newServer(t)
	s.write("team/a", "open/b")
	id := s.TokenWithPolicy(rule("secret/*", "list") + rule("secret/metadata/team/", "deny"))
	for folder, status := range map[string]int{"team": 403, "open": 200} {
		path := "secret/detailed-metadata/" + folder
		s.List(id, path).Want(status)
		s.Post(root, "sys/grove/explain", obj{"token": id, "path": path, "capability": "list"}).Is("data.allowed", status == 200)
	}
}
