package policyusage

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/cmd/grove/auditlog"
	"github.com/tokengrove/grove/engine/audit"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const teamPolicy = `
path "kv/{{identity.entity.aliases.people.name}}/*" { capabilities = ["create", "read", "delete"] }
path "kv/bob/locked" { capabilities = ["deny"] }
path "app/shop/*" { capabilities = ["read", "update"] }
path "app/shop/admin/*" { capabilities = ["patch"] }
path "sys/audit" { capabilities = ["read", "sudo"] }
path "sys/grove/own/*" { capabilities = ["update"] }
path "unused/*" { capabilities = ["read"] }`

func TestUsageOfAPolicyThatASubgroupInherits(t *testing.T) {
	type obj = apitest.Obj
	const root = apitest.RootID
	s := apitest.NewAuditedServer(t)
	s.Configure(apitest.AllEngines, func(c *httpapi.Config) { c.Audit = s.Trail })
	s.Enable("f", s.File)
	s.Enable("g", s.File)
	s.RaiseClusterVersion()
	s.Post(root, "sys/mounts/kv", obj{"type": "kv"}).Want(204)
	s.CreateBob("people")
	s.Put(root, "sys/policies/acl/team", obj{"policy": teamPolicy})
	s.Put(root, "sys/policies/acl/idle", obj{"policy": `path "sys/grove/own/*" { capabilities = ["read"] required_parameters = ["x"] }`})
	login := s.Login("people", "pw").Want(200)
	inner := s.Post(root, "identity/group", obj{"name": "inner", "member_entity_ids": login.Text("auth.entity_id")})
	s.Post(root, "identity/group", obj{"name": "outer", "policies": "team", "member_group_ids": inner.Text("data.id")}).Want(200)
	s.Get(root, "sys/grove/policy-holders/Team").Is("data.tokens", 0).Is("data.identity_tokens", 1).
		Is("data.groups.names", []any{"outer"}).Is("data.members.count", 1)
	bob := login.Text("auth.client_token")
	s.Post(bob, "kv/bob/a", obj{"color": "red"}).Want(204)
	s.Get(bob, "kv/bob/locked").Want(403)
	s.Get(bob, "sys/grove/authorize?path=app/shop/1&capability=read").Want(200)
	s.Get(bob, "sys/audit").Want(200)

	analyze := func(draft string) *Usage {
		files, err := auditlog.Open([]string{s.File}, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer files.Close()
		u, err := Analyze(t.Context(), files, Query{Name: "team", Draft: parse(t, draft), Read: func(path string, into any) (bool, error) {
			data := s.Get(root, path).At("data")
			text, _ := json.Marshal(data)
			return data != nil, json.Unmarshal(text, into)
		}})
		if err != nil {
			t.Fatal(err)
		}
		return u
	}
	u := analyze(teamPolicy)
	var got []string
	for _, r := range u.Rules {
		got = append(got, fmt.Sprint(r.Used, r.Requests))
	}
	if want := []string{"[create] 1", "[deny] 1", "[read] 1", "[] 0", "[read sudo] 1", "[] 0", "[] 0"}; !slices.Equal(got, want) || u.Unexplained > 0 {
		t.Errorf("got %q and %d unexplained requests, want %q and none", got, u.Unexplained, want)
	}
	if !strings.Contains(u.Narrower, "unused/*\" {\n  capabilities = []") || !strings.Contains(u.Narrower, "sys/grove/own/*\" {\n  capabilities = [\"update") {
		t.Errorf("got %s, want an empty rule for unused/, and the grant on which another policy has conditions", u.Narrower)
	}
	for _, c := range []struct {
		old, new           string
		refused, uncertain int
	}{
		{"", "", 0, 0},
		{`, "sudo"`, "", 1, 0},
		{"app/shop/*", "app/other/*", 1, 0},
		{"kv/bob/locked", "kv/bob/a", 1, 0},
		{`["create"]`, `["create"] allowed_parameters = { color = [] }`, 0, 0},
		{`["create"]`, `["create"] denied_parameters = { color = [] }`, 1, 0},
		{`["create"]`, `["create"] allowed_parameters = { color = ["red"] }`, 0, 1},
	} {
		if d := analyze(strings.Replace(u.Narrower, c.old, c.new, 1)).Draft; d.Refused != c.refused || d.Uncertain != c.uncertain {
			t.Errorf("%+v: got %+v", c, d)
		}
	}
}

func TestFilesWithoutANodeOrAHolderAreInconclusive(t *testing.T) {
	for _, u := range []Usage{{}, {Requests: 1, Gaps: []auditlog.Gap{{Node: "n3", Reason: auditlog.NoRecords}}}} {
		if u.checkCoverage(); !u.Inconclusive || len(u.Warnings) != 1 {
			t.Errorf("got %+v, want it inconclusive, with a warning", u)
		}
	}
}

func TestEachRefusalIsListed(t *testing.T) {
	const paths = 5000
	a := &analysis{refusals: map[[3]string]*Refusal{}}
	for i := range paths {
		a.addRefusal(Refusal{Path: fmt.Sprint("kv/", i)}, &audit.Auth{}, time.Time{})
	}
	if len(a.refusals) != paths {
		t.Errorf("got %d refusals, want %d", len(a.refusals), paths)
	}
}

func TestUsageInANamespaceCountsOnlyItsTokens(t *testing.T) {
	type obj = apitest.Obj
	const root = apitest.RootID
	s := apitest.NewAuditedServer(t)
	s.Enable("f", s.File)
	s.RaiseClusterVersion()
	red := audit.Namespace{ID: s.Post(root, "sys/namespaces/red", nil).Want(200).Text("data.id"), Path: "red/"}
	s.Post(root, "sys/namespaces/blue", nil).Want(200)
	for home, used := range map[string]string{"": "sys/mounts", "blue/": "sys/mounts", "red/": "sys/auth"} {
		s.Put(root, home+"sys/policies/acl/shop", obj{
			"policy": `path "sys/auth" { capabilities = ["read"] } path "sys/mounts" { capabilities = ["read"] }`,
		})
		id := s.Post(root, home+"auth/token/create", obj{"policies": "shop"}).Want(200).Text("auth.client_token")
		s.Get(id, home+used).Want(200)
	}
	files, err := auditlog.Open([]string{s.File}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	u, err := Analyze(t.Context(), files, Query{Name: "shop", Namespace: red, Read: func(path string, into any) (bool, error) {
		data := s.Get(root, red.Path+path).At("data")
		text, _ := json.Marshal(data)
		return data != nil, json.Unmarshal(text, into)
	}})
	if err != nil {
		t.Fatal(err)
	}
	if u.Requests != 1 || u.Rules[0].Requests != 1 || u.Rules[1].Requests != 0 || u.Unexplained != 0 {
		t.Errorf("got %+v, want one request, which the rule for sys/auth has allowed", u)
	}
}
