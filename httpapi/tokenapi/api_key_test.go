package tokenapi_test

import (
	"crypto/rand"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	keyRole    = "auth/token/roles/key"
	createKey  = "auth/token/create/key"
	lookupSelf = "auth/token/lookup-self"
	reportLeak = "sys/grove/keys/report-leak"
	day        = 24 * time.Hour
)

// addKeyRole adds the gateway "shop" and the role "key", whose keys may rotate themselves.
func addKeyRole(s *apitest.Server) *apitest.Server {
	s.OpenShop()
	s.Put(rootID, "sys/policies/acl/rotate", obj{"policy": `
path "sys/grove/keys/rotate-self" { capabilities = ["update"] }
path "auth/token/create" { capabilities = ["update"] }`}).Want(204)
	s.Put(rootID, keyRole, obj{"key_prefix": "acme_live", "allowed_policies": "shop,rotate", "orphan": true}).Want(204)
	return s
}

func newKeyServer(t *testing.T) *apitest.Server {
	t.Parallel()
	return addKeyRole(apitest.NewServer(t))
}

// newKey returns a key of the role "key" and its accessor.
func newKey(s *apitest.Server, more ...obj) (key, accessor string) {
	s.Helper()
	a := s.Post(rootID, createKey, apitest.Merged(obj{}, more...)).Want(200)
	return a.Text("auth.client_token"), a.Text("auth.accessor")
}

func hintOf(key string) string { return "acme_live_…" + key[len(key)-4:] }

func mistype(key string) string {
	if key[20] == 'a' {
		return key[:20] + "b" + key[21:]
	}
	return key[:20] + "a" + key[21:]
}

func TestKeysHaveThePrefixOfTheirRole(t *testing.T) {
	s := newKeyServer(t)
	s.Get(rootID, keyRole).Is("data.key_prefix", "acme_live_")
	plain, accessor := newKey(s)
	repeated := s.CallTwice("POST", rootID, createKey, nil, "k").Want(200).Text("auth.client_token")
	wrapped := s.Unwrap(rootID, s.Wrapped("POST", rootID, createKey, nil).Text("wrap_info.token")).Text("auth.client_token")
	for _, key := range []string{plain, repeated, wrapped} {
		if prefix, intact := token.ID(key).KeyPrefix(); prefix != "acme_live_" || !intact {
			t.Errorf("the key %q has the prefix %q, intact %v", key, prefix, intact)
		}
		s.Get(key, lookupSelf).Want(200).Is("data.key_hint", hintOf(key))
		s.WantNotInLog(key[10:42])
	}
	if list := s.Get(rootID, "sys/grove/tokens/"+accessor).Want(200).Raw; !strings.Contains(list, hintOf(plain)) {
		t.Errorf("the search does not show the hint: %s", list)
	}
	s.Get(s.ChildOf(plain, nil), lookupSelf).Is("data.key_hint", nil)
	s.Post(rootID, createKey, obj{"id": "mine"}).Refused(400, "custom ID")
	s.Post(rootID, createKey, obj{"type": "batch"}).Refused(400, "cannot be batch tokens")
}

func TestInvalidKeyFields(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Put(rootID, keyRole, obj{"key_prefix": "acme_"}).Refused(400, "cluster version 6")
	s.Put(rootID, keyRole, obj{"key_prefix": "", "key_max_ttl": 0}).Want(204)
	s.Get(rootID, keyRole).Is("data.key_prefix", nil)
	s.RaiseClusterVersion()
	for _, prefix := range []string{"hvs.", "Acme_", "a", "<b>", strings.Repeat("a", 32)} {
		s.Put(rootID, keyRole, obj{"key_prefix": prefix}).Refused(400, "such as acme_live_")
	}
	s.Put(rootID, keyRole, obj{"key_ttl": "365d"}).Refused(400, "raise key_max_ttl")
	s.Put(rootID, keyRole, obj{"key_max_ttl": "40000d"}).Refused(400, "a lifetime is between")
	s.Put(rootID, keyRole, obj{"key_prefix": "acme_", "token_type": "default-batch"}).Refused(400, "service tokens")
}

func TestRoleAllowsLongLifetimes(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, keyRole, obj{"key_ttl": "100d", "key_max_ttl": "365d"}).Want(204)
	key, _ := newKey(s)
	s.Get(key, lookupSelf).Is("data.ttl", int(100*day/time.Second))
	s.Post(rootID, createKey, obj{"ttl": "900d"}).Is("auth.lease_duration", int(365*day/time.Second))
	s.Post(key, "auth/token/create", obj{"ttl": "90d"}).Is("auth.lease_duration", int(32*day/time.Second))
	s.Clock = s.Clock.Add(90 * day)
	s.Post(key, "auth/token/renew-self", obj{"increment": "900d"}).Is("auth.lease_duration", int(275*day/time.Second))
}

func TestMistypedKeyNeedsNoRead(t *testing.T) {
	s := newKeyServer(t)
	key, _ := newKey(s)
	typo, barriers := mistype(key), s.Store.Barriers
	s.Get(typo, lookupSelf).Refused(403, "checksum")
	s.Post(typo, "auth/token/create", nil).Refused(403, "checksum")
	s.Get(typo, "secret/data/a").Refused(403, "checksum")
	s.Get(typo, apitest.ReadOrder).Refused(401, "checksum")
	s.ThroughGateway(typo, "GET", "/orders/7").Refused(401, "checksum")
	s.Post("", reportLeak, obj{"token": typo}).Refused(400, "checksum")
	if n := s.Store.Barriers - barriers; n != 0 {
		t.Errorf("the refusals took %d read barriers", n)
	}
	s.Post(rootID, "auth/token/lookup", obj{"token": typo}).Refused(403, "checksum")
	s.Post(rootID, "auth/token/revoke", obj{"token": typo}).Refused(400, "checksum")
	s.Post(rootID, "auth/token/create", obj{"id": typo}).Refused(400, "API keys of a role")

	s.Cluster.State.StateAge = time.Hour
	s.Get(typo, lookupSelf).Refused(403, "invalid token")
	if s.Store.Barriers == barriers {
		t.Error("a node with an old state has refused without a read")
	}
}

func TestCustomTokensThatLookLikeKeysWork(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	earlier := s.Token(obj{"id": "acme_live_" + strings.Repeat("a", 38)})
	addKeyRole(s)
	s.Get(earlier, lookupSelf).Want(200).Is("data.key_hint", nil)
	s.ThroughGateway(earlier, "GET", "/orders/7").Want(200)
	s.Store.Lagging = true
	s.Get(s.Token(obj{"id": "other_" + strings.Repeat("a", 38)}), lookupSelf).Want(200)
	s.Post(rootID, "auth/token/revoke", obj{"token": earlier}).Want(204)
}

func TestAnyoneRevokesALeakedKey(t *testing.T) {
	s := newKeyServer(t)
	s.Put(rootID, keyRole, obj{"token_bound_cidrs": "10.0.0.0/8", "token_no_default_policy": true}).Want(204)
	s.Store.Lagging = true
	key, _ := newKey(s, obj{"meta": obj{"team": "a"}, "num_uses": 3})
	s.Put(rootID, "sys/grove/locks/a", obj{"filter": `meta.team == "a"`})
	revoked := s.Post("", reportLeak, obj{"token": key}).Want(204)
	s.WantUses(key, -1)

	s.Put(rootID, keyRole, obj{"key_disable_leak_reports": true}).Want(204)
	protected, _ := newKey(s, obj{"num_uses": 3})
	unknown, _ := token.KeyPrefix("acme_live_").NewID(rand.Reader)
	entries := len(s.Store.Log)
	for _, other := range []string{key, protected, string(unknown)} {
		if a := s.Post("", reportLeak, obj{"token": other}).Want(204); len(a.Header) != len(revoked.Header) {
			t.Errorf("the headers %v differ from those of a revocation, %v", a.Header, revoked.Header)
		}
	}
	s.Post("", reportLeak, obj{"token": s.Token(nil)}).Refused(400, "want an API key")
	if n := len(s.Store.Log) - entries; n != 1 {
		t.Errorf("the ignored reports and one creation took %d log entries", n)
	}
	s.WantUses(protected, 3)
}

func TestAuditRecordsOfKeysHoldNoKey(t *testing.T) {
	t.Parallel()
	s := apitest.NewAuditedServer(t)
	addKeyRole(s.Server)
	s.Enable("f", s.File)
	old, _ := newKey(s.Server)
	key := s.Call("POST", old, rotateSelf, nil, apitest.KeyHeader, "k").Want(200).Text("auth.client_token")
	if _, response := s.Last(); response["response.auth.accessor"] == nil || response["response.auth.accessor"] != response["auth.accessor"] {
		t.Errorf("the record of the rotation does not name the token: %v", response)
	}
	s.Call("POST", old, rotateSelf, nil, apitest.KeyHeader, "k").Want(200)
	s.Get(mistype(key), lookupSelf).Want(403)
	for _, path := range []string{"sys/grove/tokens/KEY/usage", "sys/grove/own/tokens/KEY/rotate", reportLeak + "/KEY"} {
		s.Post(rootID, strings.Replace(path, "KEY", key, 1), nil)
		if request, _ := s.Last(); request["request.path"] != strings.Replace(path, "KEY", "(token)", 1) {
			t.Errorf("got the path %v in the record of %s, want it without the key", request["request.path"], path)
		}
	}
	s.Post("", reportLeak, obj{"token": key}).Want(204)
	if request, _ := s.Last(); request["request.path"] != reportLeak || request["request.data.token"] == nil {
		t.Errorf("the report has no record: %v", request)
	}
	if text, err := os.ReadFile(s.File); err != nil || strings.Contains(string(text), key[21:42]) || strings.Contains(string(text), old[10:42]) {
		t.Errorf("the audit file holds a key, error %v", err)
	}
}
