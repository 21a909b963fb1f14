package sysapi_test

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestPasswordPolicies(t *testing.T) {
	t.Parallel()
	const path, text = "sys/policies/password/team/Short", `length = 8 rule "charset" { charset = "abc" min-chars = 2 }`
	s := apitest.NewServer(t)
	s.Call("LIST", rootID, "sys/policies/password", nil).Want(404)
	s.Get(rootID, path).Refused(404, "policy does not exist")
	s.Get(rootID, path+"/generate").Refused(404, "policy does not exist")
	s.Put(rootID, path, obj{"policy": text}).Want(204)
	s.Post(rootID, "sys/policies/password/b64", obj{"policy": base64.StdEncoding.EncodeToString([]byte(text))}).Want(204)
	s.Call("LIST", rootID, "sys/policies/password", nil).Want(200).Is("data.keys", arr{"b64", "team/Short"})
	for _, p := range []string{path, "sys/policies/password/b64"} {
		s.Get(rootID, p).Want(200).Is("data.policy", text)
		if got := s.Get(rootID, p+"/generate").Want(200).Text("data.password"); len(got) != 8 || strings.Trim(got, "abc") != "" {
			t.Errorf("got the password %q, want 8 of abc", got)
		}
	}
	s.Put(rootID, path, obj{}).Refused(400, "missing policy")
	s.Put(rootID, path, obj{"policy": `length = 3`}).Refused(400, "between 4 and 100 characters")
	s.Put(rootID, path, obj{"policy": `length = 8 rule "charset" { charset = "a" min-chars = 9 }`}).Refused(400, "require at least 9 characters but 8 is specified")
	s.Put(rootID, "sys/policies/password/"+strings.Repeat("x", 1024), obj{"policy": text}).Refused(400, "a storage key has 1 to 1024 bytes")
	s.Get(rootID, path).Want(200).Is("data.policy", text)
	for range 2 {
		s.Call("DELETE", rootID, path, nil).Want(204)
	}
	s.Get(rootID, path).Want(404)
}

// TestPasswordPolicyOfConnection: a connection names its policy, and says when that cannot be used.
func TestPasswordPolicyOfConnection(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Post(rootID, "sys/mounts/db", obj{"type": "database"}).Want(204)
	config := obj{
		"plugin_name": "redis-database-plugin", "host": "db.example", "port": 6379, "username": "u", "password": "p", "verify_connection": false, "password_policy": "short",
	}
	if got := s.Put(rootID, "db/config/x", config).Want(200).Raw; !strings.Contains(got, `password policy \"short\" does not exist`) {
		t.Errorf("got %s, want a warning", got)
	}
	s.Put(rootID, "sys/policies/password/short", obj{"policy": `length = 8 rule "charset" { charset = "abc" }`}).Want(204)
	s.Put(rootID, "db/config/x", config).Want(204)
	s.Get(rootID, "db/config/x").Want(200).Is("data.password_policy", "short")
}
