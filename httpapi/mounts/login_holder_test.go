package mounts_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestMachinesActOnEachOthersTokensOnlyByAGrant(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.RaiseClusterVersion()
	defaultPolicy := s.Get(rootID, "sys/policies/acl/default").Text("data.policy")
	for method, c := range loginCases(s) {
		s.Post(rootID, "sys/auth/"+method, obj{"type": method}).Want(204)
		for _, a := range c.set {
			s.Post(rootID, "auth/"+method+"/"+a.path, a.body)
		}
		isPerson := slices.Contains([]string{"userpass", "ldap", "github"}, method)
		for rules, reaches := range map[string]bool{
			"": isPerson,
			rule("*", "sudo") + rule("sys/grove/own/e*", "read"): isPerson,
			rule("sys/grove/own/entity", "read"):                 true,
			rule("sys/grove/own/entity", "deny"):                 false,
		} {
			s.Put(rootID, "sys/policies/acl/default", obj{"policy": defaultPolicy + rules}).Want(204)
			login := func() *apitest.Response {
				return s.Post("", "auth/"+method+"/"+c.passing.path, c.passing.body).Want(200)
			}
			first, second := login(), login().Text("auth.client_token")
			id, target := first.Text("auth.client_token"), obj{"accessor": first.Text("auth.accessor")}

			sees := s.Get(second, "sys/grove/own/tokens/"+first.Text("auth.accessor")).Status == 200
			s.Post(second, "sys/grove/own/locks/l", target)
			locks := s.Get(id, "sys/grove/own/tokens").Status != 200
			s.Post(second, "sys/grove/own/tokens/revoke", obj{"filter": `path contains "login"`})
			revokes := s.UsesLeft(id) < 0
			if sees != reaches || locks != reaches || revokes != reaches {
				t.Errorf("%s with %q: a second login sees the first: %v, locks it: %v, revokes it: %v, want %v", method, rules, sees, locks, revokes, reaches)
			}
		}
	}
}

func TestMachinesOfAnUpgradedClusterWaitForTheSwitch(t *testing.T) {
	t.Parallel()
	c := newCompany(t, fsm.SwitchesVersion-1)
	c.Put(rootID, "sys/policies/acl/default", obj{"policy": rule("sys/grove/own/*", "read")})
	target := "sys/grove/own/tokens/" + c.login("basic", obj{}).Text("auth.accessor")
	job := c.token("basic", obj{})
	c.RaiseClusterVersion()
	c.Get(job, target).Want(200)
	if affected := c.Get(rootID, "sys/grove/switches/machines/affected"); !strings.Contains(affected.Raw, "auth/jwt/") {
		t.Errorf("got %s, want the login method", affected.Raw)
	}
	c.Post(rootID, "sys/grove/switches/machines", obj{"enforce": true}).Want(204)
	if r := c.Get(job, target); r.Status == 200 {
		t.Errorf("got %s, want the token of another job to be unknown", r.Raw)
	}
}
