package httpapi_test

import (
	"path"
	"testing"

	"github.com/tokengrove/grove/fsm"
)

func TestRevocationOfALostTokenCountsWithTheReachOfItsCaller(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		caller, address string
		want            int
	}{
		{"root", "red/dev", 403}, {"root", "blue", 403}, {"red", "red/dev", 403}, {"red", "red/sib", 403},
		{"new dev", "red/dev", 403}, {"sib", "red/sib", 200}, {"blue", "blue", 200},
	} {
		t.Run(c.caller+" at "+c.address, func(t *testing.T) {
			t.Parallel()
			root, _ := newUndoingTenant(t)
			red := root.child("red")
			dev := red.child("dev")
			callers := map[string]tenant{
				"root": root, "red": red.admin(), "sib": red.child("sib").admin(), "blue": root.child("blue").admin(),
			}
			requests := map[string]obj{}
			var jobs []tenant
			for route, field := range map[string]string{
				"auth/token/revoke": "token", "auth/token/revoke-orphan": "token", "auth/token/revoke-accessor": "accessor",
				"sys/leases/revoke": "lease_id",
			} {
				job := dev.set("auth/token/create-orphan", obj{"policies": []string{"default"}, "ttl": "1h"})
				names := obj{"token": job.Text("auth.client_token"), "accessor": job.Text("auth.accessor")}
				names["lease_id"] = leaseOfToken(dev, job.Text("auth.accessor"))
				requests[route], jobs = obj{field: names[field]}, append(jobs, root.as(job.Text("auth.client_token")))
			}
			deletion := red.remove("sys/namespaces/dev")
			callers["new dev"] = red.child("dev").admin()
			for route, body := range requests {
				tenant{root.s, c.address, callers[c.caller].token}.post(route, body)
			}
			red.remove("sys/namespaces/dev")
			root.settle()
			root.wantUndo(deletion)
			for _, job := range jobs {
				job.get("auth/token/lookup-self").Want(c.want)
			}
		})
	}
}

// leaseOfToken returns the ID of a token's own lease.
func leaseOfToken(n tenant, accessor string) (id string) {
	n.s.Helper()
	const source = "auth/token/create-orphan/"
	for _, key := range n.get("sys/leases/lookup/" + source + "?list=true").At("data.keys").([]any) {
		id = source + key.(string)
		_, hash, _ := fsm.ParseLeaseID(id)
		if rec, _ := n.s.Store.Leader.Lookup(hash, 0); string(rec.Accessor) == accessor {
			return id
		}
	}
	n.s.Fatalf("the token %s has no lease", accessor)
	return ""
}

func TestRevocationOfManyTokensCountsForTheReplacedNamespace(t *testing.T) {
	t.Parallel()
	for route, body := range map[string]obj{
		"sys/grove/tokens/revoke":                           {"filter": `meta.job == "a"`},
		"sys/leases/revoke-prefix/auth/token/create-orphan": nil,
	} {
		t.Run(path.Base(route), func(t *testing.T) {
			t.Parallel()
			root, _ := newUndoingTenant(t)
			red := root.child("red")
			other := red.admin()
			job := red.set("auth/token/create-orphan", obj{"policies": []string{"default"}, "meta": obj{"job": "a"}})
			deletion := root.remove("sys/namespaces/red")
			root.child("red").set(route, body)
			root.remove("sys/namespaces/red")
			root.wantUndo(deletion)
			root.as(job.Text("auth.client_token")).get("auth/token/lookup-self").Want(403)
			other.get("auth/token/lookup-self").Want(200)
		})
	}
}

func TestLoginMethodsOfAReplacedNamespaceStayAway(t *testing.T) {
	t.Parallel()
	root, _ := newUndoingTenant(t)
	red := root.child("red")
	dev := red.child("dev")
	furnish(dev)
	dev.set("auth/userpass/users/app", obj{"password": "secret"})
	app, admin := dev.as(dev.logIn("app").Text("auth.client_token")), dev.admin()
	inner, outer := red.remove("sys/namespaces/dev"), root.remove("sys/namespaces/red")
	root.child("red").child("dev").withLogins().remove("auth/userpass/users/app")
	red.remove("sys/namespaces/dev")
	root.wantUndo(outer, "returned[]", "Another namespace has its path")
	root.remove("sys/namespaces/red")

	root.wantUndo(outer, "names:[red/]", "away[]")
	for range 2 {
		root.wantUndo(inner, "Another namespace has had the path", "names:[red/dev/auth/userpass/] reason:refused",
			"log in again")
	}
	dev.get("sys/auth/userpass").Want(400)
	app.get("auth/token/lookup-self").Want(403)
	admin.get("kv/s").Want(200)
	admin.get("transit/keys/k").Want(200)
	admin.get("identity/group/name/external").Want(200)
}

func TestAncestorNamesALiveTokenBelowIt(t *testing.T) {
	t.Parallel()
	red := newRootTenant(t).child("red")
	dev, admin := red.child("dev"), red.admin()
	body := obj{"policies": []string{"default"}, "ttl": "1h"}

	orphan := dev.set("auth/token/create-orphan", body)
	admin.set("sys/leases/revoke", obj{"lease_id": leaseOfToken(dev, orphan.Text("auth.accessor"))})
	child := admin.at(dev).set("auth/token/create", body)
	admin.set("sys/grove/own/tokens/revoke", obj{"token": child.Text("auth.client_token")})
	for name, token := range map[string]string{"lease": orphan.Text("auth.client_token"), "own": child.Text("auth.client_token")} {
		if got := dev.as(token).get("auth/token/lookup-self").Status; got != 403 {
			t.Errorf("after the revocation by %s: got %d, want 403", name, got)
		}
	}
}
