package apitest

import (
	"bytes"
	"fmt"
	"maps"
	"testing"

	"github.com/tokengrove/grove/httpapi"
)

// Token makes a child of root and returns its ID.
func (s *Server) Token(body Obj) string {
	s.Helper()
	return s.Post(RootID, "auth/token/create", body).Want(200).Text("auth.client_token")
}

// TokenWithPolicy makes a token that has one policy with the given text.
func (s *Server) TokenWithPolicy(text string, more ...Obj) string {
	s.Helper()
	name := fmt.Sprintf("p%d", len(s.Store.Log))
	if a := s.Put(RootID, "sys/policies/acl/"+name, Obj{"policy": text}); a.Status != 200 { // 200 has warnings
		a.Want(204)
	}
	return s.Token(Merged(Obj{"policies": Arr{name}, "no_default_policy": true}, more...))
}

// Merged returns a new object with the fields of body and more. A later one wins.
func Merged(body Obj, more ...Obj) Obj {
	merged := Obj{}
	maps.Copy(merged, body)
	for _, part := range more {
		maps.Copy(merged, part)
	}
	return merged
}

// UsesLeft returns the remaining uses of a token, or -1 if it is dead.
func (s *Server) UsesLeft(id string) int {
	s.Helper()
	a := s.Post(RootID, "auth/token/lookup", Obj{"token": id})
	if a.Status != 200 {
		return -1
	}
	n, _ := a.At("data.num_uses").(float64)
	return int(n)
}

// WantUses checks the remaining uses of a token. -1 means that it is dead.
func (s *Server) WantUses(id string, want int) {
	s.Helper()
	if got := s.UsesLeft(id); got != want {
		s.Errorf("%d uses left, want %d", got, want)
	}
}

// WantNotInLog checks that no entry of the Raft log contains one of the secrets.
func (s *Server) WantNotInLog(secrets ...string) {
	s.Helper()
	for i, entry := range s.Store.entries {
		for _, secret := range secrets {
			if bytes.Contains(entry, []byte(secret)) {
				s.Errorf("entry %d of the log contains %q", i+1, secret)
			}
		}
	}
}

// Batch makes a batch token as the token with id and returns its ID.
func (s *Server) Batch(id string, body Obj) string {
	s.Helper()
	b := Merged(Obj{"type": "batch", "ttl": "10m"}, body)
	return s.Post(id, "auth/token/create", b).Want(200).Text("auth.client_token")
}

// ChildOf makes a child of a token and returns its ID.
func (s *Server) ChildOf(parent string, body Obj) string {
	s.Helper()
	return s.Post(parent, "auth/token/create", body).Want(200).Text("auth.client_token")
}

// EverythingButSudo is the policy of the third caller.
const EverythingButSudo = `path "*" { capabilities = ["create", "read", "update", "patch", "delete", "list"] }`

// The lock that LockTeam writes, and the refusal of its tokens.
const (
	TeamLockPath = "sys/grove/locks/team"
	TeamFilter   = `meta.team == "a"`
	TeamRefusal  = `permission denied: token is locked by "team": incident 7`
)

// NewLockServer returns a server whose cluster version allows locks.
func NewLockServer(t *testing.T, change ...func(*httpapi.Config)) *Server {
	t.Helper()
	s := NewServer(t, change...)
	s.RaiseClusterVersion()
	return s
}

// TeamToken makes a token that TeamFilter matches.
func (s *Server) TeamToken(more ...Obj) string {
	s.Helper()
	return s.Token(Merged(Obj{"policies": Arr{"default"}, "meta": Obj{"team": "a"}, "ttl": "100h"}, more...))
}

// LockTeam locks the tokens that TeamFilter selects.
func (s *Server) LockTeam(more ...Obj) *Response {
	s.Helper()
	return s.Post(RootID, TeamLockPath, Merged(Obj{"filter": TeamFilter, "reason": "incident 7"}, more...))
}
