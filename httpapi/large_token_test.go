package httpapi_test

import (
	"fmt"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// occupyProcessor gives a server a scheduler with one processor, and takes that for one kind of the work of root's holders.
func occupyProcessor(s *apitest.Server, work engine.Work) *limit.Turn {
	scheduler := limit.NewScheduler(1, limit.NewSystemClock())
	httpapi.NodeOf(s.Handler).Engines.Scheduler = scheduler
	return scheduler.Take(limit.Job{Work: work})
}

func manyKeys() apitest.Obj {
	meta := apitest.Obj{}
	for i := range 300 {
		meta[fmt.Sprint("key", i)] = ""
	}
	return meta
}

func TestEveryEntrancePacesLargeTokens(t *testing.T) {
	synctest.Test(t, testEveryEntrancePacesLargeTokens)
}

func testEveryEntrancePacesLargeTokens(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	const rules = `path "app/a" { capabilities = ["read"] }
		path "auth/token/*" { capabilities = ["read", "update"] }
		path "sys/grove/oauth2/*" { capabilities = ["update"] }`
	small, large := s.TokenWithPolicy(rules, apitest.Obj{}), s.TokenWithPolicy(rules, apitest.Obj{"meta": manyKeys()})
	question := apitest.Obj{"path": "app/a", "capability": "read"}
	query := "sys/grove/authorize?" + url.Values{"path": {"app/a"}, "capability": {"read"}}.Encode()
	requests := map[string]func(id string) *apitest.Response{
		"lookup-self":   func(id string) *apitest.Response { return s.Get(id, "auth/token/lookup-self") },
		"check by POST": func(id string) *apitest.Response { return s.Post(id, "sys/grove/authorize", question) },
		"check by GET":  func(id string) *apitest.Response { return s.Get(id, query) },
	}
	for _, path := range []string{"auth/token/lookup", "sys/grove/oauth2/introspect"} {
		requests[path] = func(id string) *apitest.Response { return s.Post(small, path, apitest.Obj{"token": id}) }
	}
	waits := func(send func(id string) *apitest.Response, id string, status int) bool {
		defer occupyProcessor(s, engine.BriefWork).End()
		start := time.Now()
		send(id).Want(status)
		return time.Since(start) > 0
	}
	for name, send := range requests {
		if got := [2]bool{waits(send, small, 200), waits(send, large, 200)}; got != [2]bool{false, true} {
			t.Errorf("%s: got the waits %v for a small and a large token, want only the second", name, got)
		}
	}
	revoke := func(id string) *apitest.Response { return s.Post(small, "auth/token/revoke", apitest.Obj{"token": id}) }
	if waits(revoke, large, 204) {
		t.Error("the revocation of a large token has waited")
	}
}

func TestRequestIsAdmittedAgainAfterItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewServer(t)
		const policy = "sys/policies/acl/reader"
		s.Put(apitest.RootID, policy, apitest.Obj{"policy": `path "*" { capabilities = ["read"] }`})
		large := s.Token(apitest.Obj{"policies": "reader", "no_default_policy": true, "meta": manyKeys()})
		small := s.Token(apitest.Obj{"policies": "reader", "no_default_policy": true})
		turn := occupyProcessor(s, engine.BriefWork)
		requests, responses := []func() *apitest.Response{
			func() *apitest.Response { return s.Get(large, "sys/grove/authorize?path=app/a&capability=read") },
			func() *apitest.Response { return s.Get(large, "auth/token/lookup-self") },
			func() *apitest.Response { return s.Get(small, "auth/token/lookup?token="+large) },
		}, make(chan *apitest.Response)
		for _, send := range requests {
			go func() { responses <- send() }()
			synctest.Wait()
		}
		s.Call("DELETE", apitest.RootID, policy, nil).Want(204)
		turn.End()
		for range requests {
			(<-responses).Want(403)
		}
	})
}
