package migrationapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestSecretIDDoesNotReturnWithItsRoleOrMethod(t *testing.T) {
	for name, remove := range map[string]func(*pair){
		"role deleted":    func(p *pair) { p.Delete(root, "auth/m/role/r").Want(204) },
		"method disabled": func(p *pair) { p.Delete(root, "sys/auth/m").Want(204) },
		"method moved":    func(p *pair) { p.Post(root, "sys/remount", obj{"from": "auth/m", "to": "auth/n"}).Want(200) },
	} {
		t.Run(name, func(t *testing.T) {
			p, roleID := newRolePair(t)
			earlier, _ := p.oldSecretID(nil)
			remove(p)
			p.advance(time.Minute)
			p.Store.Leader = p.snapshot()
			p.Store.Replica = p.snapshot()
			p.Post(root, "sys/auth/m", obj{"type": "approle"})
			p.Post(root, "auth/m/role/r", obj{"role_id": roleID}).Want(204)
			appRoleLogin(p.Server, roleID, earlier).Want(400)
			later, _ := p.oldSecretID(nil)
			appRoleLogin(p.Server, roleID, later).Want(200)
		})
	}
}

func TestPasswordDoesNotReturnWithItsUserOrMethod(t *testing.T) {
	for _, path := range []string{"auth/people/users/bob", "sys/auth/people"} {
		t.Run(path, func(t *testing.T) {
			p := newUserPair(t)
			p.Delete(root, path).Want(204)
			p.Post(root, "sys/auth/people", obj{"type": "userpass"})
			for _, status := range []int{400, 200} { // the second write is the operator's, to an existing user
				p.Post(root, "auth/people/users/bob", obj{"adopt_password": true}).Want(204)
				p.Login("people", "pw").Want(status)
			}
		})
	}
}

// oldBob returns a token of bob at the old server that may create children, and his entity, which Grove has too.
func (p *pair) oldBob() (id, entity string) {
	for _, s := range []*apitest.Server{p.old, p.Server} {
		s.Post(root, "sys/policies/acl/maker", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
		s.Post(root, "auth/people/users/bob", obj{"password": "pw", "token_policies": "maker"}).Want(204)
	}
	r := p.old.Login("people", "pw").Want(200)
	entity = r.Text("auth.entity_id")
	p.Post(root, "sys/grove/migration/entity", obj{"id": entity, "name": "bob"}).Want(204)
	accessor := p.Get(root, "sys/auth/people").Text("data.accessor")
	p.Post(root, "identity/entity-alias", obj{"name": "bob", "canonical_id": entity, "mount_accessor": accessor}).Want(200)
	return r.Text("auth.client_token"), entity
}

func (p *pair) revokeByFilter(filter string) {
	p.Helper()
	p.Post(root, "sys/grove/tokens/revoke", obj{"filter": filter}).Want(200)
	p.advance(time.Second)
}

// bulkRevocations end the tokens of bob's logins, and then change what has selected them.
var bulkRevocations = map[string]func(p *pair, entity string){
	"prefix": func(p *pair, _ string) { p.Post(root, "sys/leases/revoke-prefix/auth/people", nil).Want(204) },
	"offboarding": func(p *pair, entity string) {
		p.Post(root, "sys/grove/entities/"+entity+"/offboard", nil).Want(200)
	},
	"name of the owner": func(p *pair, entity string) {
		p.revokeByFilter(`owner == "bob"`)
		p.Post(root, "identity/entity/id/"+entity, obj{"name": "robert"}).Want(204)
	},
	"group": func(p *pair, entity string) {
		p.Post(root, "identity/group", obj{"name": "staff", "member_entity_ids": entity}).Want(200)
		p.revokeByFilter(`group == "staff"`)
		p.Delete(root, "identity/group/name/staff").Want(204)
	},
	"holder": func(p *pair, _ string) {
		holder := p.Login("people", "pw").Want(200).Text("auth.client_token")
		p.Post(holder, "sys/grove/own/tokens/revoke", obj{"filter": `path contains "auth"`}).Want(200)
	},
}

func TestBulkRevocationBarsTokensThatAreNotAdoptedYet(t *testing.T) {
	for name, revoke := range bulkRevocations {
		t.Run(name, func(t *testing.T) {
			p := newUserPair(t)
			id, entity := p.oldBob()
			other := p.oldToken()
			p.down.Store(true)
			revoke(p, entity)
			p.down.Store(false)
			p.advance(time.Second)
			p.Get(id, lookupSelf).Want(403)
			p.Get(other, lookupSelf).Want(200)
			p.Get(p.old.Login("people", "pw").Text("auth.client_token"), lookupSelf).Want(200)
		})
	}
}

func TestBulkRevocationOfAdoptedTokensEndsTheirChildren(t *testing.T) {
	for name, revoke := range bulkRevocations {
		t.Run(name, func(t *testing.T) {
			p := newUserPair(t)
			id, entity := p.oldBob()
			other := p.oldToken()
			p.Get(id, lookupSelf).Want(200)
			p.Get(other, lookupSelf).Want(200)
			p.down.Store(name == "group") // this one is postponed
			revoke(p, entity)
			p.down.Store(false)
			if err := p.check(); err != nil {
				t.Fatal(err)
			}
			p.old.Post(id, "auth/token/create", nil).Want(403)
			p.old.Get(other, lookupSelf).Want(200)
		})
	}
}

func TestPrefixIsRevokedAtTheOldServerUnlessItCoversGrovesToken(t *testing.T) {
	p := newUserPair(t)
	id, _ := p.oldBob()
	child := p.old.Post(id, "auth/token/create", nil).Want(200).Text("auth.client_token")
	p.restrictOperator(`path "sys/leases/revoke-prefix/auth/*" { capabilities = ["update", "sudo"] }`)
	p.Post(root, "sys/leases/revoke-prefix/auth/people", nil).Advises("also revoked")
	p.old.Get(child, lookupSelf).Want(403)
	p.Post(root, "sys/leases/revoke-prefix/auth/token/create", nil).Advises("adopts no token that has a parent")
	p.old.Post(root, "auth/token/lookup", obj{"token": p.operator}).Want(200)
}

func TestOriginalOfAChosenIDIsNotAdopted(t *testing.T) {
	p := newPair(t)
	p.oldToken(obj{"id": "chosen"})
	p.Token(obj{"id": "chosen", "policies": "default"})
	p.Post("chosen", "auth/token/revoke-self", nil).Want(204)
	p.Get("chosen", lookupSelf).Want(403)
}

func TestDryRunWarnsOfTokensThatAreNotAdoptedYet(t *testing.T) {
	p := newPair(t)
	r := p.Post(root, "sys/grove/tokens/revoke", obj{"filter": `meta.team == "a"`, "dry_run": true}).Want(200)
	if !strings.Contains(string(r.Raw), "not adopted yet") {
		t.Errorf("got %s, want a warning", r.Raw)
	}
}

func TestCheckOfASecretIDGivesItsEntityNothing(t *testing.T) {
	p := newFullPair(t)
	roleID, secretID := p.old.CreateAppRole(obj{})
	p.CreateAppRole(obj{"role_id": roleID})
	own := appRoleLogin(p.Server, roleID, secretID).Want(200).Text("auth.entity_id")
	alias := obj{"alias_name": roleID, "alias_mount_accessor": p.old.Get(root, "sys/auth/m").Text("data.accessor")}
	twin := p.old.Post(root, "identity/lookup/entity", alias).Want(200).Is("data.policies", apitest.Arr{})
	if twin.Text("data.id") == own {
		t.Errorf("got the entity %s at both servers, want twins", own)
	}
	// Until a run merges the twins, tokens of the old server's entity are refused.
	p.Get(appRoleLogin(p.old, roleID, secretID).Text("auth.client_token"), lookupSelf).Want(403)
}
