package api

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

func TestUses(t *testing.T) {
	u := root(t)
	three := u.child(obj{"policies": []string{"default"}, "num_uses": 3})
	for left := 2; left >= 0; left-- {
		u.as(three.id).get("auth/token/lookup-self").want(200).is("data.num_uses", left)
	}
	u.wantDead(three)

	two := u.child(obj{"policies": []string{"default"}, "num_uses": 2})
	for range 3 {
		u.as(two.id).get("sys/health")
		u.post("auth/token/lookup", obj{"token": two.id}).want(200).is("data.num_uses", 2)
	}
	// A denied request costs a use.
	u.as(two.id).get("sys/policies/acl/default").refused(403, "permission denied")
	u.post("auth/token/lookup", obj{"token": two.id}).want(200).is("data.num_uses", 1)
	u.as(two.id).get("no/such/path").refused(403, "permission denied")
	u.wantDead(two)
}

func TestUsesAreCountedOnceUnderARace(t *testing.T) {
	u := root(t)
	for range 10 {
		tk := u.child(obj{"policies": []string{"default"}, "num_uses": 5})
		var granted atomic.Int64
		var wg sync.WaitGroup
		for range 16 {
			wg.Go(func() {
				if u.as(tk.id).get("auth/token/lookup-self").status == 200 {
					granted.Add(1)
				}
			})
		}
		wg.Wait()
		if n := granted.Load(); n != 5 {
			t.Errorf("%d uses granted to 16 clients, want 5", n)
		}
	}
}

func TestRenew(t *testing.T) {
	u := root(t)
	tk := u.child(obj{"policies": []string{"default"}, "ttl": "10m"})
	u.as(tk.id).post("auth/token/renew-self", obj{"increment": "20m"}).want(200).is("auth.lease_duration", 1200).is("auth.client_token", tk.id)
	u.post("auth/token/renew", obj{"token": tk.id}).want(200).is("auth.lease_duration", 1200)
	u.post("auth/token/renew", obj{"token": tk.id, "increment": 300}).want(200).is("auth.lease_duration", 300)
	begin := time.Now()
	u.post("auth/token/renew-accessor", obj{"accessor": tk.accessor, "increment": "901"}).want(200).is("auth.lease_duration", 901).is("auth.client_token", "")
	u.post("auth/token/lookup", obj{"token": tk.id}).want(200).remainingTTL("data.ttl", 901, begin)

	begin = time.Now()
	capped := u.child(obj{"policies": []string{"default"}, "ttl": "60s", "explicit_max_ttl": "120s"})
	u.post("auth/token/renew", obj{"token": capped.id, "increment": "10m"}).want(200).remainingTTL("auth.lease_duration", 120, begin).warns("TTL of \"10m\" exceeded")
	periodic := u.child(obj{"policies": []string{"default"}, "period": "300s"})
	u.post("auth/token/renew", obj{"token": periodic.id, "increment": "50s"}).want(200).is("auth.lease_duration", 300)

	fixed := u.child(obj{"policies": []string{"default"}, "ttl": "10m", "renewable": false})
	u.post("auth/token/renew", obj{"token": fixed.id}).refused(400, "lease is not renewable")
	u.post("auth/token/renew-self", obj{}).refused(400, "invalid lease ID")
	u.post("auth/token/renew", obj{"token": "hvs.none"}).refused(400, "token not found")
	u.post("auth/token/renew", obj{"token": tk.id, "increment": "soon"}).refused(400, "increment")
}

func TestExpiryTakesTheTree(t *testing.T) {
	u := root(t)
	parent := u.child(obj{"policies": []string{"root"}, "ttl": "1h"})
	child := u.as(parent.id).child(obj{"policies": []string{"default"}, "ttl": "1h"})
	u.as(child.id).get("auth/token/lookup-self").want(200)
	// Shorten the TTL only now, so that a slow setup cannot outlast it.
	u.post("auth/token/renew", obj{"token": parent.id, "increment": "1s"}).want(200).is("auth.lease_duration", 1)
	u.awaitExpiry(parent)
	u.wantDead(child)
}

func TestRevoke(t *testing.T) {
	u := root(t)
	chain := []issued{u.child(obj{"policies": []string{"root"}, "ttl": "1h"})}
	for i := range 4 {
		chain = append(chain, u.as(chain[i].id).child(obj{"policies": []string{"root"}, "ttl": "1h"}))
	}
	orphan := u.as(chain[2].id).child(obj{"policies": []string{"default"}, "ttl": "1h", "no_parent": true})
	u.post("auth/token/revoke", obj{"token": chain[2].id}).want(204)
	u.wantAlive(chain[0])
	u.wantAlive(chain[1])
	for _, c := range chain[2:] {
		u.wantDead(c)
	}
	u.wantAlive(orphan)
	u.post("auth/token/revoke", obj{"token": chain[2].id}).want(204)
	u.post("auth/token/revoke", obj{"token": "hvs.none"}).want(204)
	u.as(chain[0].id).post("auth/token/revoke-self", nil).want(204)
	u.wantDead(chain[1])

	by := u.child(nil)
	u.post("auth/token/revoke-accessor", obj{"accessor": by.accessor}).want(204)
	u.wantDead(by)
	u.post("auth/token/revoke-accessor", obj{"accessor": by.accessor}).want(200).warns("No token found with this accessor")
}

func TestRevokeOrphan(t *testing.T) {
	u := root(t)
	a := u.child(obj{"policies": []string{"root"}, "ttl": "1h"})
	b := u.as(a.id).child(obj{"policies": []string{"root"}, "ttl": "1h"})
	c := u.as(b.id).child(nil)
	u.post("auth/token/revoke-orphan", obj{"token": a.id}).want(204)
	u.wantDead(a)
	u.post("auth/token/lookup", obj{"token": b.id}).want(200).is("data.orphan", true)
	u.post("auth/token/lookup", obj{"token": c.id}).want(200).is("data.orphan", false)
	u.post("auth/token/revoke-orphan", obj{"token": a.id}).refused(400, "token to revoke not found")
	u.post("auth/token/revoke-orphan", obj{"token": "none"}).refused(400, "token to revoke not found")
	u.post("auth/token/revoke-orphan", obj{}).refused(400, "missing token ID")
	weak := u.tokenWithPolicy(`path "auth/token/revoke-orphan" { capabilities = ["update"] }`)
	u.as(weak.id).post("auth/token/revoke-orphan", obj{"token": b.id}).refused(403, "permission denied")
	u.wantAlive(b)
}

func TestManyChildrenDieAtOnce(t *testing.T) {
	u := root(t)
	parent := u.child(obj{"policies": []string{"root"}, "ttl": "1h"})
	kids := make([]issued, 200)
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for i := w; i < len(kids); i += 8 {
				r := u.as(parent.id).post("auth/token/create", obj{"policies": []string{"default"}, "ttl": "1h"})
				if r.status == 200 {
					kids[i] = issued{r.str("auth.client_token"), ""}
				}
			}
		})
	}
	wg.Wait()
	u.post("auth/token/revoke", obj{"token": parent.id}).want(204)
	for _, k := range []int{199, 0, 100, 57} {
		if kids[k].id == "" {
			t.Fatalf("child %d was not made", k)
		}
		u.wantDead(kids[k])
	}
}

func TestReadYourWriteOnAnotherNode(t *testing.T) {
	u := root(t)
	for i := range 30 {
		n := u.role(obj{"path_suffix": fmt.Sprint("v-", i)})
		u.get("auth/token/roles/"+n).want(200).is("data.path_suffix", fmt.Sprint("v-", i))
	}
	w := u.post("auth/token/create", obj{"ttl": "1m"}).want(200)
	index := w.header.Get("X-Vault-Index")
	if index == "" || index != w.header.Get("X-Grove-Index") {
		t.Fatalf("index headers %q and %q", index, w.header.Get("X-Grove-Index"))
	}
	u.do("GET", "auth/token/lookup-self", nil, "X-Vault-Index", index).want(200)
	u.do("GET", "auth/token/lookup-self", nil, "X-Vault-Index", "x").refused(400, "not a log index")
}

func TestCreateOrphan(t *testing.T) {
	u := root(t)
	maker := u.child(obj{"policies": []string{u.policy(rule("auth/token/create-orphan", "update"))}, "ttl": "1h"})
	r := u.as(maker.id).post("auth/token/create-orphan", obj{"ttl": "10m"}).want(200).is("auth.orphan", true).is("auth.lease_duration", 600)
	orphan := issued{r.str("auth.client_token"), r.str("auth.accessor")}
	u.Cleanup(func() { u.post("auth/token/revoke", obj{"token": orphan.id}) })
	u.post("auth/token/lookup", obj{"token": orphan.id}).want(200).is("data.orphan", true).is("data.path", "auth/token/create-orphan")
	u.post("auth/token/revoke", obj{"token": maker.id}).want(204)
	u.wantDead(maker)
	u.as(maker.id).get("auth/token/create-orphan").refused(403, "invalid token")
	u.wantAlive(orphan)

	no := u.tokenWithPolicy(rule("auth/token/create", "update,sudo"))
	u.as(no.id).post("auth/token/create-orphan", obj{}).refused(403, "permission denied")
	u.get("auth/token/create-orphan").refused(405, "unsupported operation")
	limited := u.child(obj{"policies": []string{"root"}, "ttl": "1h", "num_uses": 5})
	u.as(limited.id).post("auth/token/create-orphan", obj{}).refused(400, "restricted use token cannot generate child tokens")
}

func TestRootTokens(t *testing.T) {
	u := root(t)
	forever := u.child(obj{"policies": []string{"root"}})
	r := u.post("auth/token/lookup", obj{"token": forever.id}).want(200)
	r.is("data.ttl", 0).is("data.creation_ttl", 0).is("data.expire_time", nil).is("data.renewable", false).is("data.policies", []string{"root"})
	u.as(forever.id).post("auth/token/renew-self", obj{}).refused(400, "lease is not renewable")
	u.as(forever.id).get("auth/token/lookup-self").want(200).is("data.id", forever.id).is("data.orphan", false)

	expiring := u.child(obj{"policies": []string{"root"}, "ttl": "10m"})
	u.as(expiring.id).post("auth/token/renew-self", obj{"increment": "20m"}).want(200).is("auth.lease_duration", 1200).is("auth.policies", []string{"root"})
	u.as(expiring.id).post("auth/token/create", obj{"policies": []string{"root"}}).refused(400, "expiring root tokens cannot create non-expiring root tokens")
	u.as(expiring.id).post("auth/token/create", obj{"policies": []string{"root"}, "ttl": "5m"}).want(200).is("auth.lease_duration", 300)
	periodic, made := u.issue("create", obj{"policies": []string{"root"}, "period": "1h"})
	made.is("auth.lease_duration", 3600).is("auth.renewable", true).is("auth.policies", []string{"root"})
	u.as(periodic.id).post("auth/token/renew-self", obj{"increment": "1m"}).want(200).is("auth.lease_duration", 3600)

	u.as(forever.id).post("auth/token/revoke-self", nil).want(204)
	u.wantDead(forever)
	u.wantAlive(expiring)
	u.get("auth/token/lookup-self").want(200).is("data.policies", []string{"root"}).is("data.orphan", true)
}
