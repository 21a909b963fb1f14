package migrationapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	holdPath = "sys/grove/migration/hold"
	held     = "may stem from a credential that is revoked here"
)

// oldChild returns a child that a token has at the old server.
func (p *pair) oldChild(parent string) string {
	p.Helper()
	return p.old.Post(parent, "auth/token/create", obj{"policies": "default"}).Want(200).Text("auth.client_token")
}

func (p *pair) mustCheck() {
	p.Helper()
	if err := p.check(); err != nil {
		p.Fatal(err)
	}
}

// restoreAfter takes a snapshot, calls do, and restores the snapshot.
func (p *pair) restoreAfter(do func()) {
	backup := p.snapshot()
	do()
	backup.MergeClusterState(p.Store.Leader)
	p.Store.Leader = backup
	p.Store.Leader = p.snapshot()
	p.Store.Replica = p.snapshot()
}

func TestChildOfAnUnadoptedMatchIsNotAdopted(t *testing.T) {
	// The old server's tokens are revoked only if they certainly match.
	needsOperator := map[string]bool{"prefix": true, "group": true, "name of the owner": true}
	for name, revoke := range bulkRevocations {
		t.Run(name, func(t *testing.T) {
			p := newUserPair(t)
			parent, entity := p.oldBob()
			bystander := p.oldToken(obj{"no_parent": false})
			p.advance(time.Minute)
			p.down.Store(true)
			revoke(p, entity)
			p.down.Store(false)
			p.advance(time.Minute)
			child := p.oldChild(parent)
			p.Get(root, adoptionPath).Is("data.hold", true)
			p.Get(p.oldToken(), lookupSelf).Want(200)
			if needsOperator[name] {
				p.Get(child, lookupSelf).Refused(503, held)
				accessor := p.old.Get(parent, lookupSelf).Want(200).Text("data.accessor")
				if err := p.check(); err == nil || !strings.Contains(err.Error(), accessor) {
					t.Errorf("got %v, want an error that names %s", err, accessor)
				}
				p.old.Post(root, "auth/token/revoke-accessor", obj{"accessor": accessor}).Want(204)
				p.mustCheck()
			}
			p.Get(child, lookupSelf).Want(403)
			p.Get(bystander, lookupSelf).Want(200)
			p.Get(root, adoptionPath).Is("data.hold", false)
		})
	}
}

func TestCheckEndsAdoptedChildOfAnUnadoptedMatch(t *testing.T) {
	p := newFullPair(t)
	_, accessor, children := p.oldFamily()
	p.Get(children[0], lookupSelf).Want(200)
	p.advance(time.Minute)
	p.revokeByFilter(`accessor == "` + accessor + `"`)
	p.mustCheck()
	p.Get(children[0], lookupSelf).Want(403)
}

func TestSweepLeavesDoubtsToTheOperator(t *testing.T) {
	for name, filter := range map[string]func(parent string) string{
		"ancestor":   func(parent string) string { return `ancestor == "` + parent + `"` },
		"last use":   func(string) string { return `last_used > "1m" and "root" not in policies` },
		"root token": func(string) string { return `"root" in policies and display_name == "token-old"` },
	} {
		t.Run(name, func(t *testing.T) {
			p := newFullPair(t)
			parent, accessor, _ := p.oldFamily()
			oldRoot := p.oldToken(obj{"policies": "root", "display_name": "old"})
			p.advance(2 * time.Minute)
			p.revokeByFilter(filter(accessor))
			p.advance(time.Minute)
			child := p.oldChild(parent)
			p.Get(child, lookupSelf).Refused(503, held)
			p.old.Get(oldRoot, lookupSelf).Want(200)
			p.Delete(root, holdPath).Want(204)
			p.Get(child, lookupSelf).Want(200)
			p.mustCheck()
		})
	}
}

func TestChildOfARevocationThatWasNotPassedOnIsNotAdopted(t *testing.T) {
	byID := func(p *pair, id string) { p.Post(root, "auth/token/revoke", obj{"token": id}).Want(204) }
	for name, revoke := range map[string]func(p *pair, id string){
		"by itself in an outage": func(p *pair, id string) { p.Post(id, "auth/token/revoke-self", nil).Want(204) },
		"before a restore":       func(p *pair, id string) { p.restoreAfter(func() { byID(p, id) }) },
		"between two adoptions": func(p *pair, id string) {
			p.Delete(root, adoptionPath).Want(204)
			byID(p, id)
			p.down.Store(false)
			p.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newFullPair(t)
			parent, _, children := p.oldFamily()
			p.down.Store(true)
			revoke(p, parent)
			p.down.Store(false)
			p.Get(children[0], lookupSelf).Want(403)
		})
	}
}

func TestRefusedRevocationHoldsChildrenUntilTheOperatorRepeatsIt(t *testing.T) {
	p := newPair(t) // Grove's token may not revoke
	parent, accessor, children := p.oldFamily()
	bystander := p.oldToken(obj{"no_parent": false})
	p.Post(root, "auth/token/revoke-accessor", obj{"accessor": accessor}).Want(200)
	p.Get(children[0], lookupSelf).Refused(503, held)
	p.Get(p.oldToken(), lookupSelf).Want(200)
	p.old.Post(root, "auth/token/revoke", obj{"token": parent}).Want(204)
	p.mustCheck()
	p.Get(bystander, lookupSelf).Want(200)
}

func TestForgottenRevocationsHoldChildren(t *testing.T) {
	p := newFullPair(t)
	parent, _, _ := p.oldFamily()
	for range 1025 {
		p.Post(root, "sys/leases/revoke-prefix/sys/none", nil).Want(200)
	}
	p.advance(time.Minute)
	child := p.oldChild(parent)
	p.Get(child, lookupSelf).Refused(503, held)
	p.Delete(root, holdPath).Want(204)
	p.Get(child, lookupSelf).Want(200)
	p.Get(parent, lookupSelf).Want(403)
}

func TestClockOfOldServerEscapesNoBar(t *testing.T) {
	p, roleID := newRolePair(t)
	p.old.Clock = p.old.Clock.Add(time.Minute)
	id := p.oldToken(obj{"meta": obj{"team": "a"}})
	secretID, _ := p.oldSecretID(nil)
	p.revokeByFilter(`meta.team == "a"`)
	p.Delete(root, "auth/m/role/r").Want(204)
	p.Post(root, "auth/m/role/r", obj{"role_id": roleID}).Want(204)
	p.Get(id, lookupSelf).Want(403)
	appRoleLogin(p.Server, roleID, secretID).Want(400)
	p.Get(p.oldToken(obj{"meta": obj{"team": "a"}}), lookupSelf).Want(200)
}

func TestIDsThatWereChosenBeforeTheFirstCopyAreNotAdopted(t *testing.T) {
	p := newUnstartedPair(t)
	p.Configure(apitest.AllEngines)
	p.old.Configure(apitest.AllEngines)
	roleID, _ := p.old.CreateAppRole(obj{})
	p.CreateAppRole(obj{"role_id": roleID})
	for _, s := range []*apitest.Server{p.old, p.Server} {
		s.Token(obj{"id": "chosen", "policies": "default"})
		s.Post(root, "auth/m/role/r/custom-secret-id", obj{"secret_id": "chosen", "num_uses": 1}).Want(200)
	}
	p.operator = root
	p.start()
	p.Post("chosen", "auth/token/revoke-self", nil).Want(204)
	p.Get("chosen", lookupSelf).Want(403)
	appRoleLogin(p.Server, roleID, "chosen").Want(200)
	appRoleLogin(p.Server, roleID, "chosen").Want(400)
}
