package httpapi_test

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// TestPolicyNameIsNoList: a policy name with zero bytes does not share a cache entry with a list of
// policies, in either order of use.
func TestPolicyNameIsNoList(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"forged", "admin"} {
		t.Run(first, func(t *testing.T) {
			t.Parallel()
			s := apitest.NewServer(t)
			s.Put(rootID, "sys/policies/acl/admin", obj{"policy": `path "sys/policies/acl/*" { capabilities = ["read"] }`}).Want(204)
			s.Post(rootID, "auth/token/roles/r", obj{"allowed_policies_glob": "*", "disallowed_policies": "admin"}).Want(204)
			forged := s.Post(rootID, "auth/token/create/r", obj{"policies": arr{"admin\x00default"}, "no_default_policy": true}).Want(200).Text("auth.client_token")
			admin := s.Token(obj{"policies": arr{"admin"}})
			if first == "admin" {
				s.Get(admin, "sys/policies/acl/admin").Want(200)
			}
			s.Get(forged, "sys/policies/acl/admin").Refused(403, "permission denied")
			s.Get(admin, "sys/policies/acl/admin").Want(200)
		})
	}
}

// TestSlashEvadesNoDeny: a trailing slash does not bypass a deny rule for a prefix.
func TestSlashEvadesNoDeny(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	for _, path := range []string{"sys/leases/revoke-prefix/", "sys/revoke-force/"} {
		id := s.TokenWithPolicy(`path "` + path + `*" { capabilities = ["update", "sudo"] } path "` + path + `auth/ldap" { capabilities = ["deny"] }`)
		s.Put(id, path+"auth/ldap", nil).Refused(403, "permission denied")
		s.Put(id, path+"auth/ldap/", nil).Refused(403, "permission denied")
		s.Put(id, path+"auth/token/create/", nil).Want(204)
	}
}

// TestFirstRequestsAfterARestart: an empty replica, which has no salt yet, does not refuse valid
// tokens.
func TestFirstRequestsAfterARestart(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	limited, other := s.Token(obj{"num_uses": 9, "policies": arr{"default"}}), s.Token(obj{"policies": arr{"default"}})
	for _, id := range []string{limited, other} {
		s.Store.Restart()
		s.Get(id, "auth/token/lookup-self").Want(200)
		s.Store.Restart()
		s.Post(id, "auth/token/renew-self", nil).Want(200)
		s.Store.Restart()
		s.Get("hvs.unknown", "auth/token/lookup-self").Want(403)
	}
}

// TestSelfLookupNeedsNoReplica: a use-limited token's self-lookup shows the charge even if the replica
// has not applied it. Each lookup takes one command and no barrier, and apply detects the used-up
// token.
func TestSelfLookupNeedsNoReplica(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	id := s.Token(obj{"num_uses": 3, "policies": arr{"default"}})
	s.Store.Lagging, s.Store.Barriers = true, 0
	for left := 2; left >= 0; left-- {
		s.Get(id, "auth/token/lookup-self").Want(200).Is("data.num_uses", left)
	}
	if s.Store.Barriers != 0 {
		t.Errorf("%d barriers for reads that are charged", s.Store.Barriers)
	}
	s.Get(id, "auth/token/lookup-self").Want(403)
	uses := 0
	for _, c := range s.Store.Log {
		if _, ok := c.(*fsm.UseToken); ok {
			uses++
		}
	}
	if uses != 4 {
		t.Errorf("%d commands, want 4", uses)
	}
}
