package httpapi_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// workshop has the user bob, who may create and wrap tokens without sudo, and the roles "helper" for
// children and "customer" for orphans.
type workshop struct {
	*apitest.Server
	bob, entity string
}

func newWorkshop(t *testing.T, version uint32) *workshop {
	t.Parallel()
	w := &workshop{Server: apitest.NewServer(t, apitest.AllEngines)}
	w.Apply(&fsm.SetClusterVersion{Version: version})
	w.Put(rootID, "sys/policies/acl/work", obj{"policy": `
path "auth/token/create*"   { capabilities = ["update"] }
path "sys/wrapping/rewrap"  { capabilities = ["update"] }`}).Want(204)
	w.Post(rootID, "auth/token/roles/helper", obj{"allowed_policies": "work"}).Want(204)
	w.Post(rootID, "auth/token/roles/customer", obj{"allowed_policies": "work", "orphan": true}).Want(204)
	w.CreateBob("up", obj{"token_policies": "work"})
	login := w.Login("up", "pw").Want(200)
	w.bob, w.entity = login.Text("auth.client_token"), login.Text("auth.entity_id")
	return w
}

// create makes a token at a path below auth/token.
func (w *workshop) create(creator, path string, fields ...obj) string {
	w.Helper()
	return w.Post(creator, "auth/token/"+path, apitest.Merged(obj{"ttl": "10m"}, fields...)).Want(200).Text("auth.client_token")
}

func (w *workshop) tryWrap(creator string) *apitest.Response {
	w.Helper()
	return w.Call("POST", creator, "sys/wrapping/wrap", obj{"a": "b"}, apitest.WrapHeader, "60")
}

func (w *workshop) wrap(creator string) string {
	w.Helper()
	return w.tryWrap(creator).Want(200).Text("wrap_info.token")
}

func (w *workshop) setDisabled(disabled bool) {
	w.Helper()
	w.Post(rootID, "identity/entity/id/"+w.entity, obj{"disabled": disabled}).Want(204)
}

func TestAllThatAHolderMakesStopsWithItsEntity(t *testing.T) {
	for name, stop := range map[string]func(*workshop){
		"disabled":   func(w *workshop) { w.setDisabled(true) },
		"deleted":    func(w *workshop) { w.Delete(rootID, "identity/entity/id/"+w.entity).Want(204) },
		"offboarded": func(w *workshop) { w.Post(rootID, "sys/grove/entities/"+w.entity+"/offboard", nil).Want(200) },
		"locked": func(w *workshop) {
			w.Post(rootID, "sys/grove/locks/l", obj{"filter": `owner == "` + w.entity + `"`}).Want(200)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorkshop(t, fsm.ClusterVersion)
			w.Post(rootID, "sys/grove/delegation", obj{"enforce": false}).Want(204)
			orphan, middle, batch := w.create(w.bob, "create-orphan"), w.create(w.bob, "create"), obj{"type": "batch"}
			tokens := map[string]string{
				"orphan": orphan, "its orphan": w.create(orphan, "create-orphan"), "its child": w.create(orphan, "create"),
				"its batch child": w.create(orphan, "create", batch), "its batch orphan": w.create(orphan, "create-orphan", batch),
				"its role token": w.create(orphan, "create/helper"), "role token": w.create(w.bob, "create/helper"),
				"batch orphan": w.create(w.bob, "create-orphan", batch), "left by revoke-orphan": w.create(middle, "create"),
			}
			w.Post(rootID, "auth/token/revoke-orphan", obj{"token": middle}).Want(204)
			wrapped := map[string]string{
				"by the login": w.wrap(w.bob), "by an orphan": w.wrap(orphan), "by a batch token": w.wrap(tokens["batch orphan"]),
				"by a last use": w.wrap(w.create(w.bob, "create", obj{"num_uses": 1})),
				"rewrapped":     w.Post(rootID, "sys/wrapping/rewrap", obj{"token": w.wrap(w.bob)}).Want(200).Text("wrap_info.token"),
				"login":         w.Wrapped("POST", "", "auth/up/login/bob", obj{"password": "pw"}).Text("wrap_info.token"),
			}
			key := w.create(w.bob, "create/customer")
			detached := []string{key, w.create(key, "create-orphan"), w.create(w.bob, "create/customer", batch)}
			for _, id := range tokens {
				w.Get(id, ownLookup).Want(200)
			}

			stop(w)
			for name, id := range tokens {
				if got := w.Get(id, ownLookup).Status; got != 403 {
					t.Errorf("%s: got status %d, want 403", name, got)
				}
			}
			for name, id := range wrapped {
				if w.Unwrap(rootID, id).Status == 200 || w.Post(id, "sys/wrapping/unwrap", nil).Status == 200 {
					t.Errorf("wrapping token %s was unwrapped", name)
				}
			}
			for _, id := range detached {
				w.Get(id, ownLookup).Want(200)
			}
		})
	}
}

func TestDetachedTokensRecordTheirIssuer(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	offboard, ids := "sys/grove/entities/"+w.entity+"/offboard", []string{w.entity}
	w.Post(rootID, offboard, obj{"dry_run": true}).Is("data.detached", nil)
	w.Put(rootID, "sys/policies/acl/admin", obj{"policy": `path "auth/token/create" { capabilities = ["update", "sudo"] }`}).Want(204)
	w.Post(rootID, "identity/entity/id/"+w.entity, obj{"policies": "admin", "name": "bob"}).Want(204)
	key := w.create(w.bob, "create/customer")
	detached := []string{key, w.create(key, "create"), w.create(w.bob, "create", obj{"no_parent": true})}
	for _, id := range detached {
		w.Get(id, ownLookup).Is("data.issuers", ids).Is("data.creators", nil).Is("data.entity_id", "")
	}
	w.Get(w.create(w.bob, "create-orphan"), ownLookup).Is("data.issuers", nil).Is("data.creators", ids).Is("data.entity_id", "")

	preview := w.Post(rootID, offboard, obj{"dry_run": true}).Is("data.tokens", 2).Is("data.detached.tokens", 3)
	if sample, _ := preview.At("data.detached.sample").([]any); len(sample) != 3 || sample[0].(obj)["accessor"] != w.Get(key, ownLookup).At("data.accessor") {
		t.Errorf("got the sample %v, want the key and two more tokens", sample)
	}
	w.Post(rootID, offboard, obj{"disable": true}).Is("data.tokens", 2)
	w.Get(rootID, "sys/grove/tokens?filter="+url.QueryEscape(`issuer == "bob"`)).Is("data.count", 3)
	w.Post(rootID, "sys/grove/tokens/revoke", obj{"filter": preview.Text("data.detached.filter")}).Is("data.tokens", 3)
	w.Get(key, ownLookup).Want(403)
}

func TestIssuerSurvivesASecondDetachment(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	w.Post(rootID, "auth/token/roles/service", obj{"allowed_policies": "work", "orphan": true, "allowed_entity_aliases": "svc"})
	service := w.create(w.bob, "create/service", obj{"entity_alias": "svc"})
	w.Get(w.create(service, "create/customer"), ownLookup).Is("data.issuers", []string{w.entity, w.Get(service, ownLookup).Text("data.entity_id")})
}

func TestPersonalKeysGetNoFreshRate(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	w.Post(rootID, "auth/token/roles/personal", obj{"allowed_policies": "work", "key_acts_for_creator": true})
	key := w.create(w.bob, "create/personal")
	limitPath(w.Server, "q", ownLookup, 2, obj{"group_by": "token_then_ip"})
	wantAdmitted(w.Server, 2, w.bob, ownLookup)
	wantAdmitted(w.Server, 0, key, ownLookup)
}

func TestOlderOrphansWaitForTheSwitch(t *testing.T) {
	w := newWorkshop(t, fsm.CreatorVersion-1)
	const path = "sys/grove/switches/creators"
	older := w.create(w.bob, "create-orphan")
	w.Post(rootID, "sys/grove/locks/l", obj{"filter": `issuer == "bob"`}).Refused(400, "cluster version 7")
	w.RaiseClusterVersion()
	newer := w.create(w.bob, "create-orphan")
	w.Get(rootID, path+"/affected").Is("data.count", 0)

	w.setDisabled(true)
	w.Get(newer, ownLookup).Want(403)
	w.Get(older, ownLookup).Want(200)
	for _, creation := range []string{"create", "create-orphan", "create/customer"} {
		w.Post(older, "auth/token/"+creation, nil).Refused(403, "cannot create tokens")
	}
	w.Post(older, "auth/token/create/customer", obj{"type": "batch"}).Refused(403, "cannot create tokens")
	w.Get(rootID, path+"/affected").Is("data.count", 1)

	w.Post(rootID, path, obj{"enforce": true}).Want(204)
	w.Get(older, ownLookup).Want(403)
	w.setDisabled(false)
	w.Get(older, ownLookup).Want(200)
	w.Get(newer, ownLookup).Want(200)
}

func TestOrphansAndRoleTokensGetNoFreshRate(t *testing.T) {
	for _, grouping := range []obj{{"group_by": "token_then_ip"}, {"group_by": "tree_then_ip"}, {"group_by": "meta_then_ip", "meta_key": "customer"}} {
		t.Run(fmt.Sprint(grouping["group_by"]), func(t *testing.T) {
			w := newWorkshop(t, fsm.ClusterVersion)
			asGlobex := obj{"meta": obj{"customer": "globex"}}
			acme, globex := w.create(w.bob, "create/customer", obj{"meta": obj{"customer": "acme"}}), w.create(w.bob, "create/customer", asGlobex)
			orphan, helper := w.create(w.create(acme, "create"), "create-orphan", asGlobex), w.create(acme, "create/helper", asGlobex)
			family := []string{
				orphan, helper, w.create(acme, "create/helper"), w.create(orphan, "create"), w.create(helper, "create-orphan"),
				w.create(helper, "create", obj{"type": "batch"}), w.create(orphan, "create-orphan", obj{"type": "batch"}),
			}
			if grouping["meta_key"] != nil { // a role for orphans gives a count of its own, but not that of another customer
				family = append(family, w.create(acme, "create/customer", asGlobex), w.create(w.create(acme, "create/customer"), "create/customer", asGlobex))
			}
			limitPath(w.Server, "q", ownLookup, len(family), grouping)
			for _, id := range family {
				w.Get(id, ownLookup).Want(200)
			}
			wantAdmitted(w.Server, 0, acme, ownLookup)
			wantAdmitted(w.Server, len(family), globex, ownLookup)
		})
	}
}

func TestHolderWithoutTheKeyCannotClaimACustomer(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	asGlobex := obj{"meta": obj{"customer": "globex"}}
	globex, claims := w.create(w.bob, "create/customer", asGlobex), []string{w.create(w.bob, "create-orphan", asGlobex), w.create(w.bob, "create/helper", asGlobex)}
	limitPath(w.Server, "q", ownLookup, 2, obj{"group_by": "meta_then_ip", "meta_key": "customer"})
	for _, id := range claims {
		w.Get(id, ownLookup).Want(200)
	}
	wantAdmitted(w.Server, 2, globex, ownLookup)
}

func TestUpgradedClusterSharesRatesAfterTheSwitch(t *testing.T) {
	w := newWorkshop(t, fsm.CreatorVersion-1)
	w.RaiseClusterVersion()
	helper := w.create(w.bob, "create/helper")
	limitPath(w.Server, "q", ownLookup, 2, obj{"group_by": "token_then_ip"})
	wantAdmitted(w.Server, 2, w.bob, ownLookup)
	w.Get(helper, ownLookup).Want(200)
	w.Get(rootID, "sys/grove/switches/creators/affected").Is("data.count", 1)
	w.Post(rootID, "sys/grove/switches/creators", obj{"enforce": true}).Want(204)
	wantAdmitted(w.Server, 0, helper, ownLookup)
}

func TestWrappingTokensCountForTheirEntity(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	putCount(w.Server, obj{"max_leases_per_entity": 3})
	first := w.wrap(w.create(w.bob, "create-orphan"))
	w.tryWrap(w.bob).Refused(429, "for the entity "+w.entity)
	w.Unwrap(rootID, first).Want(200)
	w.wrap(w.bob)
}

func TestWrappingTokensCountInTheirBudget(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	holder := w.Token(obj{"policies": arr{"default"}, "budget_tokens": 2})
	first := w.wrap(holder)
	w.tryWrap(holder).Refused(429, "budget")
	w.Post(first, "sys/wrapping/unwrap", nil).Want(200)
	w.wrap(holder)

	// The recipient of a response does not depend on the requests that its creator has left.
	last := w.wrap(w.Token(obj{"policies": arr{"default"}, "budget_requests": 1}))
	w.Post(last, "sys/wrapping/unwrap", nil).Want(200).Is("data.a", "b")
}

func TestNoHolderFillsAGlobalQuota(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	job := obj{"policies": arr{"default", "work"}, "ttl": "1h"}
	holder, other := w.create(rootID, "create-orphan", job), w.create(rootID, "create-orphan", job)
	orphan := w.create(holder, "create-orphan")
	putCount(w.Server, obj{"max_leases": 20}) // 4 are taken
	for range 5 {
		w.wrap(holder)
	}
	for _, id := range []string{holder, orphan, w.create(holder, "create", obj{"type": "batch"})} {
		w.tryWrap(id).Refused(429, "allows one tree of tokens 5 wrapping tokens")
	}
	w.wrap(other)
	for range 8 {
		w.create(holder, "create")
	}
	for _, path := range []string{"create", "create-orphan", "create/helper"} {
		w.Post(holder, "auth/token/"+path, nil).Refused(429, "keeps its places above 18")
	}
	w.Post(rootID, "sys/grove/explain", obj{"token": holder, "path": "auth/token/create", "capability": "update"}).Is("data.reason", "lease_count_quota")
	w.tryWrap(other).Refused(429, "keeps its places above 18")
	w.Login("up", "pw").Want(200)
	w.Token(job)
	w.Post(rootID, "auth/token/create", job).Refused(429, "has reached its limit of 20")
}

func TestWrappingTokenAndItsCreatorSpareEachOthersRate(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	limitPath(w.Server, "q", "", 2, obj{"group_by": "token_then_ip"})
	first := w.wrap(w.bob)
	wantAdmitted(w.Server, 2, first, "sys/internal/ui/mounts")
	w.Post(w.wrap(w.bob), "sys/wrapping/unwrap", nil).Want(200)
}

func TestWrappingTokenDoesNotProlongItself(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	for path, method := range map[string]string{"sys/wrapping/unwrap": "POST", "sys/grove/usage": "GET"} {
		again := w.Call(method, w.wrap(w.bob), path, nil, apitest.WrapHeader, "700h").Want(200)
		if ttl, _ := again.At("wrap_info.ttl").(float64); ttl < 1 || ttl > 60 {
			t.Errorf("%s: got a TTL of %v s, want at most the 60 s of the first wrapping token", path, ttl)
		}
	}
}

func TestWrappedRevocationPassesAFullBudget(t *testing.T) {
	w := newWorkshop(t, fsm.ClusterVersion)
	holder := w.Token(obj{"policies": arr{"work"}, "budget_tokens": 2})
	child := w.create(holder, "create", obj{"meta": obj{"a": "b"}})
	for _, filter := range []string{`meta.a == "c"`, `meta.a == "b"`} {
		w.Call("POST", holder, "sys/grove/own/tokens/revoke", obj{"filter": filter}, apitest.WrapHeader, "60").Want(200)
	}
	w.Get(child, ownLookup).Want(403)
}
