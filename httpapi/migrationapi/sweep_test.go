package migrationapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/httpapi/apitest"
)

const ownRevoke = "sys/grove/own/tokens/revoke"

func TestHolderRevokesOnlyItsMatchesAtTheOldServer(t *testing.T) {
	p := newUserPair(t)
	session, _ := p.oldBob()
	job := func(name string) string {
		return p.old.Post(session, "auth/token/create", obj{"meta": obj{"job": name}}).Want(200).Text("auth.client_token")
	}
	nightly, prod, foreign := job("nightly"), job("prod"), p.oldToken(obj{"meta": obj{"job": "nightly"}})
	p.advance(time.Minute)
	holder := p.Login("people", "pw").Want(200).Text("auth.client_token")
	p.Post(holder, ownRevoke, obj{"filter": `meta.job == "nightly"`}).Want(200).Advises("children and leases")
	p.restoreAfter(func() {})
	p.mustCheck()
	p.old.Get(nightly, lookupSelf).Want(403)
	for _, id := range []string{session, prod, foreign} {
		p.old.Get(id, lookupSelf).Want(200)
		p.Get(id, lookupSelf).Want(200)
	}
}

func TestHolderHoldsNoTokensOfOthers(t *testing.T) {
	for name, count := range map[string]int{"a match in doubt": 1, "more revocations than are remembered": 70} {
		t.Run(name, func(t *testing.T) {
			p := newUserPair(t)
			session, _ := p.oldBob()
			p.advance(time.Minute)
			holder := p.Login("people", "pw").Want(200).Text("auth.client_token")
			for i := range count {
				filter := fmt.Sprintf(`last_used > "%ds" or path contains "people"`, i+1)
				p.Post(holder, ownRevoke, obj{"filter": filter}).Want(200)
			}
			p.advance(time.Minute)
			for range 2 { // before and after the sweep
				p.Get(p.oldToken(obj{"no_parent": false}), lookupSelf).Want(200)
				p.Get(p.oldChild(session), lookupSelf).Refused(503, held)
			}
			p.Get(session, lookupSelf).Want(403)
			p.old.Get(session, lookupSelf).Want(200)
		})
	}
}

func TestRevocationBeforeTheAdoptionEndsNothingAtTheOldServer(t *testing.T) {
	p := newUnstartedPair(t)
	parent, accessor, children := p.oldFamily()
	p.Post(root, "sys/grove/migration/inventory", obj{"names": obj{"auth/m/": "old"}}).Want(204)
	p.advance(time.Minute)
	p.revokeByFilter(`accessor == "` + accessor + `"`)
	p.Post(root, adoptionPath, obj{"address": p.url, "token": root, "duration": "1h"}).Advises("end nothing")
	if p.check() == nil {
		t.Error("the check has ended the hold, although the match lives at the old server")
	}
	p.old.Get(parent, lookupSelf).Want(200)
	p.Get(parent, lookupSelf).Want(403)
	p.Get(children[0], lookupSelf).Refused(503, held)
}

func TestSweepSparesAReplacement(t *testing.T) {
	p := newFullPair(t)
	team := obj{"policies": "default", "meta": obj{"team": "a"}}
	revoked := p.oldToken(team)
	p.advance(time.Minute)
	p.Post(root, "sys/grove/tokens/revoke", obj{"filter": `meta.team == "a"`}).Advises("children and leases")
	p.advance(time.Millisecond)
	replacement := p.oldToken(team)
	p.mustCheck()
	p.old.Get(revoked, lookupSelf).Want(403)
	p.old.Get(replacement, lookupSelf).Want(200)
}

// oldDeputy returns a child of parent with the entity of an alias, which Grove has too.
func (p *pair) oldDeputy(parent string) string {
	for _, s := range []*apitest.Server{p.old, p.Server} {
		s.Post(root, "sys/policies/acl/maker", obj{"policy": `path "auth/token/create*" { capabilities = ["update"] }`})
	}
	p.old.Post(root, "auth/token/roles/deputy", obj{"allowed_entity_aliases": "deputy"}).Want(204)
	r := p.old.Post(parent, "auth/token/create/deputy", obj{"entity_alias": "deputy"}).Want(200)
	entity, accessor := r.Text("auth.entity_id"), p.Get(root, "sys/auth/token").Text("data.accessor")
	p.Post(root, "sys/grove/migration/entity", obj{"id": entity, "name": "deputy"}).Want(204)
	p.Post(root, "identity/entity-alias", obj{"name": "deputy", "canonical_id": entity, "mount_accessor": accessor}).Want(200)
	return r.Text("auth.client_token")
}

func TestHolderRevocationCoversDescendantsWithAnotherEntity(t *testing.T) {
	const certain = `path contains "people"`
	for name, c := range map[string]struct {
		filter string
		down   bool
		status int
	}{
		"a certain match":  {certain, false, 403},
		"a match in doubt": {`last_used > "1s" or ` + certain, false, 503},
		"an outage":        {certain, true, 503},
	} {
		t.Run(name, func(t *testing.T) {
			p := newUserPair(t)
			session, _ := p.oldBob()
			deputy := p.oldDeputy(session)
			adopted, bystander := []string{p.oldChild(session), p.oldChild(deputy)}, p.oldToken(obj{"no_parent": false})
			unadopted := []string{p.oldChild(deputy), deputy}
			for _, id := range append(adopted, bystander) {
				p.Get(id, lookupSelf).Want(200)
			}
			p.advance(time.Minute)
			holder := p.Login("people", "pw").Want(200).Text("auth.client_token")
			filter := `(` + c.filter + `) and not (path contains "token")`
			p.Post(holder, ownRevoke, obj{"filter": filter}).Want(200)
			p.down.Store(c.down)
			for _, id := range unadopted {
				p.Get(id, lookupSelf).Want(c.status)
			}
			if err := p.check(); (err == nil) != (c.status == 403) {
				t.Errorf("the check has returned %v, want an error exactly if the match lives", err)
			}
			p.restoreAfter(func() {})
			for _, id := range adopted {
				p.Get(id, lookupSelf).Want(c.status)
			}
			p.Get(bystander, lookupSelf).Want(200)

			p.down.Store(false)
			p.old.Post(root, "auth/token/revoke", obj{"token": session}).Want(204)
			p.mustCheck()
			p.Get(adopted[1], lookupSelf).Want(403)
			p.Get(root, adoptionPath).Is("data.hold", false)
		})
	}
}

func TestSweepEndsSuspendedChildrenBeforeItLiftsTheSuspension(t *testing.T) {
	p := newUserPair(t)
	session, _ := p.oldBob()
	child := p.oldChild(session)
	p.Get(child, lookupSelf).Want(200)
	p.advance(time.Minute)
	holder := p.Login("people", "pw").Want(200).Text("auth.client_token")
	p.Post(holder, ownRevoke, obj{"filter": `path contains "people" and not (path contains "token")`}).Want(200)
	p.down.Store(true)
	if p.check() == nil {
		t.Fatal("the check has succeeded without the old server")
	}
	p.Get(child, lookupSelf).Want(503)

	p.down.Store(false)
	p.Get(p.oldChild(session), lookupSelf).Want(403) // sweeps, and no check follows
	p.Get(child, lookupSelf).Want(403)
}

func TestAdoptedHolderIsWarnedThatItsFilterMissesTheOldServer(t *testing.T) {
	p := newUserPair(t)
	session, _ := p.oldBob()
	got := p.Post(session, ownRevoke, obj{"filter": `meta.job == "x"`}).Want(200).At("warnings")
	if !strings.Contains(fmt.Sprint(got), "Log in at Grove") {
		t.Errorf("got the warnings %v, want one that advises a login", got)
	}
}

func TestDisablingWarnsOfDescendantsThatOnlyAnOffboardingEnds(t *testing.T) {
	p := newUserPair(t)
	session, entity := p.oldBob()
	deputy := p.oldDeputy(session)
	p.Get(deputy, lookupSelf).Want(200)
	p.advance(time.Minute)
	p.Post(root, "identity/entity/id/"+entity, obj{"disabled": true}).Advises("an offboarding ends them")
	p.Post(root, "sys/grove/entities/"+entity+"/offboard", nil).Want(200)
	p.mustCheck()
	p.Get(deputy, lookupSelf).Want(403)
}

func TestHolderRevocationThatRequiresAMatchChangesNothingWithoutOne(t *testing.T) {
	p := newUserPair(t)
	session, _ := p.oldBob()
	p.advance(time.Minute)
	holder := p.Login("people", "pw").Want(200).Text("auth.client_token")
	p.Post(holder, ownRevoke, obj{"filter": `path contains "people"`, "require_match": true}).Is("data.matched", 0).Advises()
	p.mustCheck()
	p.Get(session, lookupSelf).Want(200)
}
