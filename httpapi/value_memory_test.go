package httpapi_test

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/registry"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// memberOfLargeGroups returns the token and the accessor of an entity whose groups list 20,000 policies. The token role r
// issues further ones for the alias amy.
func memberOfLargeGroups(s *apitest.Server) (id, accessor string) {
	s.Post(apitest.RootID, "auth/token/roles/r", apitest.Obj{"allowed_entity_aliases": "amy", "allowed_policies": "default"}).Want(204)
	created := s.Post(apitest.RootID, "auth/token/create/r", apitest.Obj{"entity_alias": "amy", "ttl": "1h"}).Want(200)
	var policies []string
	for i := range 10_000 {
		policies = append(policies, fmt.Sprint(i))
	}
	for _, name := range []string{"a", "b"} {
		s.Post(apitest.RootID, "identity/group", apitest.Obj{
			"name": name, "policies": policies, "member_entity_ids": created.Text("auth.entity_id"),
		}).Want(200)
	}
	return created.Text("auth.client_token"), created.Text("auth.accessor")
}

// takeBodyMemory leaves less than 256 KiB of the memory for large values.
func takeBodyMemory(s *apitest.Server) (release func()) {
	budget := httpapi.NodeOf(s.Handler).BodyMemory
	var taken []*limit.Response
	for size := int64(64 << 20); size > limit.SmallBody; {
		r := new(limit.Response)
		if budget.ReserveResponse(r, &http.Request{RemoteAddr: fmt.Sprintf("10.0.0.%d:1", len(taken))}, size) != nil {
			size /= 2
			continue
		}
		taken = append(taken, r)
	}
	return func() {
		for _, r := range taken {
			budget.ReleaseResponse(r)
		}
	}
}

func TestRequestsForLargeValuesWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewServer(t, func(c *httpapi.Config) { c.Engines.Secrets, c.Engines.Leaseless = registry.SecretsEngines() })
		s.RaiseClusterVersion()
		member, accessor := memberOfLargeGroups(s)
		s.Post(apitest.RootID, "sys/mounts/transit", apitest.Obj{"type": "transit"}).Want(204)
		s.Post(apitest.RootID, "transit/keys/k", apitest.Obj{"exportable": true, "allow_plaintext_backup": true}).Want(200)
		for range 150 {
			s.Post(apitest.RootID, "transit/keys/k/rotate", nil).Want(200)
		}
		requests := []struct {
			caller, path string
			body         apitest.Obj // nil for a GET
		}{
			{member, "auth/token/lookup-self", nil},
			{member, "sys/grove/authorize", apitest.Obj{"path": "auth/token/lookup-self", "capability": "read"}},
			{apitest.RootID, "auth/token/lookup", apitest.Obj{"token": member}},
			{apitest.RootID, "auth/token/renew-accessor", apitest.Obj{"accessor": accessor}},
			{apitest.RootID, "sys/capabilities", apitest.Obj{"token": member, "path": "a"}},
			{apitest.RootID, "auth/token/create/r", apitest.Obj{"entity_alias": "amy"}},
			{apitest.RootID, "transit/backup/k", nil},
		}
		for _, r := range requests {
			release := takeBodyMemory(s)
			status := make(chan int, 1)
			go func() {
				if r.body == nil {
					status <- s.Get(r.caller, r.path).Status
				} else {
					status <- s.Post(r.caller, r.path, r.body).Status
				}
			}()
			if synctest.Wait(); len(status) > 0 {
				t.Errorf("%s: got an answer without free memory, want a wait", r.path)
			}
			s.Get(apitest.RootID, "transit/keys/k").Want(200)
			release()
			if got := <-status; got != 200 {
				t.Errorf("%s: got the status %d after the wait, want 200", r.path, got)
			}
		}

		reader := s.TokenWithPolicy(`path "transit/*" { capabilities = ["read"] }`, apitest.Obj{})
		release, status := takeBodyMemory(s), make(chan int)
		go func() { status <- s.Get(reader, "transit/backup/k").Status }()
		synctest.Wait()
		s.Post(apitest.RootID, "auth/token/revoke", apitest.Obj{"token": reader}).Want(204)
		release()
		if got := <-status; got != 403 {
			t.Errorf("a token that was revoked during its wait: got the status %d, want 403", got)
		}

		defer takeBodyMemory(s)()
		began := time.Now()
		s.Get(member, "auth/token/lookup-self").Want(503)
		if got := time.Since(began); got != 90*time.Second {
			t.Errorf("got the refusal after %v, want it at the deadline of 90s", got)
		}
		s.Post(apitest.RootID, "auth/token/revoke", apitest.Obj{"token": member}).Want(204)
	})
}

func TestValueBeyondAThirdOfTheNodesMemoryIsRefused(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	member, _ := memberOfLargeGroups(s)
	httpapi.NodeOf(s.Handler).MemoryLimit = 4 << 20
	s.Get(member, "auth/token/lookup-self").Refused(400, "more than a third of this node's memory of 4 MiB")
}

func TestABurstOfCostlyWorkWaitsWithoutSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewServer(t, func(c *httpapi.Config) {
			c.Engines.Secrets, c.Engines.Leaseless = registry.SecretsEngines()
			c.Limits.Requests = 4
		})
		s.RaiseClusterVersion()
		s.Post(apitest.RootID, "sys/mounts/transit", apitest.Obj{"type": "transit"}).Want(204)
		s.Post(apitest.RootID, "transit/keys/k", apitest.Obj{"type": "ed25519"}).Want(200)
		reader := s.TokenWithPolicy(`path "*" { capabilities = ["read"] }`, apitest.Obj{})
		turn := occupyProcessor(s, engine.ShortWork)
		const burst = 24
		status := make(chan int, burst)
		for range burst {
			go func() { status <- s.Get(reader, "transit/export/public-key/k").Status }()
			synctest.Wait()
		}
		s.Get(reader, "auth/token/lookup-self").Want(200)
		<-time.After(time.Minute)
		turn.End()
		for range burst {
			if got := <-status; got != 200 {
				t.Errorf("got the status %d, want 200", got)
			}
		}
	})
}

func TestWaitingLoginsLeaveMemoryToTheHoldersAtTheirAddress(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		root := newRootTenant(t).withLogins()
		node := httpapi.NodeOf(root.s.Handler)
		node.WaitMemory = limit.NewBodyMemory(1 << 20)
		var turns []*limit.Turn
		for _, job := range []limit.Job{{Traffic: limit.StrangerTraffic}, {Work: engine.BriefWork, Traffic: limit.SudoTraffic}} {
			turns = append(turns, node.Engines.Scheduler.Take(job))
		}
		var logins sync.WaitGroup
		var refused atomic.Int32
		for i := range 100 {
			logins.Go(func() {
				if root.logIn(fmt.Sprint("user", i)).Status == 503 {
					refused.Add(1)
				}
			})
		}
		if synctest.Wait(); refused.Load() == 0 {
			t.Error("the logins have not used up their memory")
		}
		root.set("sys/policies/acl/long", apitest.Obj{"policy": everything + strings.Repeat("\n# a comment", 2000)})
		turns[0].End()
		logins.Wait()
	})
}
