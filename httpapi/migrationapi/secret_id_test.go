package migrationapi_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestSecretIDThatTheOldServerRefusesIsNotAdopted(t *testing.T) {
	gates := map[string]func(p *pair, roleID, entity string){
		"disabled entity": func(p *pair, _, entity string) {
			p.old.Post(root, "identity/entity/id/"+entity, obj{"disabled": true}).Want(204)
		},
		"second factor": func(p *pair, _, entity string) {
			method := p.old.Post(root, "identity/mfa/method/totp", obj{"issuer": "old"}).Text("data.method_id")
			enforcement := obj{"mfa_method_ids": method, "identity_entity_ids": entity}
			p.old.Post(root, "identity/mfa/login-enforcement/e", enforcement)
		},
		"lockout": func(p *pair, roleID, _ string) {
			for range 6 {
				appRoleLogin(p.old, roleID, "a guess")
			}
		},
	}
	for gate, shut := range gates {
		for kind, terms := range map[string]obj{"unlimited": {}, "limited": {"num_uses": 2}} {
			t.Run(gate+", "+kind, func(t *testing.T) {
				p, roleID := newRolePair(t)
				first, _ := p.oldSecretID(nil)
				entity := appRoleLogin(p.old, roleID, first).Want(200).Text("auth.entity_id")
				p.old.Post(root, "auth/m/role/r/custom-secret-id", apitest.Merged(terms, obj{"secret_id": "own"})).Want(200)
				shut(p, roleID, entity)
				appRoleLogin(p.Server, roleID, "own").Want(400)
				p.Post(root, "auth/m/role/r/secret-id/lookup", obj{"secret_id": "own"}).Want(204)
			})
		}
	}
}

// restrictOperator leaves Grove's token at the old server only lookups and the given rules.
func (p *pair) restrictOperator(rules string) {
	p.operator = p.old.TokenWithPolicy(rules+`
		path "auth/token/*" { capabilities = ["update"] }
		path "auth/m/role/r/role-id" { capabilities = ["read"] }
		path "auth/m/role/r/secret-id/lookup" { capabilities = ["update"] }`, obj{"ttl": "500h"})
	p.start()
}

func TestCheckByLoginCostsNoUseAndLeavesNoToken(t *testing.T) {
	p, roleID := newRolePair(t)
	p.restrictOperator("")
	tokens := p.old.Get(root, "auth/token/accessors?list=true").At("data.keys")
	id, _ := p.oldSecretID(obj{"num_uses": 2})
	for _, status := range []int{200, 200, 400} {
		appRoleLogin(p.Server, roleID, id).Want(status)
	}
	p.old.Get(root, "auth/token/accessors?list=true").Is("data.keys", tokens)
	appRoleLogin(p.old, roleID, id).Want(400)
}

func TestFirstLoginThatLosesARaceGetsAnotherUse(t *testing.T) {
	p, roleID := newRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 2})
	p.before = func(*http.Request) {
		p.before = nil
		appRoleLogin(p.Server, roleID, id).Want(200)
	}
	appRoleLogin(p.Server, roleID, id).Want(200)
	appRoleLogin(p.Server, roleID, id).Want(400)
}

func TestRoleIDReadsBackWithItsSpaces(t *testing.T) {
	p, _ := newRolePair(t)
	for _, path := range []string{"auth/m/role/r", "auth/m/role/r/role-id"} {
		for _, written := range []string{" Ab ", "Ab"} {
			p.Post(root, path, obj{"role_id": written}).Want(204)
			p.Post(root, "auth/m/role/r", obj{"token_ttl": "1h"}).Want(204)
			p.Get(root, "auth/m/role/r/role-id").Is("data.role_id", written)
			id := p.Post(root, "auth/m/role/r/secret-id", nil).Text("data.secret_id")
			appRoleLogin(p.Server, " Ab ", id).Want(200)
			appRoleLogin(p.Server, "Ab", id).Want(200)
		}
	}
}

func TestChangeInGroveDuringAFirstLoginStopsIt(t *testing.T) {
	const role = "auth/m/role/r"
	for name, change := range map[string]func(p *pair, id, accessor string){
		"destruction": func(p *pair, id, _ string) {
			p.Post(root, role+"/secret-id/destroy", obj{"secret_id": id}).Want(204)
		},
		"destruction by accessor": func(p *pair, _, accessor string) {
			p.Post(root, role+"/secret-id-accessor/destroy", obj{"secret_id_accessor": accessor}) // warns unless it is stored
		},
		"deletion of the role": func(p *pair, _, _ string) { p.Delete(root, role).Want(204) },
		"end of the adoption":  func(p *pair, _, _ string) { p.Delete(root, adoptionPath).Want(204) },
	} {
		for kind, terms := range map[string]obj{"unlimited": {}, "limited": {"num_uses": 3}} {
			if name == "end of the adoption" && kind == "limited" {
				continue // the old server no longer has the uses, so they stay
			}
			t.Run(name+", "+kind, func(t *testing.T) {
				p, roleID := newRolePair(t)
				id, accessor := p.oldSecretID(terms)
				p.before = func(r *http.Request) {
					if strings.HasSuffix(r.URL.Path, "/login") { // the last question
						p.before = nil
						change(p, id, accessor)
					}
				}
				for range 2 {
					appRoleLogin(p.Server, roleID, id).Want(400)
				}
			})
		}
	}
}
