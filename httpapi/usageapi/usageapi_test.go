package usageapi_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apitest"
)

type obj = apitest.Obj

const root = apitest.RootID

// usageOf writes the counted requests, and reads the usage of a token as an administrator.
func usageOf(s *apitest.Server, id string) *apitest.Response {
	s.Helper()
	if err := s.Store.FlushUsage(); err != nil {
		s.Fatal(err)
	}
	accessor := s.Post(root, "auth/token/lookup", obj{"token": id}).Want(200).Text("data.accessor")
	return s.Get(root, "sys/grove/tokens/"+accessor+"/usage").Want(200)
}

// day formats one of the 31 days of a response.
func day(a *apitest.Response, i int) string {
	d := a.At("data.days").([]any)[i].(obj)
	return fmt.Sprint(d["date"], " ", d["allowed"], d["refused"])
}

func TestRequestsAreCountedByDay(t *testing.T) {
	s := apitest.NewLockServer(t)
	key := s.TeamToken(obj{"track_usage": true})
	usageOf(s, key).Is("data.tracked", true).Is("data.last_request", nil)

	entries := len(s.Store.Log)
	s.Get(key, "auth/token/lookup-self").Want(200).Is("data.track_usage", true)
	s.Get(key, "cubbyhole/missing").Want(404)
	s.Get(key, "sys/mounts").Want(403)
	s.Clock, s.Remote = s.Clock.Add(24*time.Hour), "[2001:db8::7]:4711"
	s.Get(key, "auth/token/lookup-self").Want(200)
	if got := len(s.Store.Log); got != entries {
		t.Errorf("requests wrote %d log entries, want none", got-entries)
	}

	a := usageOf(s, key).Is("data.allowed", 3).Is("data.refused", 1).Is("data.last_address", "2001:db8::7").Is("data.last_via", "")
	got, want := []string{day(a, 28), day(a, 29), day(a, 30)}, []string{"2027-01-14 0 0", "2027-01-15 2 1", "2027-01-16 1 0"}
	if !slices.Equal(got, want) {
		t.Errorf("the last days are %q, want %q", got, want)
	}

	s.LockTeam().Want(200)
	s.Get(key, "auth/token/lookup-self").Want(403)
	usageOf(s, key).Is("data.refused", 2)
}

func TestOldDaysLeaveButStayInTheTotal(t *testing.T) {
	s := apitest.NewLockServer(t)
	key := s.Token(obj{"track_usage": true, "policies": "default", "period": "48h"})
	var used int64
	for i := range 70 {
		s.Clock = s.Clock.Add(24 * time.Hour)
		s.Post(key, "auth/token/renew-self", nil).Want(200)
		if usageOf(s, key); i == 35 {
			used = s.Store.Leader.MemoryByArea()["usage"]
		}
	}
	if got, want := day(usageOf(s, key).Is("data.allowed", 70), 0), "2027-02-24 1 0"; got != want {
		t.Errorf("the first day is %q, want %q", got, want)
	}
	if got := s.Store.Leader.MemoryByArea()["usage"]; got != used {
		t.Errorf("70 days take %d bytes, want the %d of 36 days", got, used)
	}
	s.Post(root, "auth/token/revoke", obj{"token": key}).Want(204)
	if got := s.Store.Leader.MemoryByArea()["usage"]; got != 0 {
		t.Errorf("a revoked key keeps %d bytes, want 0", got)
	}
}

func TestChecksNameTheClientAndTheirSender(t *testing.T) {
	s := apitest.NewServer(t).OpenShop(obj{"client_address_header": "X-Real-Ip", "trusted_addresses": "192.0.2.1"})
	key := s.ShopToken(obj{"track_usage": true})
	s.ThroughGateway(key, "GET", "/orders/7", "X-Real-Ip", "203.0.113.9").Want(200)
	s.ThroughGateway(key, "GET", "/admin", "X-Real-Ip", "203.0.113.10").Want(403)
	usageOf(s, key).Is("data.allowed", 1).Is("data.refused", 1).Is("data.last_address", "203.0.113.10").Is("data.last_via", "192.0.2.1")

	s.Post(key, apitest.AuthorizePath, obj{"path": "app/other", "capability": "read"}).Want(200)
	usageOf(s, key).Is("data.refused", 2).Is("data.last_address", "").Is("data.last_via", "192.0.2.1")

	s.Post(root, "sys/grove/oauth2/introspect", obj{"token": key, "client_address": "203.0.113.11"}).Want(200)
	usageOf(s, key).Is("data.allowed", 2).Is("data.last_address", "203.0.113.11")
	s.Get(key, "sys/grove/usage").Want(200).Is("data.allowed", 2)
}

func TestWhichTokensTrackUsage(t *testing.T) {
	s := apitest.NewLockServer(t)
	s.Put(root, "auth/token/roles/on", obj{"track_usage": true}).Want(204)
	s.Get(root, "auth/token/roles/on").Is("data.track_usage", "on")
	s.Put(root, "auth/token/roles/plain", nil).Want(204)
	s.Get(root, "auth/token/roles/plain").Is("data.track_usage", nil)
	s.Put(root, "auth/token/roles/plain", obj{"track_usage": "daily"}).Refused(400, "want auto, on or off")
	s.Post(root, "auth/token/create", obj{"type": "batch", "policies": "default", "track_usage": true}).Refused(400, "batch tokens")

	tracked := s.Token(obj{"track_usage": true})
	for _, c := range []struct {
		name, creator, path string
		body                obj
		want                bool
	}{
		{"plain token", root, "auth/token/create", nil, false},
		{"plain role", tracked, "auth/token/create/plain", nil, false},
		{"role", root, "auth/token/create/on", obj{"track_usage": false}, true},
		{"child", tracked, "auth/token/create", obj{"track_usage": false}, true},
		{"orphan", tracked, "auth/token/create-orphan", nil, true},
	} {
		id := s.Post(c.creator, c.path, c.body).Want(200).Text("auth.client_token")
		s.Get(id, "auth/token/lookup-self").Want(200)
		if a := usageOf(s, id); a.At("data.tracked") != c.want || (a.At("data.allowed") == 1.0) != c.want {
			t.Errorf("%s: usage is %v, want tracked=%v", c.name, a.At("data"), c.want)
		}
	}
	if got := s.Store.Leader.Usage().Len(); got != 4 {
		t.Errorf("%d tokens have an entry, want the 4 that track their usage", got)
	}
}

func TestUsageWaitsForTheUpgrade(t *testing.T) {
	s := apitest.NewServer(t)
	s.Put(root, "auth/token/roles/r", obj{"track_usage": "on"}).Refused(400, "cluster version 6")
	s.Put(root, "auth/token/roles/r", obj{"track_usage": "auto"}).Want(204)
	s.Post(root, "auth/token/create", obj{"track_usage": true}).Refused(400, "cluster version 6")
}

func TestFailedBatchesNeverCountTwice(t *testing.T) {
	for _, c := range []struct {
		code       fsm.Code
		kept, lost int
	}{{fsm.Unavailable, 1, 0}, {fsm.OutcomeUnknown, 0, 1}} {
		s := apitest.NewLockServer(t)
		key := s.TeamToken(obj{"track_usage": true})
		s.Get(key, "auth/token/lookup-self").Want(200)
		s.Store.FailNext(fsm.Errorf(c.code, "no leader"))
		if err := s.Store.FlushUsage(); err == nil {
			t.Errorf("code %d: the batch was written", c.code)
		}
		usageOf(s, key).Is("data.allowed", c.kept)
		if got := s.Store.LostUsage(); got != uint64(c.lost) {
			t.Errorf("code %d: %d requests are lost, want %d", c.code, got, c.lost)
		}
		entries := len(s.Store.Log)
		if usageOf(s, key); len(s.Store.Log) != entries {
			t.Errorf("code %d: an empty batch was written", c.code)
		}
	}
}

func TestRestoreKeepsThePresentCounts(t *testing.T) {
	s := apitest.NewLockServer(t)
	key := s.TeamToken(obj{"track_usage": true})
	s.Get(key, "auth/token/lookup-self").Want(200)
	usageOf(s, key)
	restored := s.Store.Replica
	s.Store.Restart() // detaches the replica, which now stands for a snapshot

	s.Get(key, "auth/token/lookup-self").Want(200)
	later := s.TeamToken(obj{"track_usage": true})
	s.Get(later, "auth/token/lookup-self").Want(200)
	usageOf(s, key)

	restored.MergeClusterState(s.Store.Leader)
	got := restored.Usage().Of(restored.ClusterIdentity().Salt.Hash(token.ID(key))).Total.Allowed
	if err := restored.Check(); err != nil || got != 2 || restored.Usage().Len() != 1 {
		t.Errorf("after the restore: %d requests, %d entries, %v; want 2 requests and 1 entry", got, restored.Usage().Len(), err)
	}
}

func TestHoldersReadOnlyTheirOwnUsage(t *testing.T) {
	s := apitest.NewLockServer(t)
	const rules = `path "sys/grove/own/*" { capabilities = ["read"] } path "auth/token/create" { capabilities = ["update"] }`
	holder, stranger := s.TokenWithPolicy(rules), s.TokenWithPolicy(rules)
	key := s.ChildOf(holder, obj{"track_usage": true, "budget_requests": 1})
	s.Get(key, "sys/grove/own/tokens").Want(200)
	s.Get(key, "sys/grove/own/tokens").Want(429)
	path := "sys/grove/own/tokens/" + usageOf(s, key).Text("data.accessor") + "/usage"
	s.Get(holder, path).Want(200).Is("data.allowed", 1).Is("data.refused", 1)
	s.Get(stranger, path).Want(404)
	s.Get(key, "sys/grove/usage").Want(200).Is("data.refused", 1)
}
