package mounts_test

import (
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/poll"
)

// versionOf080 is the cluster version while a node runs release 0.8.0.
const versionOf080 = 9

func (s *pluginServer) renewLease(issued *apitest.Response, headers ...string) *apitest.Response {
	return s.Call("POST", rootID, "sys/leases/renew", obj{"lease_id": issued.Text("lease_id"), "increment": 600}, headers...)
}

func TestLargeAnswerOfAPluginIsRevokedWithItsToken(t *testing.T) {
	s := newPluginServer(t)
	token := s.TokenWithPolicy(allOfPlugin)
	for _, sizes := range []obj{{"size": 40_000}, {"internal_size": 200_000}, {"size": 5 << 20}} {
		s.Post(token, "p/keys", sizes).Want(200)
	}
	s.Post(token, "p/keys", obj{"raw": true}).Want(204)
	s.wantUsers(4)
	s.Post(rootID, "auth/token/revoke", obj{"token": token}).Want(204)
	s.revokeAll(0)
}

func TestAnswerThatCannotBeStoredIsRevokedAtOnce(t *testing.T) {
	s := newPluginServerAt(t, versionOf080)
	s.Post(rootID, "p/keys", obj{"size": 40_000}).Want(200)
	s.Post(rootID, "p/keys", obj{"size": lease.EarlierData}).Refused(400, "until all servers run this release")
	s.wantUsers(1)

	s.RaiseClusterVersion()
	growing := s.Post(rootID, "p/keys", obj{"renewed_size": 3 << 20}).Want(200)
	s.Apply(&fsm.DeriveMemoryBudget{Bytes: 2 << 20})
	s.Post(rootID, "p/keys", obj{"size": 3 << 20}).Refused(400, "memory budget")
	s.renewLease(growing).Refused(400, "revoked at once")
	s.wantUsers(1)
	s.Post(rootID, "sys/leases/lookup", obj{"lease_id": growing.Text("lease_id")}).Want(400)
	s.Get(rootID, "sys/grove/plugin-intents").Is("data.total", 0)
	s.revokeAll(1)
}

func TestLeaseWithDroppedDataStopsCrashingItsPlugin(t *testing.T) {
	s := newPluginServer(t)
	id := s.Post(rootID, "p/keys", nil).Want(200).Text("lease_id")
	plain, _ := json.Marshal(obj{"internal": obj{"secret_type": "key"}})
	sealed, err := s.Keys.Seal(plain, engine.LeaseContext(id))
	if err != nil {
		t.Fatal(err)
	}
	s.Apply(&fsm.AmendLease{ID: id, Data: sealed})
	s.Apply(&fsm.AbandonLease{ID: id})
	s.Apply(&fsm.FailRevocation{ID: id, Turn: 1, Error: "the plugin has crashed"})

	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { s.runRevoker(t.Context()) })
	poll.Until(t, "the parked revocation with its reason", func() bool {
		return strings.Contains(s.Get(rootID, "sys/leases?type=irrevocable").Want(200).Raw, "without the data of its answer")
	})
}

func TestRenewalOfAPluginChangesItsLease(t *testing.T) {
	s := newPluginServer(t)
	issued := s.Post(rootID, "p/keys", nil).Want(200)
	renewed := s.renewLease(issued, "Idempotency-Key", "k").Want(200).Warns("the key was replaced")
	s.renewLease(issued, "Idempotency-Key", "k").Want(200).Is("data.key", renewed.Text("data.key"))
	if got := s.outside.Users(); len(got) != 1 || got[0] != renewed.Text("data.key") || got[0] == issued.Text("data.key") {
		t.Errorf("got the users %q, want only the new key of %s", got, renewed.Raw)
	}
	s.WantNotInLog(renewed.Text("data.key"))
	s.renewLease(issued).Want(200).Is("data.previous_ttl", 600)
	var concurrent sync.WaitGroup
	for range 4 {
		concurrent.Go(func() { s.renewLease(issued).Want(200) })
	}
	concurrent.Wait()

	final := s.Post(rootID, "p/keys", obj{"last": true}).Want(200)
	s.renewLease(final).Want(200).Is("renewable", false)
	s.renewLease(final).Refused(400, "not renewable")
	s.wantUsers(2)
	s.Delete(rootID, "sys/mounts/p").Want(204)
	s.revokeAll(0)
}

func TestRenewalOfAPluginChangesItsLeaseInANamespace(t *testing.T) {
	s := newPluginServer(t)
	addNamespaces(s.Server)
	s.Post(rootID, redAllowance, obj{"plugins": "secret/example"}).Want(200)
	s.Post(rootID, "red/sys/mounts/p", obj{"type": "example"}).Want(204)
	s.Post(rootID, "red/p/config", obj{"directory": s.outside, "password": s.outside.Root()}).Want(204)
	id := s.Post(rootID, "red/p/keys", obj{"size": 200_000}).Want(200).Text("lease_id")
	for range 2 {
		s.Post(rootID, "red/sys/leases/renew", obj{"lease_id": id}).Want(200)
	}
	s.Delete(rootID, "red/sys/mounts/p").Want(204)
	s.revokeAll(0)
}

func TestRenewalOfAPluginChangesItsLoginButNotTheToken(t *testing.T) {
	s := newPluginServer(t)
	login := s.Post("", "auth/p/public/ticket", obj{"size": 200_000}).Want(200).Is("data.greeting", "hello")
	token, policies := login.Text("auth.client_token"), arr{"default", "reader"}
	for _, increment := range []int{600, 900} {
		s.Post(token, "auth/token/renew-self", obj{"increment": increment}).Want(200).Is("auth.policies", policies)
	}
	seen := s.Get(rootID, "auth/p/data/ticket").Is("data.step", "renewal").Is("data.policies", policies).
		Is("data.ttl", 600).Is("data.increment", 900)
	s.WantNotInLog(seen.Text("data.ticket"))
	s.Get(token, "auth/token/lookup-self").Is("data.meta.step", "login").Is("data.policies", policies)
	s.Post("", "auth/p/public/ticket", obj{"size": fsm.MaxTokenBytes / 2}).Refused(400, "at most")
}

func TestRenewalsWarnOfChangesThatAMixedClusterCannotStore(t *testing.T) {
	s := newPluginServerAt(t, versionOf080)
	token := s.Post("", "auth/p/public/ticket", nil).Want(200).Text("auth.client_token")
	for _, a := range []*apitest.Response{
		s.Post(token, "auth/token/renew-self", nil), s.renewLease(s.Post(rootID, "p/keys", obj{"last": true})),
	} {
		if !strings.Contains(a.Want(200).Raw, "not stored until all servers run this release") {
			t.Errorf("%s has no warning: %s", a.What, a.Raw)
		}
	}
	for _, c := range s.Store.Log {
		renewal, _ := c.(*fsm.RenewLease)
		login, _ := c.(*fsm.Transact)
		if c.Kind() == fsm.KindAmendLease || (renewal != nil && renewal.Last) ||
			(login != nil && login.Renew != nil && login.Renew.Data != "") {
			t.Errorf("the log has %+v, which stops a node of the earlier release", c)
		}
	}
}

func TestPluginSeesTheMetadataThatLoginsAddToAnAlias(t *testing.T) {
	s := newPluginServer(t)
	s.Put(rootID, "sys/policies/acl/reader", obj{"policy": allOfPlugin}).Want(204)
	token := s.Post("", "auth/p/public/ticket", nil).Want(200).Text("auth.client_token")
	aliases, _ := json.Marshal(s.Get(token, "p/system").Want(200).At("data.entity.aliases"))
	for _, want := range []string{`"site":"north"`, `"team":"blue"`, `"namespace_id":"root"`} {
		if !strings.Contains(string(aliases), want) {
			t.Errorf("got the aliases %s, want %s in them", aliases, want)
		}
	}
}

func TestLookaheadNeedsALockout(t *testing.T) {
	s := newPluginServerAt(t, versionOf080)
	s.RaiseClusterVersion()
	wantLockout := func(path string, want bool) {
		t.Helper()
		s.Get(rootID, "sys/auth/"+path+"/tune").Is("data.user_lockout_disable", !want)
		s.Get(rootID, "sys/auth/"+path).Is("data.config.user_lockout_config.user_lockout_disable", !want)
		lookaheads := func() any { return s.Get(rootID, "auth/"+path+"/process").Want(200).At("data.lookaheads") }
		before := lookaheads()
		s.Post("", "auth/"+path+"/login/nobody", obj{"password": "wrong"}).Want(400)
		if asked := lookaheads() != before; asked != want {
			t.Errorf("%s: got a lookahead: %v, want %v", path, asked, want)
		}
	}
	tune := func(path string, lockout obj) {
		s.Post(rootID, "sys/auth/"+path+"/tune", obj{"description": "d", "user_lockout_config": lockout}).Want(204)
	}
	wantLockout("p", true) // it is from before the upgrade
	tune("p", obj{"lockout_disable": true})
	wantLockout("p", false)

	for _, path := range []string{"tuned", "untuned"} {
		s.Post(rootID, "sys/auth/"+path, obj{"type": "example"}).Want(204)
		tune(path, obj{})
		wantLockout(path, false)
	}
	tune("tuned", obj{"lockout_threshold": 3})
	wantLockout("tuned", true)

	s.Post(rootID, "sys/plugins/catalog/auth/userpass",
		obj{"sha256": s.binary.SHA256, "command": s.binary.Command, "args": arr{"auth"}}).Want(204)
	s.Post(rootID, "sys/auth/userpass", obj{"type": "userpass"}).Want(204)
	wantLockout("userpass", true)

	s.Configure(func(c *httpapi.Config) {
		c.Engines = s.config.Engines
		c.Engines.Lockouts = map[string]mount.Lockout{mount.PluginType: {Threshold: 7}}
	})
	wantLockout("untuned", true)
	wantLockout("p", false)
}

func TestLeaseHasTheNameThatADatabasePluginReturns(t *testing.T) {
	s := newPluginServerAt(t, versionOf080)
	s.Post(rootID, "sys/plugins/catalog/database/example",
		obj{"sha256": s.binary.SHA256, "command": s.binary.Command, "args": arr{"database"}}).Want(204)
	s.Post(rootID, "sys/mounts/db", obj{"type": "database"}).Want(204)
	s.Post(rootID, "db/config/main", obj{
		"plugin_name": "example", "directory": s.outside, "username": "root", "password": s.outside.Root(),
		"allowed_roles": "*", "rename": "true",
	}).Want(204)
	s.Post(rootID, "db/roles/app", obj{"db_name": "main"}).Want(204)
	s.Get(rootID, "db/creds/app").Refused(400, "The user was dropped")
	s.wantUsers(0)

	s.RaiseClusterVersion()
	wrapped := s.Wrapped("GET", rootID, "db/creds/app", nil).Text("wrap_info.token")
	for _, issued := range []*apitest.Response{
		s.Get(rootID, "db/creds/app"), s.Unwrap(rootID, wrapped), s.CallTwice("GET", rootID, "db/creds/app", nil, "k"),
	} {
		s.renewLease(issued.Want(200)).Want(200)
		if u, err := s.outside.User(issued.Text("data.username")); err != nil || u.Renewals != 1 {
			t.Errorf("got %+v and %v for %s, want that user with one renewal", u, err, issued.Raw)
		}
	}
	s.Delete(rootID, "sys/mounts/db").Want(204)
	s.revokeAll(0)
}
