package httpapi

import (
	"strings"
	"testing"
)

const explainPath = "sys/grove/explain"

// TestExplainAgreesWithEveryRoute compares the explanation with the statuses that TestAccess
// verifies.
func TestExplainAgreesWithEveryRoute(t *testing.T) {
	t.Parallel()
	s, names := accessServer(t)
	weak, strong := s.token(obj{"policies": arr{"default"}}), s.tokenWithPolicy(everythingButSudo)
	capabilities := map[string]string{"GET": "read", "HEAD": "read", "POST": "update", "DELETE": "delete", "LIST": "list"}
	for _, tc := range accesses {
		method, path, _ := strings.Cut(names.Replace(tc.request), " ")
		path, _, _ = strings.Cut(path, "?")
		if tc.most == 401 {
			continue // the request lacks the credentials of an OAuth2 client
		}
		for id, status := range map[string]int{weak: tc.byDefault, strong: tc.most} {
			got := s.post(rootID, explainPath, obj{"token": id, "path": path, "capability": capabilities[method]}).want(200)
			if got.at("data.allowed") != (status != 401 && status != 403) {
				t.Errorf("%s has status %d, but the explanation is %s", tc.request, status, got.raw)
			}
		}
	}
}

func TestExplainNamesTheRule(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.post(rootID, "sys/auth/people", obj{"type": "userpass"}).want(204)
	s.put(rootID, "sys/policies/acl/wide", obj{"policy": everythingButSudo + `
		path "app/secret" { capabilities = ["read"] }`}).want(204)
	s.put(rootID, "sys/policies/acl/narrow", obj{"policy": `path "app/secret" { capabilities = ["deny"] }
		path "auth/people/users/Admin" { capabilities = ["read"] }
		path "auth/token/create" { capabilities = ["update"], required_parameters = ["ttl"] }
		path "sys/wrapping/wrap" { capabilities = ["update"], min_wrapping_ttl = "1m" }
		path "app/form" { capabilities = ["update"], denied_parameters = {"a" = []} }`}).want(204)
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
		got := s.post(rootID, explainPath, merged(obj{"policies": "wide,narrow", "capability": tc.capability, "path": tc.path}, tc.more))
		got.want(200).is("data.reason", tc.reason).is("data.allowed", tc.reason == "granted")
		for _, r := range got.at("data.rules").([]any) {
			rule := r.(map[string]any)
			if rule["decides"] != (rule["policy"] == tc.policy && rule["line"] == tc.line) {
				t.Errorf("%s %s: got %v, want only line %v of %s to decide", tc.capability, tc.path, rule, tc.line, tc.policy)
			}
		}
	}
}

func TestExplainLockedToken(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.raiseClusterVersion()
	id := s.token(obj{"meta": obj{"team": "a"}})
	s.post(rootID, "sys/grove/locks/a", obj{"filter": `meta.team == "a"`, "reason": "audit"}).want(200)
	s.post(rootID, explainPath, obj{"token": id, "capability": "read", "path": "x"}).is("data.allowed", false).is("data.reason", "locked")
}

func TestExplainRevealsOnlyReadableObjects(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	id := s.tokenWithPolicy(`path "sys/grove/explain" { capabilities = ["update"] }
		path "sys/policies/acl/team-*" { capabilities = ["read"] }`)
	ask := func(subject obj) *answer {
		return s.post(id, explainPath, merged(obj{"capability": "read", "path": "x"}, subject))
	}
	ask(obj{"policies": "team-a"}).is("data.reason", "no_rule").warns(`policy "team-a" does not exist, and grants nothing`)
	ask(obj{"policies": "team-a,Default"}).refused(403, "read on sys/policies/acl/default")
	ask(obj{"accessor": "x"}).refused(403, "update on auth/token/lookup-accessor")
	ask(obj{"token": rootID}).refused(403, "update on auth/token/lookup")
	ask(obj{"token": rootID, "policies": "team-a"}).refused(400, "only one of")
	ask(obj{"policy": "team-a"}).refused(400, "unknown field")
}
