package httpapi_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestPathThatNeverExistedIsRefused(t *testing.T) {
	t.Parallel()
	for _, in := range []string{"", "red/"} {
		s := apitest.NewLockServer(t)
		s.Post(rootID, "sys/namespaces/red", nil).Want(200)
		s.Post(rootID, "sys/namespaces/blue", nil).Want(200)
		s.Post(rootID, "blue/sys/auth/foreign", obj{"type": "userpass"}).Want(204)
		for _, name := range []string{"team/present", "disabled", "moved"} {
			s.Post(rootID, in+"sys/auth/"+name, obj{"type": "userpass"}).Want(204)
		}
		s.Post(rootID, in+"sys/mounts/gone", obj{"type": "kv"}).Want(204)
		s.Delete(rootID, in+"sys/mounts/gone").Want(204)
		s.Delete(rootID, in+"sys/auth/disabled").Want(204)
		s.Post(rootID, in+"sys/remount", obj{"from": "auth/moved", "to": "auth/arrived"}).Want(200)
		if in != "" {
			s.Post(rootID, in+"sys/leases/revoke-prefix/auth", nil).Want(204) // makes no further method known
		}

		for path, exists := range map[string]bool{
			"auth/team": true, "auth/team/present/login/amy": true, "auth/disabled": true, "auth/disabled/login": true,
			"auth/moved": true, "auth/arrived": true, "gone/creds": true, "sys/wrapping": true,

			"auth/tea": false, "auth/Disabled": false, "disabled": false, "auth/foreign": false, "gon": false,
		} {
			check := func(r *apitest.Response) {
				t.Helper()
				if !exists {
					r.Refused(400, "grove auth list")
				} else if r.Status >= 300 {
					t.Errorf("%s%s: got %d %s, want success", in, path, r.Status, r.Raw)
				}
			}
			for _, route := range []string{"leases/revoke-prefix/", "leases/revoke-force/", "revoke-prefix/", "revoke-force/"} {
				check(s.Post(rootID, in+"sys/"+route+path, obj{"dry_run": true}))
				check(s.Post(rootID, in+"sys/"+route+path, nil))
				check(s.Post(rootID, in+"sys/"+route+path+"/", nil))
			}
			check(s.Post(rootID, "sys/grove/descendants", obj{"path": in + path}))
		}
		for _, route := range []string{"descendants", "incidents/a", "incidents/a/end"} {
			s.Post(rootID, "sys/grove/"+route, obj{"method": in + "disable"}).Refused(400, "grove auth list")
			s.Post(rootID, "sys/grove/"+route, obj{"method": in + "disabled"}).Want(200)
		}
	}
}

// An imported token may have a path that was never mounted here.
func TestPathOfATokenWithoutAMountCanBeRevokedTwice(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	create := &fsm.CreateToken{Token: token.Record{
		Hash: token.Hash{7}, Accessor: "imported", Type: token.Service, Path: "auth/old/login", Policies: []string{"default"},
		TTL: time.Hour,
	}}
	s.Apply(create)
	s.Post(rootID, "sys/grove/descendants", obj{"method": "old"}).Want(200).Is("data.total", 1)
	s.Post(rootID, "sys/leases/revoke-prefix/auth/old", nil).Want(204)
	s.Post(rootID, "sys/leases/revoke-prefix/auth/old", nil).Want(200)
	s.Post(rootID, "sys/grove/incidents/a", obj{"method": "old"}).Want(200)
}
