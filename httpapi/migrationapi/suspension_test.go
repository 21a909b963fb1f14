package migrationapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/adoption"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/request"
)

const (
	suspended  = "may descend from a revoked one"
	revokeSelf = "auth/token/revoke-self"
)

// family has tokens of the old server. All but parent are adopted, and all but orphan have a parent there.
type family struct {
	*pair
	parent, accessor, child          string
	older, younger, ordinary, orphan string // older and younger than parent, and not its children
}

func newFamily(t *testing.T) *family {
	f := &family{pair: newFullPair(t)}
	maker := obj{"policy": `path "auth/+/create" { capabilities = ["update"] }`}
	f.Post(root, "sys/policies/acl/maker", maker)
	f.old.Post(root, "sys/policies/acl/maker", maker)
	plain := obj{"no_parent": false, "policies": "default", "ttl": "20h"}
	f.older, f.ordinary = f.oldToken(plain), f.oldToken(plain)
	f.advance(time.Millisecond)
	f.parent = f.oldToken(obj{"policies": "maker", "ttl": "20h"})
	f.accessor = f.old.Get(f.parent, lookupSelf).Text("data.accessor")
	f.child = f.old.Post(f.parent, "auth/token/create", obj{"ttl": "20h"}).Want(200).Text("auth.client_token")
	f.younger, f.orphan = f.oldToken(plain), f.oldToken(plain, obj{"no_parent": true})
	f.want(200, f.older, f.ordinary, f.child, f.younger, f.orphan)
	return f
}

func (f *family) want(status int, tokens ...string) {
	f.Helper()
	for _, id := range tokens {
		f.Get(id, lookupSelf).Want(status)
	}
}

func (f *family) revokeAdoptedParentInOutage() {
	f.want(200, f.parent)
	f.down.Store(true)
	f.Post(f.parent, revokeSelf, nil).Want(204)
}

func TestFailedRevocationSuspendsPossibleChildren(t *testing.T) {
	for name, c := range map[string]struct {
		revoke func(*family)
		older  int
	}{
		"adopted": {(*family).revokeAdoptedParentInOutage, 200},
		"adopted, after it has lost the right to create": {func(f *family) {
			f.want(200, f.parent)
			f.Post(root, "sys/policies/acl/maker", obj{"policy": `path "a" { capabilities = ["read"] }`})
			f.revokeAdoptedParentInOutage()
		}, 200},
		"unknown ID": {func(f *family) {
			f.down.Store(true)
			f.Post(root, "auth/token/revoke", obj{"token": f.parent}).Want(204)
		}, 503},
		"unknown accessor": {func(f *family) {
			f.down.Store(true)
			f.Post(root, "auth/token/revoke-accessor", obj{"accessor": f.accessor}).Want(200)
		}, 503},
		"filter": {func(f *family) {
			f.advance(time.Minute)
			f.down.Store(true)
			f.revokeByFilter(`accessor == "` + f.accessor + `"`)
			if f.check() == nil {
				f.Error("a check has succeeded without the old server")
			}
		}, 503},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFamily(t)
			grandchild := f.Post(f.child, "auth/token/create", nil).Want(200).Text("auth.client_token")
			batch := f.Post(f.child, "auth/token/create", obj{"type": "batch"}).Want(200).Text("auth.client_token")
			c.revoke(f)
			f.Store.Leader = f.snapshot()
			f.Store.Replica = f.snapshot()
			f.Get(f.child, lookupSelf).Refused(503, suspended)
			f.Get(f.child, "sys/grove/authorize?path=auth/token/lookup-self&capability=read").Want(503)
			f.want(503, grandchild, batch, f.younger)
			f.want(c.older, f.older)
			f.want(200, f.orphan, root)

			f.down.Store(false)
			f.want(403, f.oldToken(obj{"no_parent": false, "num_uses": 1})) // this request passes the revocation on
			f.want(503, f.child)
			f.mustCheck()
			f.want(403, f.child, grandchild)
			f.want(200, f.older, f.younger)
			f.Get(root, adoptionPath).Is("data.hold", false)
		})
	}
}

func TestRevocationThatSuspendsNobody(t *testing.T) {
	for name, revoke := range map[string]func(*family){
		"an ordinary token logs out": func(f *family) { f.Post(f.ordinary, revokeSelf, nil).Want(204) },
		"a stranger logs out":        func(f *family) { f.Post("hvs.stranger", revokeSelf, nil).Want(204) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFamily(t)
			f.down.Store(true)
			revoke(f)
			if f.check() == nil {
				t.Error("a check has succeeded without the old server")
			}
			f.Delete(root, adoptionPath).Want(204)
			f.want(200, f.older, f.child, f.younger)
		})
	}
}

func TestRevocationThatArrivesSuspendsOnlyIfItsCheckFails(t *testing.T) {
	f := newFamily(t)
	f.Post(root, "auth/token/revoke", obj{"token": f.parent}).Want(204)
	f.want(200, f.younger)
	f.down.Store(true)
	if f.check() == nil {
		t.Error("a check has succeeded without the old server")
	}
	f.want(503, f.child)
}

func TestSuspendedTokenCanBeRevoked(t *testing.T) {
	f := newFamily(t)
	f.revokeAdoptedParentInOutage()
	f.Post(f.child, revokeSelf, nil).Want(204)
	f.Post(root, "auth/token/revoke", obj{"token": f.younger}).Want(204)
	f.Delete(root, adoptionPath).Want(204)
	f.want(403, f.child, f.younger)
}

func TestSuspensionOutlastsTheAdoptionUntilItIsReleased(t *testing.T) {
	for name, end := range map[string]func(*family){
		"command":  func(f *family) { f.revokeAdoptedParentInOutage(); f.Delete(root, adoptionPath).Want(204) },
		"deadline": func(f *family) { f.revokeAdoptedParentInOutage(); f.advance(11 * time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFamily(t)
			end(f)
			f.Get(root, dependentsPath).Want(200).Is("data.suspended_tokens.count", 2)
			f.want(503, f.child, f.younger)
			f.want(200, f.older, f.orphan)
			f.Delete(root, holdPath).Want(204)
			f.want(200, f.younger)
		})
	}
}

const detach = adoptionPath + "?detach=true"

func TestRevocationAfterTheAdoptionSuspendsPossibleChildrenUnlessTheyAreDetached(t *testing.T) {
	for name, revoke := range map[string]func(*family) *apitest.Response{
		"logout": func(f *family) *apitest.Response { return f.Post(f.parent, revokeSelf, nil).Want(204) },
		"filter": func(f *family) *apitest.Response {
			return f.Post(root, "sys/grove/tokens/revoke", obj{"filter": `accessor == "` + f.accessor + `"`}).Want(200)
		},
	} {
		for end, c := range map[string]struct {
			end     func(*family)
			warning string
			child   int
		}{
			"command":  {func(f *family) { f.Delete(root, adoptionPath).Advises("-detach") }, "suspended", 503},
			"deadline": {func(f *family) { f.advance(11 * time.Hour) }, "suspended", 503},
			"detached": {func(f *family) { f.Delete(root, detach).Want(204) }, "keep working", 200},
			"detached before another adoption": {func(f *family) {
				f.Delete(root, detach).Want(204)
				f.start()
				f.Delete(root, adoptionPath).Want(204)
			}, "suspended", 503},
		} {
			t.Run(name+", "+end, func(t *testing.T) {
				f := newFamily(t)
				f.want(200, f.parent)
				f.Get(root, dependentsPath).Want(200).Is("data.tokens_with_unknown_parent.count", 4)
				c.end(f)
				f.restoreAfter(func() {})
				f.down.Store(true)
				f.Post(f.ordinary, revokeSelf, nil).Want(204) // it has no children
				f.want(200, f.child)
				revoke(f).Advises(c.warning)
				f.want(c.child, f.child, f.younger)
				f.want(200, f.older, f.orphan)
				f.Get(root, adoptionPath).Is("data.hold", c.child == 503)

				f.down.Store(false)
				f.start()
				f.mustCheck()
				f.want(403, f.child)
				f.want(200, f.younger)
			})
		}
	}
}

func TestRevocationOfAnUnadoptedParentAfterTheAdoptionWarnsWhileChildrenLive(t *testing.T) {
	f := newFamily(t)
	f.Delete(root, adoptionPath).Want(204)
	revokeInEachWay := func(warning ...string) {
		f.Post(root, "auth/token/revoke", obj{"token": f.parent}).Advises(warning...)
		f.Post(root, "auth/token/revoke-accessor", obj{"accessor": f.accessor}).Advises(warning...)
		f.Post(root, "sys/grove/tokens/revoke", obj{"filter": `accessor == "` + f.accessor + `"`}).Advises(warning...)
	}
	revokeInEachWay("work until you revoke it there")
	f.Post(root, "auth/token/revoke", obj{"token": f.Token(nil)}).Advises()
	f.want(200, f.younger)
	f.advance(21 * time.Hour)
	revokeInEachWay()
}

func TestPeriodicChildKeepsItsDeadlineUnlessItIsDetached(t *testing.T) {
	for path, status := range map[string]int{adoptionPath: 403, detach: 200} {
		t.Run(path, func(t *testing.T) {
			p := newFullPair(t)
			child := p.oldToken(obj{"no_parent": false, "period": "1h"})
			p.Get(child, lookupSelf).Want(200)
			p.Get(root, dependentsPath).Is("data.renewing_tokens.count", 1)
			p.Delete(root, adoptionPath).Want(204)
			p.Delete(root, path).Want(204)
			p.advance(50 * time.Minute)
			p.Post(child, "auth/token/renew-self", nil).Want(200)
			p.advance(50 * time.Minute)
			p.Get(child, lookupSelf).Want(status)
		})
	}
}

func TestRevocationOfAKeyIsPassedOn(t *testing.T) {
	f := newFamily(t)
	f.want(200, f.parent)
	var revocation fsm.RevokeKey
	f.Store.View(func(m *fsm.Machine) {
		rec, _ := m.LookupAccessor(token.Accessor(f.accessor), token.InstantOf(f.Clock))
		revocation.Key = rec.Hash
	})
	if err := adoption.Propose(t.Context(), request.NewCluster(f.Store, nil), &revocation); err != nil {
		t.Fatal(err)
	}
	f.mustCheck()
	f.want(403, f.parent, f.child)
}

func TestMatchThatIsLeftBetweenTwoAdoptionsSuspendsItsPossibleChildren(t *testing.T) {
	f := newFamily(t)
	f.Delete(root, adoptionPath).Want(204)
	f.advance(time.Minute)
	f.revokeByFilter(`accessor == "` + f.accessor + `"`)
	f.start()
	if f.check() == nil {
		t.Error("the check has ended the hold, although the match lives at the old server")
	}
	f.want(503, f.child)
	f.want(200, f.older)
}

func TestMatchThatIsLeftStopsOnlyItsPossibleChildren(t *testing.T) {
	f := newFamily(t)
	f.advance(time.Minute)
	plain := obj{"no_parent": false, "policies": "default"}
	earlier := f.oldToken(plain)
	f.advance(time.Minute)
	f.oldToken(obj{"policies": "default", "meta": obj{"team": "a"}})
	f.revokeByFilter(`meta.team == "a"`) // the match is inside the clock margin, and creates no tokens
	f.mustCheck()
	f.Get(root, adoptionPath).Is("data.hold", false)

	f.advance(time.Minute)
	match := f.oldToken(obj{"policies": "maker", "meta": obj{"team": "b"}})
	adoptedChild := f.oldChild(match)
	f.want(200, adoptedChild)
	f.revokeByFilter(`meta.team == "b"`)
	if err := f.check(); err == nil || !strings.Contains(err.Error(), "after a release") {
		t.Errorf("got %v, want the consequence of a release", err)
	}
	f.want(503, adoptedChild, f.oldChild(match))
	f.want(200, earlier, f.older, f.younger)
}

func TestChildEndsWithItsParentAfterTheAdoptionUnlessItIsDetached(t *testing.T) {
	for path, status := range map[string]int{adoptionPath: 403, detach: 200} {
		t.Run(path, func(t *testing.T) {
			f := newFamily(t)
			f.mustCheck()
			f.Delete(root, path)
			for _, id := range []string{f.parent, f.orphan} {
				f.old.Post(root, "auth/token/revoke", obj{"token": id}).Want(204)
			}
			checker := &adoption.Checker{Store: request.NewCluster(f.Store, nil), Keys: f.Keys, Now: f.Store.Now}
			if err := checker.CheckChildren(f.Context()); err != nil {
				t.Fatal(err)
			}
			f.want(status, f.child)
			f.want(200, f.younger, f.orphan)

			for _, down := range []bool{true, false} {
				f.down.Store(down)
				err, shown := checker.CheckChildren(f.Context()), f.Get(root, adoptionPath).Text("data.check_error")
				fails := down && path != detach
				if (err != nil) != fails || strings.Contains(shown, "may outlive their parents") != fails {
					t.Errorf("outage %v: got the error %v, and %q in the status", down, err, shown)
				}
				alerts := strings.Contains(f.Get(root, "sys/metrics?format=prometheus").Raw, "\ngrove_adoption_check_age_seconds")
				if alerts != fails {
					t.Errorf("outage %v: got the metric %v, want %v", down, alerts, fails)
				}
				f.want(200, f.younger)
			}
		})
	}
}
