package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const whyPath = "sys/grove/why"

func newWhyServer(t *testing.T) *apitest.Server {
	s := apitest.NewLockServer(t)
	s.Post(rootID, "sys/mounts/kv", obj{"type": "kv-v2"}).Want(204)
	s.Post(rootID, "kv/data/team/there", obj{"data": obj{"a": "b"}}).Want(200)
	for name, text := range map[string]string{
		"wide": `path "app/*" { capabilities = ["read"] }
			path "kv/data/team/*" { capabilities = ["read", "update"] }
			path "auth/token/create" { capabilities = ["update"] }`,
		"strict": `path "app/classified*" { capabilities = ["deny"] }
			path "app/{{identity.entity.metadata.classified}}/*" { capabilities = ["read"] }`,
		"reads-strict": `path "sys/policies/acl/strict" { capabilities = ["read"] }`,
	} {
		s.Put(rootID, "sys/policies/acl/"+name, obj{"policy": text})
	}
	s.Post(rootID, "sys/grove/switches/delegation", obj{"enforce": true})
	return s
}

func why(s *apitest.Server, id, capability, path string, more ...obj) *apitest.Response {
	s.Helper()
	return s.Post(id, whyPath, apitest.Merged(obj{"capability": capability, "path": path}, more...))
}

func TestWhyShowsOnlyWhatTheHolderCanRead(t *testing.T) {
	t.Parallel()
	s := newWhyServer(t)
	owner := s.Token(obj{"policies": arr{"wide", "strict"}})
	for _, tc := range []struct {
		name, id, path  string
		reason, message string
	}{
		{"granted", owner, "app/x", "granted", "grants this capability"},
		{"no rule", owner, "other", "no_rule", "No rule matches"},
		{"deny", owner, "app/classified-x", "deny", "A rule denies"},
		{"without default", s.Token(obj{"policies": arr{"wide", "strict"}, "no_default_policy": true}),
			"app/classified-x", "not_allowed", "do not allow"},
		{"inline rule", s.ChildOf(owner, obj{"allow": "read:app/a"}), "app/b", "inline_rule", "allow only read:app/a"},
		{"inline rule of a batch token", s.Batch(owner, obj{"allow": "read:app/a"}), "app/b", "inline_rule", "allow only"},
		{"inline rule and policy", s.ChildOf(owner, obj{"allow": "read:app/a"}), "kv/x", "inline_rule", "allow only"},
		{"inline rule without a lookup", s.ChildOf(owner, obj{"deny": arr{"app/classified2", "auth/token/lookup-self"}}),
			"app/classified2", "not_allowed", "do not allow"},
		{"ancestor", s.ChildOf(owner, obj{"policies": "wide"}), "app/classified-x", "ancestor", "An ancestor may not"},
	} {
		got := why(s, tc.id, "read", tc.path).Want(200).Is("data.reason", tc.reason).Is("data.allowed", tc.reason == "granted")
		rest := strings.Replace(string(got.Raw), tc.path, "", 1)
		if !strings.Contains(got.Text("data.message"), tc.message) || strings.Contains(rest, "classified") ||
			strings.Contains(rest, "strict") || strings.Contains(rest, "wide") {
			t.Errorf("%s: got %s, want %q and nothing from a policy", tc.name, got.Raw, tc.message)
		}
	}
	reader := s.Token(obj{"policies": arr{"wide", "strict", "reads-strict"}})
	if rules := fmt.Sprint(why(s, reader, "read", "app/classified-x").At("data.rules")); !strings.Contains(rules, "app/classified*") || strings.Contains(rules, "wide") {
		t.Errorf("got the rules %s, want only that of the policy that the token may read", rules)
	}
}

func TestWhyRevealsNeitherSecretsNorMounts(t *testing.T) {
	t.Parallel()
	s := newWhyServer(t)
	answer := func(id, capability, path, name string) string {
		got := why(s, id, capability, path).Want(200)
		return strings.ReplaceAll(fmt.Sprint(got.At("data"), got.At("warnings")), name, "NAME")
	}
	member, stranger := s.Token(obj{"policies": "wide"}), s.Token(obj{"policies": "default"})
	for _, capability := range []string{"read", "list", "create", "update", "write"} {
		if a, b := answer(member, capability, "kv/team/there", "there"), answer(member, capability, "kv/team/absent", "absent"); a != b {
			t.Errorf("%s: got %s for a secret, and %s for a free name", capability, a, b)
		}
		for _, path := range []string{"/team/there", "/config", ""} {
			if a, b := answer(stranger, capability, "kv"+path, "kv"), answer(stranger, capability, "nowhere"+path, "nowhere"); a != b {
				t.Errorf("%s: got %s for a mount, and %s for a free path", capability, a, b)
			}
		}
	}
	why(s, member, "write", "kv/data/team/there").Is("data.allowed", false).Is("data.capability", "create").
		Warns("the token may change an existing object at this path, but not create one")
	why(s, member, "write", "auth/token/create").Is("data.allowed", true).Is("data.capability", "update")
}

func TestWhyIsFree(t *testing.T) {
	t.Parallel()
	s := newWhyServer(t)
	id := s.Token(obj{"policies": "wide", "num_uses": 2, "budget_requests": 1})
	why(s, id, "read", "kv/team/there").Is("data.allowed", true)
	s.Get(id, "kv/data/team/there").Want(200)
	why(s, id, "read", "kv/team/there").Is("data.reason", "budget")
	s.WantUses(id, 1)
}

func TestWhyDoesNotCallANarrowedTokenRoot(t *testing.T) {
	t.Parallel()
	s := newWhyServer(t)
	id := s.Token(obj{"allow": []string{"read:kv/data/team/*"}})
	why(s, id, "read", "kv/team/there").Is("data.message", "The inline rules of the token allow this request.")
}

func TestWhyAboutADescendant(t *testing.T) {
	t.Parallel()
	s := newWhyServer(t)
	of := func(id string) obj {
		return obj{"accessor": s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")}
	}
	owner := s.Token(obj{"policies": "wide"})
	task := s.ChildOf(owner, obj{"allow": arr{"read:app/*", "update:auth/token/create", "read:sys/grove/own/*"}})
	agent := s.ChildOf(task, obj{"allow": "read:app/a"})
	for _, ancestor := range []string{rootID, owner, task, agent} {
		why(s, ancestor, "read", "app/b", of(agent)).Is("data.reason", "inline_rule")
	}
	why(s, task, "read", "app/b", of(owner)).Refused(404, "no live descendant")
	why(s, s.ChildOf(owner, nil), "read", "app/b", of(agent)).Refused(404, "no live descendant")
	why(s, s.Batch(owner, nil), "read", "app/b", of(agent)).Refused(404, "no live descendant")
	why(s, owner, "read", "app/b", obj{"accessor": ""}).Refused(400, "accessor is empty")
	why(s, owner, "read", "app/b", obj{"token": agent}).Refused(400, "unknown field")
	why(s, owner, "fly", "app/b").Refused(400, "capability")

	s.Post(owner, "sys/grove/own/locks/pause", apitest.Merged(of(agent), obj{"reason": "review"})).Want(200)
	why(s, owner, "read", "app/a", of(agent)).Is("data.reason", "locked")
	why(s, agent, "read", "app/a").Refused(403, "review")

	// The policies of an upgraded cluster have at most wildcards that match the route.
	s.Put(rootID, "sys/policies/acl/default", obj{"policy": `path "sys/*" { capabilities = ["read", "update"] }`})
	why(s, owner, "read", "app/a", of(agent)).Refused(403, "without a wildcard")
	why(s, owner, "read", "app/a").Want(200)
	s.Put(rootID, "sys/policies/acl/default", obj{"policy": `path "sys/grove/why" { capabilities = ["update"] }`})
	why(s, owner, "read", "app/a", of(agent)).Refused(403, "read on sys/grove/own/tokens/")
	s.Put(rootID, "sys/policies/acl/default", obj{"policy": `path "sys/*" { capabilities = ["deny"] }`})
	why(s, owner, "read", "app/a").Refused(403, "permission denied")
}
