package httpapi_test

import (
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const explainPath = "sys/grove/explain"

// TestExplainAgreesWithEveryRoute compares the explanation with the statuses that TestAccess
// verifies.
func TestExplainAgreesWithEveryRoute(t *testing.T) {
	t.Parallel()
	s, names := accessServer(t)
	weak, strong := s.Token(obj{"policies": arr{"default"}}), s.TokenWithPolicy(apitest.EverythingButSudo)
	capabilities := map[string]string{"GET": "read", "HEAD": "read", "POST": "update", "PATCH": "patch", "DELETE": "delete", "LIST": "list"}
	for _, tc := range accesses {
		method, path, _ := strings.Cut(names.Replace(tc.request), " ")
		path, _, _ = strings.Cut(path, "?")
		if tc.most == 401 {
			continue // the request lacks the credentials of an OAuth2 client
		}
		for id, status := range map[string]int{weak: tc.byDefault, strong: tc.most} {
			got := s.Post(rootID, explainPath, obj{"token": id, "path": path, "capability": capabilities[method]}).Want(200)
			if got.At("data.allowed") != (status != 401 && status != 403) {
				t.Errorf("%s has status %d, but the explanation is %s", tc.request, status, got.Raw)
			}
			s.Post(id, whyPath, obj{"path": path, "capability": capabilities[method]}).Is("data.allowed", got.At("data.allowed"))
		}
	}
}

func TestExplainNamesTheRule(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Post(rootID, "sys/auth/people", obj{"type": "userpass"}).Want(204)
	s.Put(rootID, "sys/policies/acl/wide", obj{"policy": apitest.EverythingButSudo + `
		path "app/secret" { capabilities = ["read"] }`}).Want(204)
	s.Put(rootID, "sys/policies/acl/narrow", obj{"policy": `path "app/secret" { capabilities = ["deny"] }
		path "auth/people/users/Admin" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update"], required_parameters = ["ttl"] }
		path "sys/wrapping/wrap" { capabilities = ["update"], min_wrapping_ttl = "1m" }
		path "app/form" { capabilities = ["update"], denied_parameters = {"a" = []} }`}).Want(200)
	for _, tc := range []struct {
		capability, path string
		more             obj
		reason, policy   string
		line             float64
	}{
		{"read", "app/other", nil, "granted", "wide", 1},
		{"read", "app/secret", nil, "deny", "narrow", 1},
		{"read", "app/SECRET", nil, "other_spelling", "wide", 1},
		{"update", "app/form", nil, "conditional", "narrow", 5},
		{"delete", "auth/people/users/ADMIN", nil, "missing_capability", "narrow", 2},
		{"read", "sys/audit", nil, "missing_sudo", "wide", 1},
		{"sudo", "sys/audit", nil, "missing_capability", "wide", 1},
		{"update", "auth/token/create", nil, "parameters", "narrow", 3},
		{"update", "auth/token/create", obj{"parameters": obj{"ttl": 1}}, "granted", "narrow", 3},
		{"update", "sys/wrapping/wrap", nil, "wrapping", "narrow", 4},
		{"update", "sys/wrapping/wrap", obj{"wrap_ttl": "2m"}, "granted", "narrow", 4},
	} {
		got := s.Post(rootID, explainPath, apitest.Merged(obj{"policies": "wide,narrow", "capability": tc.capability, "path": tc.path}, tc.more))
		got.Want(200).Is("data.reason", tc.reason).Is("data.allowed", tc.reason == "granted")
		for _, r := range got.At("data.rules").([]any) {
			rule := r.(map[string]any)
			if rule["decides"] != (rule["policy"] == tc.policy && rule["line"] == tc.line) {
				t.Errorf("%s %s: got %v, want only line %v of %s to decide", tc.capability, tc.path, rule, tc.line, tc.policy)
			}
		}
	}
}

func TestExplainLockedToken(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	id := s.Token(obj{"meta": obj{"team": "a"}})
	s.Post(rootID, "sys/grove/locks/a", obj{"filter": `meta.team == "a"`, "reason": "audit"}).Want(200)
	s.Post(rootID, explainPath, obj{"token": id, "capability": "read", "path": "x"}).Is("data.allowed", false).Is("data.reason", "locked")
}

func TestExplainRevealsOnlyReadableObjects(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.TokenWithPolicy(`path "sys/grove/explain" { capabilities = ["update"] }
		path "sys/policies/acl/team-*" { capabilities = ["read"] }`)
	ask := func(subject obj) *apitest.Response {
		return s.Post(id, explainPath, apitest.Merged(obj{"capability": "read", "path": "x"}, subject))
	}
	ask(obj{"policies": "team-a"}).Is("data.reason", "no_rule").Warns(`policy "team-a" does not exist, and grants nothing`)
	ask(obj{"policies": "team-a,Default"}).Refused(403, "read on sys/policies/acl/default")
	ask(obj{"accessor": "x"}).Refused(403, "update on auth/token/lookup-accessor")
	ask(obj{"token": rootID}).Refused(403, "update on auth/token/lookup")
	ask(obj{"token": rootID, "policies": "team-a"}).Refused(400, "only one of")
	ask(obj{"policy": "team-a"}).Refused(400, "unknown field")
}
