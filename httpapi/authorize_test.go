package httpapi

import (
	"testing"

	"github.com/tokengrove/grove/fsm"
)

// TestPolicyNameIsNoList: a policy name with zero bytes does not share a cache entry with a list of
// policies, in either order of use.
func TestPolicyNameIsNoList(t *testing.T) {
	t.Parallel()
	for _, first := range []string{"forged", "admin"} {
		t.Run(first, func(t *testing.T) {
			t.Parallel()
			s := newServer(t)
			s.put(rootID, "sys/policies/acl/admin", obj{"policy": `path "sys/policies/acl/*" { capabilities = ["read"] }`}).want(204)
			s.post(rootID, "auth/token/roles/r", obj{"disallowed_policies": "admin"}).want(204)
			forged := s.post(rootID, "auth/token/create/r", obj{"policies": arr{"admin\x00default"}, "no_default_policy": true}).want(200).text("auth.client_token")
			admin := s.token(obj{"policies": arr{"admin"}})
			if first == "admin" {
				s.get(admin, "sys/policies/acl/admin").want(200)
			}
			s.get(forged, "sys/policies/acl/admin").refused(403, "permission denied")
			s.get(admin, "sys/policies/acl/admin").want(200)
		})
	}
}

// TestSlashEvadesNoDeny: a trailing slash does not bypass a deny rule for a prefix.
func TestSlashEvadesNoDeny(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for _, path := range []string{"sys/leases/revoke-prefix/", "sys/revoke-force/"} {
		id := s.tokenWithPolicy(`path "` + path + `*" { capabilities = ["update", "sudo"] } path "` + path + `auth/ldap" { capabilities = ["deny"] }`)
		s.put(id, path+"auth/ldap", nil).refused(403, "permission denied")
		s.put(id, path+"auth/ldap/", nil).refused(403, "permission denied")
		s.put(id, path+"auth/other/", nil).want(200)
	}
}

// TestFirstRequestsAfterARestart: an empty replica, which has no salt yet, does not refuse valid
// tokens.
func TestFirstRequestsAfterARestart(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	limited, other := s.token(obj{"num_uses": 9, "policies": arr{"default"}}), s.token(obj{"policies": arr{"default"}})
	for _, id := range []string{limited, other} {
		s.store.restart()
		s.get(id, "auth/token/lookup-self").want(200)
		s.store.restart()
		s.post(id, "auth/token/renew-self", nil).want(200)
		s.store.restart()
		s.get("hvs.unknown", "auth/token/lookup-self").want(403)
	}
}

// TestSelfLookupNeedsNoReplica: a limited token's self-lookup shows the charge even if the replica
// has not applied it. Each lookup takes one command and no barrier, and apply detects the used-up
// token.
func TestSelfLookupNeedsNoReplica(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	id := s.token(obj{"num_uses": 3, "policies": arr{"default"}})
	s.store.lagging, s.store.barriers = true, 0
	for left := 2; left >= 0; left-- {
		s.get(id, "auth/token/lookup-self").want(200).is("data.num_uses", left)
	}
	if s.store.barriers != 0 {
		t.Errorf("%d barriers for reads that are charged", s.store.barriers)
	}
	s.get(id, "auth/token/lookup-self").want(403)
	uses := 0
	for _, c := range s.store.log {
		if _, ok := c.(*fsm.UseToken); ok {
			uses++
		}
	}
	if uses != 4 {
		t.Errorf("%d commands, want 4", uses)
	}
}
