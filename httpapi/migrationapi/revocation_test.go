package migrationapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// oldFamily returns a token of the old server, its accessor, and two of its children.
func (p *pair) oldFamily() (parent, accessor string, children [2]string) {
	parent = p.old.TokenWithPolicy(`path "auth/token/create" { capabilities = ["update"] }`,
		obj{"ttl": "1h", "no_default_policy": false})
	for i := range children {
		children[i] = p.old.Post(parent, "auth/token/create", obj{"policies": "default"}).Text("auth.client_token")
	}
	return parent, p.old.Get(parent, lookupSelf).Text("data.accessor"), children
}

func TestRevocationEndsTheChildrenAtTheOldServer(t *testing.T) {
	for _, by := range []string{"ID", "accessor", "ID after its adoption"} {
		for down, warning := range map[bool]string{false: "until the next check", true: "is sent again"} {
			t.Run(fmt.Sprintf("by %s, old server down %v", by, down), func(t *testing.T) {
				p := newFullPair(t)
				parent, accessor, children := p.oldFamily()
				p.Get(children[0], lookupSelf).Want(200)
				path, body := "auth/token/revoke", obj{"token": parent}
				if by == "accessor" {
					path, body = "auth/token/revoke-accessor", obj{"accessor": accessor}
				} else if by != "ID" {
					p.Get(parent, lookupSelf).Want(200)
				}
				p.down.Store(down)
				p.Post(root, path, body).Advises(warning)
				p.down.Store(false)
				p.Get(children[1], lookupSelf).Want(403)
				if err := p.check(); err != nil {
					t.Fatal(err)
				}
				p.Get(children[0], lookupSelf).Want(403)
				p.WantNotInLog(parent)
			})
		}
	}
}

func TestCheckSendsPostponedRevocationsOnce(t *testing.T) {
	p := newFullPair(t)
	parent, _, children := p.oldFamily()
	p.down.Store(true)
	p.Post(root, "auth/token/revoke", obj{"token": parent}).Want(204)
	p.down.Store(false)
	for _, want := range []int64{3, 1} {
		before := p.requests.Load()
		if err := p.check(); err != nil || p.requests.Load()-before != want {
			t.Fatalf("a check made %d requests with the error %v, want %d", p.requests.Load()-before, err, want)
		}
	}
	p.old.Get(children[0], lookupSelf).Want(403)
}

func TestRehearsalLeavesTheOldServerAlone(t *testing.T) {
	p := newFullPair(t)
	adopted := p.oldToken()
	p.Get(adopted, lookupSelf).Want(200)
	p.Store.Leader.BeginRehearsal()
	p.Store.Replica.BeginRehearsal()
	before := p.requests.Load()
	p.Post(adopted, "auth/token/renew-self", nil).Want(200)
	p.Post(root, "auth/token/revoke", obj{"token": adopted}).Advises("is sent again")
	if err := p.check(); err == nil || p.requests.Load() != before {
		t.Errorf("got %d requests and the error %v, want none and a refusal", p.requests.Load()-before, err)
	}
}

func TestCopyAsksTheOldServerAfterItsTakeover(t *testing.T) {
	p := newFullPair(t)
	adopted := p.oldToken()
	p.Get(adopted, lookupSelf).Want(200)
	for _, m := range []*fsm.Machine{p.Store.Leader, p.Store.Replica} {
		standby, err := m.Freeze().Thaw()
		if err != nil {
			t.Fatal(err)
		}
		m.MergePromoted(standby, fsm.Succession{Complete: true, Unfenced: true})
	}
	before := p.requests.Load()
	p.Post(root, "auth/token/revoke", obj{"token": adopted}).Advises("is sent again")
	if err := p.check(); err == nil || p.requests.Load() != before {
		t.Errorf("got %d requests and the error %v, want none and a refusal", p.requests.Load()-before, err)
	}
	p.Post(root, "sys/grove/take-over", nil).Want(204)
	if err := p.check(); err != nil {
		t.Fatal(err)
	}
	p.old.Get(adopted, lookupSelf).Want(403)
}

func TestRevocationThatIsNotPassedOn(t *testing.T) {
	p := newFullPair(t)
	parent, _, children := p.oldFamily()
	p.Post(root, "auth/token/revoke-orphan", obj{"token": parent}).Want(204).Advises()
	p.Get(children[0], lookupSelf).Want(200)
	before := p.requests.Load()
	p.Post(root, "auth/token/revoke", obj{"token": p.Token(nil)}).Want(204).Advises()
	p.Post(root, "sys/leases/revoke-prefix/sys/none", nil).Want(200).Advises()
	if n := p.requests.Load() - before; n != 0 {
		t.Errorf("the old server got %d requests, want none", n)
	}

	weak := p.old.TokenWithPolicy(`path "auth/token/lookup*" { capabilities = ["update"] }
		path "sys/policies/acl/*" { capabilities = ["read"] }`, obj{"ttl": "500h"})
	p.Post(root, adoptionPath, obj{"address": p.url, "token": weak, "duration": "1h"}).Advises("revoke-accessor")
	p.Post(root, "auth/token/revoke", obj{"token": p.oldToken()}).Want(204).Advises("is sent again")
}

func TestRevocationBetweenCopyAndAdoptionCounts(t *testing.T) {
	p := newUnstartedPair(t)
	p.Configure(apitest.AllEngines)
	p.old.Configure(apitest.AllEngines)
	roleID, byID := p.old.CreateAppRole(obj{})
	p.CreateAppRole(obj{"role_id": roleID})
	byAccessor, accessor := p.oldSecretID(nil)
	parent, _, children := p.oldFamily()
	p.Post(root, "sys/grove/migration/inventory", obj{"names": obj{"auth/m/": "old"}}).Want(204)
	p.Get(root, adoptionPath).Is("data.active", false).Is("data.address", "")

	p.Post(root, "auth/token/revoke", obj{"token": parent}).Want(204)
	p.Post(root, "auth/m/role/r/secret-id/destroy", obj{"secret_id": byID}).Want(204)
	p.Post(root, "auth/m/role/r/secret-id-accessor/destroy", obj{"secret_id_accessor": accessor}).Want(200)
	p.advance(time.Second)
	p.Store.Leader = p.snapshot()
	p.Store.Replica = p.snapshot()
	p.operator = root
	p.start()
	p.Get(parent, lookupSelf).Want(403)
	p.Get(children[0], lookupSelf).Want(403)
	appRoleLogin(p.Server, roleID, byID).Want(400)
	appRoleLogin(p.Server, roleID, byAccessor).Want(400)
	p.Get(p.oldToken(), lookupSelf).Want(200)
}

func TestBulkRevocationOutsideOfTheAdoptionWarns(t *testing.T) {
	const byPrefix = "sys/leases/revoke-prefix/auth/token/create"
	p := newUnstartedPair(t)
	p.Post(root, "sys/grove/migration/inventory", obj{"names": obj{"auth/m/": "old"}}).Want(204)
	p.Post(root, byPrefix, nil).Advises("adopts no token that has a parent")

	p.advance(time.Second)
	p.operator = root
	p.start()
	p.advance(time.Hour)
	p.Get(p.oldToken(), lookupSelf).Want(200)
	p.Delete(root, holdPath).Want(204)
	p.Get(p.oldToken(obj{"no_parent": false}), lookupSelf).Want(200)
	p.Delete(root, adoptionPath)
	p.Post(root, byPrefix, nil).Advises("The adoption has ended")
	p.start()
	p.Get(root, adoptionPath).Is("data.hold", true)
}

func TestRefusedRevocationIsKeptAndReported(t *testing.T) {
	p := newFullPair(t)
	parent, _, children := p.oldFamily()
	p.down.Store(true)
	p.Post(root, "auth/token/revoke", obj{"token": parent}).Want(204)
	p.down.Store(false)
	weak := p.old.TokenWithPolicy(`path "auth/token/lookup*" { capabilities = ["read", "update"] }
		path "sys/policies/acl/*" { capabilities = ["read"] }`, obj{"ttl": "500h"})
	p.Post(root, adoptionPath, obj{"address": p.url, "token": weak, "duration": "1h"}).Advises("revoke-accessor")
	if err := p.check(); err == nil || !strings.Contains(err.Error(), "revoke-accessor") {
		t.Errorf("got %v, want the refusal of the revocation", err)
	}
	p.start()
	if err := p.check(); err != nil {
		t.Fatal(err)
	}
	p.old.Get(children[0], lookupSelf).Want(403)
}

func TestFirstCopyDoesNotEndASimultaneousAdoption(t *testing.T) {
	p := newPair(t)
	late := &fsm.ConfigureAdoption{Config: fsm.AdoptionConfig{Address: fsm.NoAdoptionAddress}}
	if r, err := p.Store.Propose(p.Context(), late); err != nil || r.Err() != nil {
		t.Fatal(err, r.Err())
	}
	p.Get(root, adoptionPath).Is("data.active", true).Is("data.address", p.url)
}
