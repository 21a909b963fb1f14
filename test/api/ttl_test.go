package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"
)

// mountTTLs returns the default and maximum TTL of the token mount, in seconds.
func (u user) mountTTLs() (defaultTTL, maxTTL int64) {
	u.Helper()
	r := u.get("sys/auth/token/tune").want(200)
	var ns [2]int64
	for i, k := range []string{"data.default_lease_ttl", "data.max_lease_ttl"} {
		n, ok := r.at(k).(json.Number)
		if !ok {
			u.Fatalf("%s is %v", k, r.at(k))
		}
		ns[i], _ = n.Int64()
	}
	return ns[0], ns[1]
}

func TestTTL(t *testing.T) {
	u := root(t)
	defaultTTL, maxTTL := u.mountTTLs()
	_, made := u.issue("create", obj{"policies": []string{"default"}})
	made.is("auth.lease_duration", defaultTTL).is("auth.renewable", true)
	begin := time.Now()
	_, made = u.issue("create", obj{"policies": []string{"default"}, "ttl": fmt.Sprintf("%ds", maxTTL+3600)})
	made.remainingTTL("auth.lease_duration", maxTTL, begin).warns("exceeded the effective max_ttl")
	for ttl, want := range map[any]int{"45s": 45, "1h30m": 5400, "90": 90, 3600: 3600, "2d": 172800, "1.5h": 5400} {
		_, made := u.issue("create", obj{"policies": []string{"default"}, "ttl": ttl})
		made.is("auth.lease_duration", want)
	}
	for _, ttl := range []any{"abc", "5x", "-1s", -5, "1h-", obj{}} {
		u.post("auth/token/create", obj{"ttl": ttl}).refused(400, "")
	}
}

// TestExpiry checks the expiry of short-lived tokens, with and without a renewal.
func TestExpiry(t *testing.T) {
	u := root(t)
	short := u.child(obj{"policies": []string{"default"}, "ttl": "2s"})
	renewed, _ := u.renewed(obj{"policies": []string{"default"}, "ttl": "2s"})
	capped, r := u.renewed(obj{"policies": []string{"default"}, "ttl": "2s", "explicit_max_ttl": "3s"})
	r.between("auth.lease_duration", 1, 3)
	u.awaitExpiry(short)
	u.awaitExpiry(capped)
	u.wantAlive(renewed)
	u.post("auth/token/renew", obj{"token": short.id}).refused(400, "token not found")
	u.post("auth/token/lookup-accessor", obj{"accessor": short.accessor}).refused(400, "invalid accessor")
	if u.list("auth/token/accessors").want(200).has("data.keys", short.accessor) {
		t.Error("the accessor of an expired token is listed")
	}
}

// renewed creates a token whose TTL is two seconds and renews it for an hour. It starts over if the
// token expires before the renewal.
func (u user) renewed(body obj) (issued, *reply) {
	u.Helper()
	for {
		begin := time.Now()
		tk := u.child(body)
		r := u.post("auth/token/renew", obj{"token": tk.id, "increment": "1h"})
		if r.status == http.StatusOK || time.Since(begin) < 2*time.Second {
			return tk, r.want(http.StatusOK)
		}
	}
}

// awaitExpiry waits until a token is rejected, and checks that other nodes reject it too.
func (u user) awaitExpiry(tk issued) {
	u.Helper()
	u.eventually(func() string {
		if u.as(tk.id).get("auth/token/lookup-self").status == 200 {
			return "the token is valid"
		}
		return ""
	})
	u.wantDead(tk)
}
