package migrationapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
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
		p.Post(root, "sys/leases/revoke-prefix/database", nil).Want(200)
	}
	p.advance(time.Minute)
	child := p.oldChild(parent)
	p.Get(child, lookupSelf).Refused(503, held)
	p.Delete(root, holdPath).Want(204)
	p.Get(child, lookupSelf).Want(200)
	p.Get(parent, lookupSelf).Want(403)
}

// newMergedRolePair is newRolePair for tokens of the role, whose entity Grove must have.
func newMergedRolePair(t *testing.T) (p *pair, roleID, earlier string) {
	p, roleID = newRolePair(t)
	for _, s := range []*apitest.Server{p.old, p.Server} {
		s.Post(root, "sys/policies/acl/maker", obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`})
	}
	p.old.Post(root, "auth/m/role/r", obj{"token_policies": "maker"}).Want(204)
	id, _ := p.oldSecretID(nil)
	login := appRoleLogin(p.old, roleID, id).Want(200)
	p.Post(root, "sys/grove/migration/entity", obj{"id": login.Text("auth.entity_id"), "name": "r"}).Want(204)
	p.advance(time.Minute)
	return p, roleID, login.Text("auth.client_token")
}

func TestUseThatIsSpentAgainAfterAFailedDestructionGivesNoToken(t *testing.T) {
	p, roleID, earlier := newMergedRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 20})
	destructions := 0
	p.before = func(r *http.Request) {
		destroys := strings.HasSuffix(r.URL.Path, "/destroy")
		if destroys {
			destructions++
		}
		p.down.Store(destroys && destructions > 1) // the first tests the right
	}
	appRoleLogin(p.Server, roleID, id).Want(200).Advises("keeps its uses")
	p.advance(time.Minute)
	twice := appRoleLogin(p.old, roleID, id).Want(200).Text("auth.client_token")
	p.Get(twice, lookupSelf).Refused(503, held)
	p.Get(p.oldToken(), lookupSelf).Want(200)

	p.before = nil
	p.down.Store(false)
	p.Get(twice, lookupSelf).Want(403)
	p.Get(earlier, lookupSelf).Want(200)
	p.Get(p.oldToken(obj{"no_parent": false}), lookupSelf).Refused(503, held) // it may be a child of twice
	p.advance(2 * time.Minute)
	other, _ := p.oldSecretID(nil)
	p.Get(appRoleLogin(p.old, roleID, other).Text("auth.client_token"), lookupSelf).Want(200)
}

func TestUseThatIsSpentDuringTheFirstLoginGivesNoToken(t *testing.T) {
	p, roleID, _ := newMergedRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 2})
	var twice [2]string
	p.before = func(r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/destroy") {
			return
		}
		p.before = nil
		for i := range twice {
			twice[i] = appRoleLogin(p.old, roleID, id).Want(200).Text("auth.client_token")
		}
		p.Get(twice[0], lookupSelf).Want(200)
	}
	appRoleLogin(p.Server, roleID, id).Want(200)
	p.Get(twice[1], lookupSelf).Want(403)
	if p.check() == nil {
		t.Error("the check has ended the hold, although the tokens live at the old server")
	}
	p.Get(twice[0], lookupSelf).Want(403)
}

func TestOrderlyAdoptionOfASecretIDBarsNoToken(t *testing.T) {
	p, roleID, _ := newMergedRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 3})
	before := appRoleLogin(p.old, roleID, id).Want(200).Text("auth.client_token")
	appRoleLogin(p.Server, roleID, id).Want(200)
	p.mustCheck()
	p.Get(root, adoptionPath).Is("data.hold", false)
	p.Get(before, lookupSelf).Want(200)
}

func TestLoginJustBeforeTheDestructionGivesNoToken(t *testing.T) {
	p, roleID, _ := newMergedRolePair(t)
	p.old.Clock = p.old.Clock.Add(time.Minute) // the windows do not depend on Grove's clock
	other, _ := p.oldSecretID(nil)
	oldLogin := func(id string) string { return appRoleLogin(p.old, roleID, id).Want(200).Text("auth.client_token") }
	var innocent, twice []string
	for range 2 {
		id, _ := p.oldSecretID(obj{"num_uses": 20})
		innocent = append(innocent, oldLogin(other))
		p.advance(time.Millisecond)
		destructions := 0
		p.before = func(r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "/destroy") {
				if destructions++; destructions == 2 { // the first tests the right
					p.advance(time.Second)
					twice = append(twice, oldLogin(id))
				}
			}
		}
		appRoleLogin(p.Server, roleID, id).Want(200)
		p.advance(2 * time.Minute)
	}
	p.before = nil
	for _, id := range twice {
		p.Get(id, lookupSelf).Want(403)
	}
	for _, id := range append(innocent, oldLogin(other)) {
		p.Get(id, lookupSelf).Want(200)
	}
}

func TestSlowLoginAtTheOldServerCountsNoUseTwice(t *testing.T) {
	// The old server counts the use of a login during one of Grove's requests, and issues the token later.
	for _, c := range []struct {
		during string
		uses   int
	}{{"/login", 3}, {"/destroy", 3}, {"/login", 20}, {"/destroy", 20}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			p, roleID, _ := newMergedRolePair(t)
			id, _ := p.oldSecretID(obj{"num_uses": c.uses})
			other, _ := p.oldSecretID(nil)
			var stored, counted bool
			p.before = func(r *http.Request) {
				if stored = stored || strings.HasSuffix(r.URL.Path, "/login"); stored && strings.HasSuffix(r.URL.Path, c.during) {
					p.before = nil
					use := appRoleLogin(p.old, roleID, id)
					if counted = use.Status == 200; counted {
						p.old.Post(use.Text("auth.client_token"), revokeSelf, nil).Want(204)
					}
				}
			}
			appRoleLogin(p.Server, roleID, id).Want(200)
			if !counted {
				return // Grove has left no use
			}
			p.mustCheck()
			p.advance(time.Minute)
			slow := appRoleLogin(p.old, roleID, other).Want(200).Text("auth.client_token")
			child := p.oldChild(slow)
			p.Get(slow, lookupSelf).Want(403)
			p.Get(child, lookupSelf).Refused(503, held) // the last sweep is older than both
			if p.check() == nil {
				t.Error("the check has ended the hold, although the token lives at the old server")
			}
			p.Get(child, lookupSelf).Refused(503, held)
		})
	}
}

func TestOpenWindowHoldsOnlyTheChildrenOfBarredTokens(t *testing.T) {
	p, roleID, _ := newMergedRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 20})
	other, _ := p.oldSecretID(nil)
	appRoleLogin(p.Server, roleID, id).Want(200)
	p.advance(time.Second)
	p.Get(p.oldToken(obj{"no_parent": false}), lookupSelf).Want(200) // this node's sweep finds nothing

	p.advance(time.Second)
	child := p.oldChild(appRoleLogin(p.old, roleID, other).Want(200).Text("auth.client_token"))
	p.advance(2 * time.Minute)
	if p.check() == nil {
		t.Error("the check has ended the hold, although the barred token lives at the old server")
	}
	p.Get(child, lookupSelf).Refused(503, held)
}

func TestNodeThatStopsBeforeTheDestructionCountsNoUseTwice(t *testing.T) {
	p, roleID, earlier := newMergedRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 2})
	var atStop *fsm.Machine
	p.before = func(r *http.Request) {
		if atStop == nil && strings.HasSuffix(r.URL.Path, "/login") { // the first request after Grove's own login
			atStop = p.snapshot()
			p.down.Store(true)
		}
	}
	appRoleLogin(p.Server, roleID, id).Want(200)
	p.Store.Leader = atStop
	p.Store.Replica = p.snapshot()
	p.down.Store(false)
	p.advance(time.Minute)
	twice := appRoleLogin(p.old, roleID, id).Want(200).Text("auth.client_token")
	if p.check() == nil {
		t.Error("the check has ended the hold, although the token lives at the old server")
	}
	appRoleLogin(p.old, roleID, id).Want(400)
	p.Get(twice, lookupSelf).Want(403)
	p.Get(earlier, lookupSelf).Want(200)
	appRoleLogin(p.Server, roleID, id).Want(200)
	appRoleLogin(p.Server, roleID, id).Want(400)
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
