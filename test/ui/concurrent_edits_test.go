package ui

import (
	"strings"
	"testing"
)

func TestEditorsKeepConcurrentChanges(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	u := s.signIn(s.Root)
	s.api("POST", "sys/auth/staff", obj{"type": "userpass"})
	for _, name := range []string{"rate", "moved"} {
		s.api("POST", "sys/quotas/rate-limit/"+name, obj{"path": "app/" + name, "rate": 10, "interval": "1m"})
	}
	s.api("POST", "sys/quotas/lease-count/count", obj{"path": "auth/staff", "max_leases": 10})
	entity := s.api("POST", "identity/entity", obj{"name": "amy", "policies": []string{"admin"}}).Text("data", "id")
	const totp = "identity/mfa/method/totp"
	method := s.api("POST", totp, obj{"issuer": "shop", "skew": 0}).Text("data", "method_id")
	const enforcement = "identity/mfa/login-enforcement/staff"
	s.api("POST", enforcement, obj{"mfa_method_ids": []string{method}, "auth_method_types": []string{"userpass", "jwt"}})

	for _, c := range []struct {
		page, path string
		other      obj     // written while the form is open
		typed      entries // into the form
		want       []string
	}{
		{
			"/ui/quotas/rate-limit/edit?name=rate", "sys/quotas/rate-limit/rate",
			obj{"rate": 5}, entries{"block_interval": "2m"},
			[]string{`"rate":5,`, `"block_interval":120,`, `"interval":60,`, `"app/rate"`},
		},
		{
			"/ui/quotas/rate-limit/edit?name=moved", "sys/quotas/rate-limit/moved",
			obj{"rate": 5}, entries{"path": "app/new"},
			[]string{`"rate":5,`, `"interval":60,`, `"app/new"`},
		},
		{
			"/ui/quotas/lease-count/edit?name=count", "sys/quotas/lease-count/count",
			obj{"max_leases": 5}, entries{"max_leases_per_entity": "2"},
			[]string{`"max_leases":5,`, `"max_leases_per_entity":2,`},
		},
		{
			"/ui/quotas/config", "sys/quotas/config",
			obj{"enable_rate_limit_audit_logging": true}, entries{"rate_limit_exempt_paths": ""},
			[]string{`"enable_rate_limit_audit_logging":true`, `"rate_limit_exempt_paths":[]`},
		},
		{
			"/ui/entities/" + entity + "/edit", "identity/entity/id/" + entity,
			obj{"policies": []string{"reader"}}, entries{"metadata": "team=shop"},
			[]string{`"policies":["reader"]`, `"team":"shop"`},
		},
		{
			"/ui/mfa/method?id=" + method, totp + "/" + method,
			obj{"issuer": "shop", "skew": 0, "max_validation_attempts": 3}, entries{"digits": "8"},
			[]string{`"max_validation_attempts":3,`, `"digits":8,`, `"skew":0,`},
		},
		{
			"/ui/mfa/enforcement?name=staff", enforcement,
			obj{"mfa_method_ids": []string{method}, "auth_method_types": []string{"ldap"}},
			entries{"identity_entity_ids": entity},
			[]string{`"auth_method_types":["ldap"]`, entity, method},
		},
	} {
		page := u.get(c.page).want(200)
		s.api("POST", c.path, c.other)
		u.submit(page, nil).want(200, "There were no changes to save")
		u.submit(page, c.typed).want(200)
		got := s.stored(c.path)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %s, want %s in it", c.page, got, want)
			}
		}
	}
}
