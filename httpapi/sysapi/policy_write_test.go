package sysapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	tempPolicy = "sys/policies/acl/temp"
	readMounts = `path "sys/mounts" { capabilities = ["read"] }`
)

func newCurrentServer(t *testing.T) *apitest.Server {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	return s
}

func TestRuleThatDemandsApprovalIsRefused(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	const group = `control_group = { factor "f" { identity { group_names = ["g"] approvals = 1 } } }`
	for text, key := range map[string]string{
		`path "a" { capabilities = ["read"] ` + group + ` }`:                     "control_group",
		`path "a" { ` + group + ` }`:                                             "control_group",
		`path "a" { capabilities = ["read"] mfa_methods = ["m"] }`:               "mfa_methods",
		`{"path": {"a": {"capabilities": ["read"], "mfa\u005fmethods": ["m"]}}}`: "mfa_methods",
	} {
		for _, path := range []string{tempPolicy, "sys/policy/temp"} {
			s.Put(rootID, path, obj{"policy": text}).Refused(400, "Grove cannot enforce "+key)
		}
	}
	s.Put(rootID, tempPolicy, obj{"policy": `path "a" { ` + group + ` }`}).Refused(400, "grove access offer")
	s.Get(rootID, tempPolicy).Want(404)
	for _, harmless := range []string{
		`path "a" { capabilities = ["deny"] ` + group + ` }`, `path "a" { capabilities = ["read"] mfa_methods = [] }`,
		`path "a" { capabilities = ["subscribe"] subscribe_event_types = ["kv*"] }`,
	} {
		s.Put(rootID, tempPolicy, obj{"policy": harmless}).Want(200)
	}
}

func TestPolicyExpires(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(at time.Time) obj{
		"ttl":     func(time.Time) obj { return obj{"ttl": "1m"} },
		"time":    func(at time.Time) obj { return obj{"expiration": at.Format(time.RFC3339), "ttl": 0} },
		"seconds": func(at time.Time) obj { return obj{"expiration": at.Unix()} },
	} {
		t.Run(name, func(t *testing.T) {
			s := newCurrentServer(t)
			at := s.Clock.Add(time.Minute)
			s.Put(rootID, tempPolicy, apitest.Merged(obj{"policy": readMounts}, end(at))).Want(204)
			s.Get(rootID, tempPolicy).Is("data.expiration", at)
			holder := s.Token(obj{"policies": arr{"temp"}, "ttl": "1h"})
			s.Clock = at.Add(-time.Second)
			s.Get(holder, "sys/mounts").Want(200)

			s.Clock = at // no log entry has this time yet
			s.Get(holder, "sys/mounts").Want(403)
			s.Get(rootID, tempPolicy).Want(404)
			s.List(rootID, "sys/policies/acl").Is("data.keys", arr{"default", "root"})
			s.Apply(&fsm.Tick{})
			if _, stored := s.Store.Leader.Rules().Policy("temp"); stored {
				t.Error("got the expired policy after a log entry, want it deleted")
			}
		})
	}
}

func TestWriteAuthorizedByAnExpiredPolicyIsRefused(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	s.Put(rootID, tempPolicy, obj{"policy": `path "auth/token/create" { capabilities = ["update"] }`, "ttl": 60}).Want(204)
	holder := s.Token(obj{"policies": arr{"temp"}, "ttl": "1h"})
	s.Store.BeforePropose = func() { s.Clock = s.Clock.Add(time.Minute) }
	s.Post(holder, "auth/token/create", nil).Want(403)
}

func TestEachWriteSetsTheExpirationAnew(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	for _, unasked := range []obj{{}, {"ttl": 0, "expiration": "", "cas": nil}, {"expiration": time.Time{}}} {
		s.Put(rootID, tempPolicy, obj{"policy": readMounts, "ttl": 60}).Want(204)
		s.Put(rootID, tempPolicy, apitest.Merged(obj{"policy": readMounts}, unasked)).Want(204).Advises("no longer expires")
		s.Clock = s.Clock.Add(time.Hour)
		s.Apply(&fsm.Tick{})
		s.Get(rootID, tempPolicy).Want(200).Is("data.expiration", nil)
	}
}

func TestInvalidExpirationIsRefused(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	for want, fields := range map[string]obj{
		"already elapsed":         {"expiration": s.Clock},
		"cannot supply both":      {"expiration": s.Clock.Add(time.Hour), "ttl": 60},
		"invalid expiration time": {"expiration": "tomorrow"},
		"negative":                {"ttl": -1},
	} {
		s.Put(rootID, tempPolicy, apitest.Merged(obj{"policy": readMounts}, fields)).Refused(400, want)
	}
	s.Put(rootID, "sys/policies/acl/default", obj{"policy": readMounts, "ttl": 60}).Refused(400, "cannot expire")
}

func TestRuleExpires(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	start := s.Clock
	s.Put(rootID, tempPolicy, obj{"policy": fmt.Sprintf(`path "sys/auth" { capabilities = ["deny"] expiration = "%d" }
		path "sys/*" { capabilities = ["read"] expiration = %q }`,
		start.Add(time.Minute).Unix(), start.Add(time.Hour).Format(time.RFC3339))})
	holder := s.Token(obj{"policies": arr{"temp"}, "ttl": "2h"})
	s.Get(holder, "sys/auth").Want(403)
	s.Clock = start.Add(time.Minute)
	s.Get(holder, "sys/auth").Want(200)
	rules := s.Post(rootID, "sys/grove/explain", obj{"policies": "temp", "path": "sys/auth", "capability": "read"}).At("data.rules")
	if got := rules.(arr); len(got) != 1 || got[0].(obj)["line"] != 2.0 {
		t.Errorf("got the rules %v, want only that of line 2", got)
	}
	s.Clock = start.Add(time.Hour)
	s.Get(holder, "sys/auth").Want(403)
}

func TestCheckAndSetOfPolicies(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	write := func(fields obj) *apitest.Response {
		return s.Put(rootID, tempPolicy, apitest.Merged(obj{"policy": readMounts}, fields))
	}
	write(obj{"cas": 1}).Refused(400, "did not match")
	write(obj{"cas_required": true}).Refused(400, "required")
	write(obj{"cas": -1, "cas_required": true}).Want(204)
	s.Get(rootID, tempPolicy).Is("data.version", 1).Is("data.cas_required", true)
	write(nil).Refused(400, "required")
	write(obj{"cas": -1}).Refused(400, "existing entry")
	write(obj{"cas": 0}).Refused(400, "did not match")
	write(obj{"cas": 1}).Want(204)
	s.Store.BeforePropose = func() { write(nil).Want(204) }
	write(obj{"cas": 2}).Refused(400, "did not match")
	s.Get(rootID, tempPolicy).Is("data.version", 3).Is("data.cas_required", false)
}

func TestPolicyOptionsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Apply(&fsm.SetClusterVersion{Version: fsm.PolicyOptionsVersion - 1})
	s.Store.Log = nil
	for _, fields := range []obj{
		{"ttl": 60}, {"expiration": s.Clock.Add(time.Hour)}, {"cas": -1}, {"cas_required": true},
		{"policy": `path "a" { policy = "read" expiration = "1900000000" }`},
	} {
		s.Put(rootID, tempPolicy, apitest.Merged(obj{"policy": readMounts}, fields)).Refused(400, "cluster version 9")
	}
	if len(s.Store.Log) > 0 {
		t.Errorf("got the commands %v, which the earlier release cannot read", s.Store.Log)
	}
	for range 2 {
		s.Put(rootID, tempPolicy, obj{"policy": readMounts, "ttl": 0}).Want(204)
	}
	s.Get(rootID, tempPolicy).Is("data.version", 1) // as on the replicas of that release
}

func TestDryRunOfAPolicyNamesWhoGainsAndLoses(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	const next = `path "app/new" { capabilities = ["update"] }`
	s.Put(rootID, tempPolicy, obj{"policy": `path "app/old" { capabilities = ["read"] }`}).Want(204)
	s.Put(rootID, "sys/policies/acl/wide", obj{"policy": `path "app/*" { capabilities = ["read", "update"] }`}).Want(204)
	amy := s.Post(rootID, "identity/entity", obj{"name": "amy"}).Text("data.id")
	s.Post(rootID, "identity/group", obj{"name": "team", "policies": "temp", "member_entity_ids": amy}).Want(200)
	s.Post(rootID, "auth/token/roles/ci", obj{"allowed_policies": "temp,wide"}).Want(204)
	s.CreateBob("userpass", obj{"token_policies": "temp"})
	accessor := s.Post(rootID, "auth/token/create", obj{"policies": arr{"temp"}}).Text("auth.accessor")
	s.Token(obj{"policies": arr{"wide"}})
	index := s.Store.Index

	named := func(names ...any) obj { return obj{"count": len(names), "names": append(arr{}, names...)} }
	grant := func(path, capability string) arr { return arr{obj{"path": path, "capabilities": arr{capability}}} }
	s.Put(rootID, tempPolicy, obj{"policy": next, "ttl": "1h", "dry_run": true}).Want(200).
		Is("data.dry_run", true).Is("data.version", 1).Is("data.incomplete", false).
		Is("data.rules", arr{
			obj{"path": "app/new", "before": arr{}, "after": arr{"update"}},
			obj{"path": "app/old", "before": arr{"read"}, "after": arr{}},
		}).
		Is("data.settings", arr{obj{"name": "expiration", "before": "never", "after": s.Clock.Add(time.Hour)}}).
		Is("data.effects", arr{
			obj{
				"gains": grant("app/new", "update"), "loses": grant("app/old", "read"), "conditions": arr{},
				"entities": named("amy"), "groups": named("team"), "roles": named("auth/token/roles/ci", "auth/userpass/users/bob"), "tokens": named(accessor),
			},
			obj{ // the narrow rules override those of wide
				"gains": grant("app/old", "update"), "loses": grant("app/new", "read"), "conditions": arr{},
				"entities": named(), "groups": named(), "roles": named("auth/token/roles/ci"), "tokens": named(),
			},
		})
	s.Put(rootID, "sys/policy/temp?dry_run", obj{"rules": next}).Is("data.dry_run", true)
	s.Put(rootID, tempPolicy, obj{"policy": next, "cas": 7, "dry_run": true}).Refused(400, "did not match")
	if s.Store.Index != index {
		t.Errorf("got %d log entries, want none", s.Store.Index-index)
	}
}

func TestDryRunOfAPolicyNamesRolesThatDoNotListIt(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	s.Post(rootID, "auth/token/roles/glob", obj{"allowed_policies_glob": "te*", "token_no_default_policy": true}).Want(204)
	s.Post(rootID, "auth/token/roles/not", obj{"allowed_policies_glob": "te*", "disallowed_policies": "temp"}).Want(204)
	s.CreateBob("userpass", obj{"token_policies": "other"})
	s.Post(rootID, "auth/userpass/users/amy", obj{"password": "pw", "token_no_default_policy": true}).Want(204)
	body := obj{"policy": readMounts, "dry_run": true}
	for name, want := range map[string]string{
		"temp": "[auth/token/roles/glob]", "default": "[auth/token/roles/not auth/userpass/users/bob]",
	} {
		effects := s.Put(rootID, "sys/policies/acl/"+name, body).Want(200).At("data.effects").(arr)
		if len(effects) != 1 || fmt.Sprint(effects[0].(obj)["roles"].(obj)["names"]) != want {
			t.Errorf("%s: got the effects %v, want one with the roles %s", name, effects, want)
		}
	}
	s.Put(rootID, "sys/policies/acl/root", body).Refused(400, "cannot update")
}

func TestDryRunOfAPolicyRevealsOnlyWhatTheCallerMayRead(t *testing.T) {
	t.Parallel()
	s := newCurrentServer(t)
	s.Token(obj{"policies": arr{"temp"}})
	body := obj{"policy": readMounts, "dry_run": true}
	writer := s.TokenWithPolicy(`path "sys/policies/acl/temp" { capabilities = ["update"] }`)
	s.Put(writer, tempPolicy, body).Refused(403, "needs read")
	author := s.TokenWithPolicy(`path "sys/policies/acl/temp" { capabilities = ["read", "update"] }`)
	effects := s.Put(author, tempPolicy, body).Want(200).At("data.effects").(arr)
	if got, want := fmt.Sprint(effects[0].(obj)["tokens"]), "map[count:1 names:[]]"; got != want {
		t.Errorf("got the tokens %s, want %s", got, want)
	}
}
