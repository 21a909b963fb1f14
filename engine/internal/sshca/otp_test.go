package sshca

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

func newOTPMount(t *testing.T) testMount {
	m := newMount(t, nil)
	m.Write("roles/jump", values{
		"key_type": "otp", "default_user": "app", "allowed_users": "a, b", "cidr_list": "10.0.0.0/8, fd00::/8",
		"exclude_cidr_list": "10.9.0.0/16", "ttl": time.Minute,
	})
	return m
}

func TestUsersAndHostsOfOTP(t *testing.T) {
	m := newOTPMount(t)
	covers := func(ip string, want bool) {
		t.Helper()
		_, err := m.Do(engine.Write, "creds/jump", values{"ip": ip, "username": "b"})
		if roles := m.Write("lookup", values{"ip": ip})["roles"].([]string); (err == nil) != want || (len(roles) == 1) != want {
			t.Errorf("%s: got %v and the roles %q, want it covered: %t", ip, err, roles, want)
		}
	}
	covers("10.1.2.3", true)
	covers("fd00::1", true)
	covers("192.0.2.1", false)
	covers("::ffff:10.9.0.1", false)
	m.Refused(fsm.Invalid, "neither default_user", engine.Write, "creds/jump", values{"ip": "10.0.0.1", "username": "root"})
	m.Refused(fsm.Invalid, "ip must be", engine.Write, "creds/jump", values{"ip": "db.example"})

	m.Refused(fsm.Invalid, "unknown role", engine.Write, "config/zeroaddress", values{"roles": []string{"other"}})
	m.Write("config/zeroaddress", values{"roles": []string{"jump"}})
	covers("192.0.2.1", true)
	covers("10.9.0.1", false)
	m.Must(engine.Delete, "roles/jump", nil)
	m.Write("roles/jump", values{"key_type": "otp", "default_user": "b"})
	covers("192.0.2.1", false)
}

func TestEndsOfOTP(t *testing.T) {
	for name, end := range map[string]func(testMount, *engine.Response, *engine.Request){
		"use": func(m testMount, rs *engine.Response, rq *engine.Request) {
			m.Has(m.Write("verify", rq.Values), values{"username": "app", "ip": "10.0.0.1", "role_name": "jump"})
			rq.Storage = engine.NewTx(m.Store)
		},
		"expiry":  func(m testMount, _ *engine.Response, rq *engine.Request) { rq.Now = m.Now.Add(time.Minute) },
		"restore": func(m testMount, _ *engine.Response, rq *engine.Request) { rq.Mount.Restored.At = m.Now + 1 },
		"end of the lease": func(m testMount, rs *engine.Response, rq *engine.Request) {
			rq.LeaseAlive = func(id string) (bool, error) { return id != rq.Mount.Path+"creds/jump/"+rs.Secret.Name, nil }
		},
		"revocation": func(m testMount, rs *engine.Response, rq *engine.Request) {
			internal, _ := json.Marshal(rs.Secret.Internal)
			if err := New().Revoke(m.Context(), rq, &engine.Lease{Internal: internal}); err != nil {
				m.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newOTPMount(t)
			rs, err := m.Do(engine.Write, "creds/jump", values{"ip": "10.0.0.1"})
			if err != nil || rs.Secret.TTL != time.Minute {
				t.Fatalf("got %+v, %v, want a lease of a minute", rs, err)
			}
			m.NotStored(rs.Data["key"].(string))
			rq := m.Request(engine.Write, "verify", values{"otp": rs.Data["key"]})
			end(m, rs, rq)
			_, err = verifyOTP(t.Context(), rq)
			m.Fails(fsm.Invalid, "OTP not found", err)
		})
	}
}
