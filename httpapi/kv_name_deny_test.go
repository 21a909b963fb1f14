package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestDenyOfANameHoldsInVersion2(t *testing.T) {
	s := newServerWithEngines(t)
	s.Post(rootID, "old/team/admin", obj{"a": "b"}).Want(204)
	s.Post(rootID, "sys/mounts/old/tune", obj{"options": obj{"version": "2"}})
	const path = "old/data/team/admin"
	for _, c := range []struct {
		rules   []string
		allowed bool
	}{
		{[]string{"old/* read", "old/team/admin deny"}, false},
		{[]string{"* read", "old/team/* deny"}, false},
		{[]string{"old/data/* read", "old/te* deny"}, false},
		{[]string{"old/+/team/* read", "old/team/admin deny"}, false},
		{[]string{"old/data/* read", "old/+/admin deny"}, false},
		{[]string{"old/data/team/* read", "old/team/* deny"}, false},
		{[]string{path + " read", "old/team/admin deny"}, false},
		{[]string{"old/* read", "old/team/{{identity.entity.name}} deny"}, false},
		{[]string{"old/* read", "old/team/* deny", "old/team/ad* create"}, false},
		{[]string{"old/* read", "old/team/* deny", "old/team/admin list"}, false},
		{[]string{"old/* read", "old/team/* deny", "old/team/admin read"}, false},

		{[]string{"old/* read", "old/team/other deny"}, true},
		{[]string{"old/data/* read", "old/* deny"}, true},
		{[]string{"old/data/* read", "* deny"}, true},
		{[]string{path + " read", "old/team/* deny"}, true},
		{[]string{"old/+/team/ad* read", "old/team/* deny"}, true},
		{[]string{path + " read", "old/team/* deny", "old/team/ad* create"}, true},
	} {
		id := s.TokenWithPolicy(stanzas(c.rules...))
		question := obj{"token": id, "capability": "read", "path": path}
		capabilities := s.Post(rootID, "sys/capabilities", obj{"token": id, "path": path}).Want(200).At("data.capabilities")
		review := s.Get(rootID, "sys/grove/access/holders?capability=read&path="+path).Want(200).Raw
		accessor := s.Post(rootID, "auth/token/lookup", obj{"token": id}).Text("data.accessor")
		for door, got := range map[string]bool{
			"read":         s.Get(id, path).Status == 200,
			"capabilities": fmt.Sprint(capabilities) == "[read]",
			"explain":      s.Post(rootID, explainPath, question).Want(200).At("data.allowed") == true,
			"check":        s.Get(id, "sys/grove/authorize?capability=read&path="+path).Status == 200,
			"review":       strings.Contains(review, accessor),
		} {
			if got != c.allowed {
				t.Errorf("%q, %s: got allowed: %v, want %v", c.rules, door, got, c.allowed)
			}
		}
		s.Post(rootID, "auth/token/revoke", obj{"token": id})
	}
}

func TestDenyOfANameHoldsOnEveryRoute(t *testing.T) {
	s := newServerWithEngines(t)
	s.Post(rootID, "sys/grove/switches/delegation", obj{"enforce": true})
	for _, name := range []string{"team/admin", "open"} {
		s.Post(rootID, "secret/data/"+name, obj{"data": obj{"a": "b"}}).Want(200)
	}
	s.Put(rootID, "sys/policies/acl/all", obj{"policy": stanzas("secret/* create,read,update,delete,list", "auth/token/create update")})
	s.Put(rootID, "sys/policies/acl/not", obj{"policy": stanzas("secret/team/* deny")}).Want(204)
	parent := s.Token(obj{"policies": arr{"all", "not"}})
	for holder, id := range map[string]string{
		"policy":  parent,
		"ceiling": s.Post(parent, "auth/token/create", obj{"policies": arr{"all"}}).Want(200).Text("auth.client_token"),
		"inline":  s.Token(obj{"policies": arr{"all"}, "deny": "secret/team/*"}),
	} {
		t.Log("the deny of a", holder)
		for _, section := range []string{"data", "metadata", "subkeys"} {
			s.Get(id, "secret/"+section+"/team/admin").Want(403)
			s.Get(id, "secret/"+section+"/open").Want(200)
		}
		for _, section := range []string{"data", "delete", "undelete", "destroy"} {
			s.Post(id, "secret/"+section+"/team/admin", obj{"versions": arr{1}, "data": obj{}}).Want(403)
		}
		s.List(id, "secret/metadata/team").Want(403)
		s.List(id, "secret/detailed-metadata/team").Want(403)
		s.List(id, "secret/metadata?recursive=true").Want(200).Is("data.keys", []string{"open"})
		s.Post(id, "sys/grove/kv/copy", obj{"from": "secret/team/", "to": "secret/copy/"}).Want(403)
		s.Post(id, "sys/capabilities-self", obj{"path": "secret/data/team/admin"}).Is("data.capabilities", []string{"deny"})
		s.Post(rootID, explainPath, obj{"token": id, "capability": "read", "path": "secret/data/team/admin"}).Is("data.allowed", false)
	}
}

func TestDenyOfANameNeedsVersion2(t *testing.T) {
	s := newServerWithEngines(t)
	s.Post(rootID, "old/data/admin", obj{"a": "b"}).Want(204)
	s.Get(s.TokenWithPolicy(stanzas("old/* read", "old/admin deny")), "old/data/admin").Want(200)
}

func TestDenyOfANameHoldsInNamespaces(t *testing.T) {
	s := newServerWithEngines(t)
	s.Post(rootID, "sys/namespaces/dev", nil).Want(200)
	s.Post(rootID, "dev/sys/mounts/kv", obj{"type": "kv-v2"}).Want(204)
	s.Post(rootID, "dev/sys/policies/acl/p", obj{"policy": stanzas("kv/* read", "kv/admin deny")}).Want(204)
	member := s.Post(rootID, "dev/auth/token/create", obj{"policies": arr{"p"}}).Want(200).Text("auth.client_token")
	for _, id := range []string{member, s.TokenWithPolicy(stanzas("dev/kv/* read", "dev/kv/admin deny"))} {
		s.Get(id, "dev/kv/data/admin").Want(403)
		s.Get(id, "dev/kv/data/other").Want(404)
	}
}

func TestPreviewShowsTheSecretsOfADeniedName(t *testing.T) {
	s := newServerWithEngines(t)
	s.Put(rootID, "sys/policies/acl/p", obj{"policy": stanzas("secret/data/* read", "secret/admin deny")}).Want(204)
	s.Token(obj{"policies": arr{"p"}})
	preview := s.Put(rootID, "sys/policies/acl/p", obj{"policy": stanzas("secret/data/* read"), "dry_run": true}).Want(200).Raw
	if !strings.Contains(preview, "secret/data/admin") {
		t.Errorf("got %s, want a gain of secret/data/admin", preview)
	}
}
