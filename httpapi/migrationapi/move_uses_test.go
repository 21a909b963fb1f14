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

const secretIDLookup = "auth/m/role/r/secret-id/lookup"

// loginsLeft logs in until the server refuses, and counts the tokens.
func loginsLeft(s *apitest.Server, roleID, secretID string) (n int) {
	for appRoleLogin(s, roleID, secretID).Status == 200 {
		n++
	}
	return n
}

// beforeRequest calls do before the nth request that Grove sends to the old server from now on.
func (p *pair) beforeRequest(n int, do func()) {
	p.before = func(*http.Request) {
		if n--; n == 0 {
			p.before = nil
			do()
		}
	}
}

// requestsOfAFirstLogin is more than the number of questions that move three uses.
const requestsOfAFirstLogin = 20

func TestClientThatLogsInAtBothServersHasEachUseOnce(t *testing.T) {
	for request := 1; request <= requestsOfAFirstLogin; request++ {
		for _, racing := range []int{1, 3} {
			t.Run(fmt.Sprintf("%d logins before request %d", racing, request), func(t *testing.T) {
				p, roleID := newRolePair(t)
				id, _ := p.oldSecretID(obj{"num_uses": 3})
				atOld := 0
				p.beforeRequest(request, func() {
					for range racing {
						if appRoleLogin(p.old, roleID, id).Status == 200 {
							atOld++
						}
					}
				})
				inGrove := loginsLeft(p.Server, roleID, id)
				if atOld += loginsLeft(p.old, roleID, id); atOld+inGrove != 3 {
					t.Errorf("got %d tokens of the old server and %d of Grove, want 3 in all", atOld, inGrove)
				}
				p.Post(root, secretIDLookup, obj{"secret_id": id}).Want(204)
			})
		}
	}
}

func TestOutageDuringAFirstLoginLosesNoUse(t *testing.T) {
	for request := 1; request <= requestsOfAFirstLogin; request++ {
		t.Run(fmt.Sprint("from request ", request), func(t *testing.T) {
			p, roleID := newRolePair(t)
			id, _ := p.oldSecretID(obj{"num_uses": 3})
			p.beforeRequest(request, func() { p.down.Store(true) })
			during := loginsLeft(p.Server, roleID, id)
			p.down.Store(false)
			if after := loginsLeft(p.Server, roleID, id); during+after != 3 {
				t.Errorf("got %d tokens during the outage and %d after it, want 3 in all", during, after)
			}
			appRoleLogin(p.old, roleID, id).Want(400)
		})
	}
}

func TestMoveOfANodeThatStopsIsTakenOver(t *testing.T) {
	p, roleID := newRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 3})
	var atStop *fsm.Machine
	p.before = func(r *http.Request) {
		if atStop == nil && strings.HasSuffix(r.URL.Path, "/revoke-self") { // one use is spent, and not stored
			atStop = p.snapshot()
			p.down.Store(true)
		}
	}
	appRoleLogin(p.Server, roleID, id)
	p.Store.Leader = atStop
	p.Store.Replica = p.snapshot()
	p.down.Store(false)
	p.advance(15*time.Second - 50*time.Millisecond) // the next login waits for the rest, and the clock stands still
	if got := loginsLeft(p.Server, roleID, id); got != 2 {
		t.Errorf("got %d tokens, want the 2 uses that the old server still had", got)
	}
}

func TestManyUsesMoveInPortions(t *testing.T) {
	p, roleID := newRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 10})
	p.before = func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/login") {
			p.advance(1500 * time.Millisecond) // so a portion has three uses: the slowest, and two in three seconds
		}
	}
	wantUses := func(s *apitest.Server, n int) {
		t.Helper()
		s.Post(root, secretIDLookup, obj{"secret_id": id}).Is("data.secret_id_num_uses", n)
	}
	appRoleLogin(p.Server, roleID, id).Want(200)
	wantUses(p.Server, 9)
	wantUses(p.old, 7)
	p.Get(root, dependentsPath).Is("data.secret_ids.count", 2) // with the one that came with the role
	appRoleLogin(p.old, roleID, id).Want(200)

	p.Delete(root, adoptionPath)
	if got := loginsLeft(p.Server, roleID, id); got != 2 {
		t.Errorf("got %d tokens after the end of the adoption, want the other 2 of the first portion", got)
	}
	p.start()
	if got := loginsLeft(p.Server, roleID, id); got != 6 {
		t.Errorf("got %d tokens in the next adoption, want the 6 that the old server had", got)
	}
}

func TestLimitedSecretIDThatExcludesGroveIsTriedOnce(t *testing.T) {
	p, roleID := newRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 3, "cidr_list": "192.0.2.0/24"})
	p.Remote = "192.0.2.1:1"
	appRoleLogin(p.Server, roleID, id).Want(400)
	if got := p.Get(root, adoptionPath).Text("data.node_last_problem"); !strings.Contains(got, "issue a new one") {
		t.Errorf("got the problem %q, want the advice to issue a new secret ID", got)
	}
	p.Get(root, dependentsPath).Is("data.secret_ids.count", 2) // with the one that came with the role
	p.advance(time.Hour)
	p.before = func(r *http.Request) { t.Errorf("got a request for %s, want none", r.URL.Path) }
	appRoleLogin(p.Server, roleID, id).Want(400)
}

func TestLaterPortionAtAClosedGateCostsNoUse(t *testing.T) {
	p, roleID := newRolePair(t)
	id, _ := p.oldSecretID(obj{"num_uses": 4})
	entity := appRoleLogin(p.old, roleID, id).Want(200).Text("auth.entity_id")
	logins := 0
	p.before = func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/login") {
			logins++
		}
		p.down.Store(logins == 2)
	}
	appRoleLogin(p.Server, roleID, id).Want(200)
	p.before = func(r *http.Request) {
		if p.down.Store(false); strings.HasSuffix(r.URL.Path, "/login") {
			t.Error("got a login at the old server, whose entity is disabled")
		}
	}
	p.old.Post(root, "identity/entity/id/"+entity, obj{"disabled": true}).Want(204)
	appRoleLogin(p.Server, roleID, id).Want(400)
	p.Post(root, secretIDLookup, obj{"secret_id": id}).Is("data.secret_id_num_uses", 2)
}

func TestTokensThatCannotRevokeThemselvesDoNotStayBehind(t *testing.T) {
	p, roleID := newRolePair(t)
	p.old.Post(root, "auth/m/role/r", obj{"token_no_default_policy": true, "token_policies": "none"})
	id, _ := p.oldSecretID(obj{"num_uses": 3})
	before := p.old.Get(root, "auth/token/accessors?list=true").At("data.keys")
	appRoleLogin(p.Server, roleID, id).Want(200)
	p.old.Get(root, "auth/token/accessors?list=true").Is("data.keys", before)
}
