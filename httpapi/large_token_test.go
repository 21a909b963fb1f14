package httpapi_test

import (
	"fmt"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// takenSlot returns slots that refuse every holder at once.
func takenSlot(t *testing.T) *limit.SharedSlots {
	slots := limit.NewSharedSlots(1, 1, 0, time.Minute)
	if _, err := slots.Acquire(t.Context(), "", limit.Share{}); err != nil {
		t.Fatal(err)
	}
	return slots
}

func manyKeys() apitest.Obj {
	meta := apitest.Obj{}
	for i := range 300 {
		meta[fmt.Sprint("key", i)] = ""
	}
	return meta
}

func TestEveryEntrancePacesLargeTokens(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	const rules = `path "app/a" { capabilities = ["read"] }
		path "auth/token/*" { capabilities = ["read", "update"] }
		path "sys/grove/oauth2/*" { capabilities = ["update"] }`
	small, large := s.TokenWithPolicy(rules, apitest.Obj{}), s.TokenWithPolicy(rules, apitest.Obj{"meta": manyKeys()})
	question := apitest.Obj{"path": "app/a", "capability": "read"}
	query := "sys/grove/authorize?" + url.Values{"path": {"app/a"}, "capability": {"read"}}.Encode()
	asCaller := map[string]func(id string) *apitest.Response{
		"lookup-self":   func(id string) *apitest.Response { return s.Get(id, "auth/token/lookup-self") },
		"check by POST": func(id string) *apitest.Response { return s.Post(id, "sys/grove/authorize", question) },
		"check by GET":  func(id string) *apitest.Response { return s.Get(id, query) },
	}
	asField := map[string]func(id string) *apitest.Response{}
	for _, path := range []string{"auth/token/lookup", "sys/grove/oauth2/introspect"} {
		asField[path] = func(id string) *apitest.Response { return s.Post(small, path, apitest.Obj{"token": id}) }
	}
	wantPaced := func(slot string, requests map[string]func(string) *apitest.Response) {
		for name, send := range requests {
			if got := [2]int{send(small).Status, send(large).Status}; got != [2]int{200, 503} {
				t.Errorf("%s while %s is taken: got the statuses %v for a small and a large token, want 200 and 503", name, slot, got)
			}
		}
	}

	node := httpapi.NodeOf(s.Handler)
	free := node.LargeLookups
	node.LargeLookups = takenSlot(t)
	wantPaced("the slot for lookups", asCaller)

	node.LargeLookups, node.Engines.Scheduler.Turns = free, takenSlot(t)
	wantPaced("the turn", asCaller)
	wantPaced("the turn", asField)
	s.Post(small, "auth/token/revoke", apitest.Obj{"token": large}).Want(204)
}

func TestRequestIsAdmittedAgainAfterItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewServer(t)
		const policy = "sys/policies/acl/reader"
		s.Put(apitest.RootID, policy, apitest.Obj{"policy": `path "*" { capabilities = ["read"] }`})
		large := s.Token(apitest.Obj{"policies": "reader", "no_default_policy": true, "meta": manyKeys()})
		turns := limit.NewSharedSlots(1, 1, 4, time.Minute)
		httpapi.NodeOf(s.Handler).Engines.Scheduler.Turns = turns
		release, err := turns.Acquire(t.Context(), "", limit.Share{})
		if err != nil {
			t.Fatal(err)
		}
		paths, responses := []string{"sys/grove/authorize?path=app/a&capability=read", "auth/token/lookup-self"}, make(chan *apitest.Response)
		for _, path := range paths {
			go func() { responses <- s.Get(large, path) }()
			time.Sleep(time.Second) // on the simulated clock, until the request waits for the turn
		}
		s.Call("DELETE", apitest.RootID, policy, nil).Want(204)
		release()
		for range paths {
			(<-responses).Want(403)
		}
	})
}
