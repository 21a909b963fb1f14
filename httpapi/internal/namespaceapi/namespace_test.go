package namespaceapi_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

type obj = apitest.Obj

const root = apitest.RootID

func newServer(t *testing.T) *apitest.Server {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	return s
}

func TestCreationNamesTemplatesThatMayReachIt(t *testing.T) {
	s := newServer(t)
	s.Post(root, "sys/namespaces/red", nil).Want(200)
	grant := func(path string) string {
		return fmt.Sprintf("path %q { capabilities = [\"read\"] }\n", strings.ReplaceAll(path, "$", "{{identity.entity.name}}"))
	}
	for _, tc := range []struct {
		policy, parent string
		slashes, want  bool
	}{
		{policy: grant("$/*"), want: true},
		{policy: grant("team-$/kv/app"), want: true},
		{policy: grant("$-$*"), want: true},
		{policy: grant("+/kv/$"), want: true},
		{policy: grant("$/$/*"), parent: "red/", want: true},
		{policy: grant("$/kv"), parent: "red/", slashes: true, want: true},
		{policy: grant("*") + strings.Replace(grant("$/*"), "read", "deny", 1), want: true},
		{policy: grant("$/kv/*"), parent: "red/"},
		{policy: grant("$")},
		{policy: grant("kv/$/*")},
		{policy: grant("$-prod/*")},
		{policy: grant("{{identity.entity.id}}/*")},
		{policy: strings.Replace(grant("$/*"), "read", "deny", 1)},
	} {
		s.Post(root, "sys/policies/acl/own", obj{"policy": tc.policy, "allow_slashes_in_identity_templates": tc.slashes})
		got := s.Post(root, tc.parent+"sys/namespaces/team-shop", nil).Want(200).Raw
		if strings.Contains(got, "grant access in the new namespace") != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
		s.Delete(root, tc.parent+"sys/namespaces/team-shop").Want(200)
	}
}

func TestOperatorIsWarnedOfSharedQuotas(t *testing.T) {
	s := newServer(t)
	wantWarning := func(path string, body obj, want bool) {
		t.Helper()
		got := s.Post(root, path, body)
		if text := got.Raw + got.Header.Get(wire.WarningHeader); got.Status >= 300 || strings.Contains(text, "share the quotas") != want {
			t.Errorf("%s %v: got %d %s, want a warning: %t", path, body, got.Status, got.Raw, want)
		}
	}
	wantWarning("sys/quotas/lease-count/all", obj{"max_leases": 200}, false)
	wantWarning("sys/namespaces/red", nil, true)
	wantWarning("red/sys/namespaces/dev", nil, false)
	wantWarning("sys/quotas/lease-count/all", obj{"max_leases": 300}, true)
	wantWarning("sys/quotas/lease-count/all", obj{"max_leases": 0, "max_leases_per_entity": 5}, false)
	wantWarning("sys/quotas/lease-count/own", obj{"max_leases": 300, "path": "auth/token"}, false)
	wantWarning("sys/namespaces/blue", nil, false)
	wantWarning("sys/quotas/rate-limit/all", obj{"rate": 1000}, true)
	wantWarning("sys/namespaces/green", nil, true)
}

func TestUUIDBelongsToOneNamespace(t *testing.T) {
	s := newServer(t)
	uuid := s.Post(root, "sys/namespaces/red", nil).Text("data.uuid")
	s.Get(root, "sys/namespaces/red").Is("data.uuid", uuid)
	s.Delete(root, "sys/namespaces/red")
	next := s.Post(root, "sys/namespaces/red", nil).Text("data.uuid")
	if next == uuid || !regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`).MatchString(next) {
		t.Errorf("got %q after %q, want another UUID", next, uuid)
	}
}
