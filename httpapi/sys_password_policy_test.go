package httpapi

import (
	"encoding/base64"
	"strings"
	"testing"
)

func TestPasswordPolicies(t *testing.T) {
	t.Parallel()
	const path, text = "sys/policies/password/team/Short", `length = 8 rule "charset" { charset = "abc" min-chars = 2 }`
	s := newServer(t)
	s.call("LIST", rootID, "sys/policies/password", nil).want(404)
	s.get(rootID, path).refused(404, "policy does not exist")
	s.get(rootID, path+"/generate").refused(404, "policy does not exist")
	s.put(rootID, path, obj{"policy": text}).want(204)
	s.post(rootID, "sys/policies/password/b64", obj{"policy": base64.StdEncoding.EncodeToString([]byte(text))}).want(204)
	s.call("LIST", rootID, "sys/policies/password", nil).want(200).is("data.keys", arr{"b64", "team/Short"})
	for _, p := range []string{path, "sys/policies/password/b64"} {
		s.get(rootID, p).want(200).is("data.policy", text)
		if got := s.get(rootID, p+"/generate").want(200).text("data.password"); len(got) != 8 || strings.Trim(got, "abc") != "" {
			t.Errorf("got the password %q, want 8 of abc", got)
		}
	}
	s.put(rootID, path, obj{}).refused(400, "missing policy")
	s.put(rootID, path, obj{"policy": `length = 3`}).refused(400, "between 4 and 100 characters")
	s.put(rootID, path, obj{"policy": `length = 8 rule "charset" { charset = "a" min-chars = 9 }`}).refused(400, "require at least 9 characters but 8 is specified")
	s.put(rootID, "sys/policies/password/"+strings.Repeat("x", 1024), obj{"policy": text}).refused(400, "a storage key has 1 to 1024 bytes")
	s.get(rootID, path).want(200).is("data.policy", text)
	for range 2 {
		s.call("DELETE", rootID, path, nil).want(204)
	}
	s.get(rootID, path).want(404)
}

// TestPasswordPolicyOfConnection: a connection names its policy, and says when that cannot be used.
func TestPasswordPolicyOfConnection(t *testing.T) {
	t.Parallel()
	s := newServer(t, allEngines)
	s.post(rootID, "sys/mounts/db", obj{"type": "database"}).want(204)
	config := obj{
		"plugin_name": "redis-database-plugin", "host": "db.example", "port": 6379, "username": "u", "password": "p", "verify_connection": false, "password_policy": "short",
	}
	if got := s.put(rootID, "db/config/x", config).want(200).raw; !strings.Contains(got, `password policy \"short\" does not exist`) {
		t.Errorf("got %s, want a warning", got)
	}
	s.put(rootID, "sys/policies/password/short", obj{"policy": `length = 8 rule "charset" { charset = "abc" }`}).want(204)
	s.put(rootID, "db/config/x", config).want(204)
	s.get(rootID, "db/config/x").want(200).is("data.password_policy", "short")
}
