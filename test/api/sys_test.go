package api

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestPolicyChangeTakesEffectAtOnce(t *testing.T) {
	u := root(t)
	p := u.policy(`path "auth/token/lookup-self" { capabilities = ["read"] }`)
	tk := u.child(obj{"policies": []string{p}, "no_default_policy": true})
	for range 10 {
		u.as(tk.id).get("auth/token/lookup-self").want(200)
		u.post("sys/policies/acl/"+p, obj{"policy": `path "x" { capabilities = ["read"] }`}).want(204)
		u.as(tk.id).get("auth/token/lookup-self").refused(403, "permission denied")
		u.post("sys/policies/acl/"+p, obj{"policy": `path "auth/token/lookup-self" { capabilities = ["read"] }`}).want(204)
	}
	u.remove("sys/policies/acl/" + p).want(204)
	u.as(tk.id).get("auth/token/lookup-self").refused(403, "permission denied")
}

func TestBreakGlass(t *testing.T) {
	u := root(t)
	n := u.role(obj{})
	other := u.role(obj{})
	stays, _ := u.issue("create/"+other, obj{"policies": []string{"default"}})
	for _, path := range []string{"sys/leases/revoke-prefix/", "sys/leases/revoke-force/", "sys/revoke-prefix/"} {
		var all []issued
		for range 5 {
			a, _ := u.issue("create/"+n, obj{"policies": []string{"root"}, "ttl": "1h"})
			all = append(all, a, u.as(a.id).child(nil))
		}
		u.do("PUT", path+"auth/token/create/"+n, nil).want(204)
		for _, a := range all {
			u.wantDead(a)
		}
	}
	u.wantAlive(stays)
	near, _ := u.issue("create-orphan", obj{"policies": []string{"default"}, "ttl": "1h"})
	// A prefix matches whole segments only. The response is a warning.
	u.do("PUT", "sys/leases/revoke-prefix/auth/token/create-orp", nil).want(200)
	u.wantAlive(near)
	weak := u.tokenWithPolicy(`path "sys/leases/revoke-prefix/*" { capabilities = ["update"] }`)
	u.as(weak.id).do("PUT", "sys/leases/revoke-prefix/auth/token/create/"+other, nil).refused(403, "permission denied")
	u.wantAlive(stays)
}

// TestBodyOverTheLimit exceeds the limit by a few bytes. With more, the server could close the
// connection while the client still writes.
func TestBodyOverTheLimit(t *testing.T) {
	u := root(t)
	u.post("auth/token/create", `{"display_name":"`+strings.Repeat("x", 32<<20)+`"}`).refused(413, "too large")
}

func TestHealthAndStatus(t *testing.T) {
	u := root(t).as("")
	u.get("sys/health").want(200).is("initialized", true).is("sealed", false).is("standby", false).between("server_time_utc", time.Now().Unix()-60, time.Now().Unix()+60)
	u.get("sys/health?activecode=299").want(299)
	u.get("sys/health?activecode=x").refused(400, "")
	if r := u.do("HEAD", "sys/health", nil).want(200); len(r.raw) != 0 {
		t.Errorf("HEAD has a body of %d bytes", len(r.raw))
	}
	u.get("sys/seal-status").want(200).is("sealed", false).is("storage_type", "raft")
	u.get("sys/init").want(200).is("initialized", true)
	u.do("PUT", "sys/init", obj{}).refused(400, "already initialized")

	u = u.as(*tokenFlag)
	u.wantOneMarked("sys/ha-status", "data.nodes", "active_node")
	u.child(nil)
	u.get("sys/internal/counters/tokens").want(200).between("data.counters.service_tokens.total", 2, 1<<40)
	u.get("sys/auth").want(200).is("data.token/.type", "token")
	u.get("sys/auth/token/tune").want(200).is("data.force_no_cache", false)
	u.get("sys/mounts").want(200)
	u.post("auth/token/tidy", nil).want(http.StatusAccepted).warns("Tidy operation")
}
