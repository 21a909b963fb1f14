package combinedapi_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/client"
	"github.com/tokengrove/grove/httpapi/internal/combinedapi"
)

type obj = apitest.Obj

const root = apitest.RootID

func lookup(token string) obj { return obj{"path": "auth/token/lookup-self", "token": token} }

// send returns the status of each part. The root token in the header must give them no rights.
func send(s *apitest.Server, parts []obj, headers ...string) (*apitest.Response, []int) {
	s.Helper()
	r := s.Call("POST", root, combinedapi.Path, obj{"requests": parts}, headers...).Want(200)
	var statuses []int
	for _, part := range r.At("responses").(apitest.Arr) {
		statuses = append(statuses, int(part.(obj)["status"].(float64)))
	}
	return r, statuses
}

// partOf returns the response to one part.
func partOf(r *apitest.Response, i int) *apitest.Response {
	part := *r
	part.Body = r.At("responses").(apitest.Arr)[i].(obj)
	return &part
}

func countOf(statuses []int, status int) int {
	return len(slices.DeleteFunc(slices.Clone(statuses), func(s int) bool { return s != status }))
}

func TestEachPartHasItsOwnTokenAndResponse(t *testing.T) {
	s := apitest.NewServer(t)
	plain, victim := s.Token(obj{"policies": "default"}), s.Token(obj{"policies": "default"})
	r, got := send(s, []obj{
		lookup(plain), lookup("unknown"), lookup(""), {"path": "auth/token/lookup-self"},
		{"path": "auth/token/create", "token": plain},
		{"path": "auth/token/create", "token": root, "body": obj{"ttl": "soon"}},
		{"path": "auth/token/create", "token": root, "body": "no object"},
		{"path": "auth/token/revoke", "token": root, "body": obj{"token": victim}},
		{"path": "sys/grove/authorize", "body": obj{"path": "app/a", "capability": "read"}},
	}, "Authorization", "Bearer "+root)
	if want := []int{200, 403, 403, 403, 403, 400, 400, 204, 401}; !slices.Equal(got, want) {
		t.Errorf("got the statuses %v, want %v: %s", got, want, r.Raw)
	}
	s.Get(victim, "auth/token/lookup-self").Want(403)
}

func TestBriefAnswersAgreeWithFullOnes(t *testing.T) {
	s := apitest.NewServer(t)
	key := s.TokenWithPolicy(`path "app/a" { capabilities = ["read"] }`, obj{"meta": obj{"team": "shop"}})
	check := func(token, capability, brief string) obj {
		return obj{"path": "sys/grove/authorize", "token": token, "brief": brief, "body": obj{"path": "app/a", "capability": capability}}
	}
	r, got := send(s, []obj{
		check(key, "read", ""), check(key, "read", "decision"), check(key, "delete", "decision"), check(key, "read", "caller"),
		check("unknown", "read", "decision"),
	})
	if want := []int{200, 200, 200, 200, 401}; !slices.Equal(got, want) {
		t.Fatalf("got the statuses %v, want %v: %s", got, want, r.Raw)
	}
	full := partOf(r, 0).At("body.data.token").(obj)
	partOf(r, 1).Is("body", obj{"allowed": true})
	partOf(r, 2).Is("body", obj{"allowed": false})
	partOf(r, 3).Is("body", obj{"allowed": true, "token": obj{
		"accessor": full["accessor"], "display_name": full["display_name"], "meta": full["meta"],
	}})
}

func TestPartsThatRaceSpendEachUseOnce(t *testing.T) {
	s := apitest.NewServer(t)
	limited := s.Token(obj{"policies": "default", "num_uses": 5})
	if _, got := send(s, slices.Repeat([]obj{lookup(limited)}, client.MaxCombinedRequests)); countOf(got, 200) != 5 {
		t.Errorf("got %d lookups with a token of 5 uses", countOf(got, 200))
	}
}

func TestPartsThatRaceSpendEachUnitOfABudgetOnce(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	for _, brief := range []string{"", "decision", "caller"} {
		key := s.TokenWithPolicy(`path "app/a" { capabilities = ["read"] }`, obj{"budget_requests": 11})
		// Five checks leave one unit, which the refused ones must not take.
		for _, round := range []struct{ cost, want int }{{2, 5}, {1, 1}} {
			body := obj{"path": "app/a", "capability": "read", "cost": round.cost}
			check := obj{"path": "sys/grove/authorize", "token": key, "brief": brief, "body": body}
			_, got := send(s, slices.Repeat([]obj{check}, client.MaxCombinedRequests))
			if countOf(got, 200) != round.want || countOf(got, 429) != len(got)-round.want {
				t.Errorf("brief %q, cost %d: got %v, want %d times 200 and otherwise 429", brief, round.cost, got, round.want)
			}
		}
	}
}

func TestPartsSeeEarlierWritesOnALaggingReplica(t *testing.T) {
	s := apitest.NewServer(t)
	revoked := s.Token(obj{"policies": "default"})
	s.Get(revoked, "auth/token/lookup-self").Want(200)
	s.Store.Lagging = true
	s.Post(root, "auth/token/revoke", obj{"token": revoked}).Want(204)
	created := s.Token(obj{"policies": "default"})
	if _, got := send(s, []obj{lookup(revoked), lookup(created)}); !slices.Equal(got, []int{403, 200}) {
		t.Errorf("got the statuses %v, want 403 for the revoked token and 200 for the new one", got)
	}
}

func TestPartsThatWaitDoNotHoldUpOthers(t *testing.T) {
	s := apitest.NewServer(t)
	var proposing sync.WaitGroup
	proposing.Add(client.MaxCombinedRequests)
	s.Store.ProposeError = func() error {
		proposing.Done()
		proposing.Wait() // until all parts have proposed
		return nil
	}
	parts := slices.Repeat([]obj{{"path": "auth/token/create", "token": root}}, client.MaxCombinedRequests)
	if _, got := send(s, parts); countOf(got, 200) != len(parts) {
		t.Errorf("got the statuses %v, want 200 for each", got)
	}
}

func TestRepeatedPartWithAKeyTakesEffectOnce(t *testing.T) {
	s := apitest.NewServer(t)
	parts := []obj{
		{"path": "auth/token/create", "token": root, "idempotency_key": "first-key-of-the-test"},
		{"path": "auth/token/create", "token": root, "idempotency_key": "second-key-of-the-test"},
	}
	first, _ := send(s, parts)
	again, _ := send(s, parts)
	tokenOf := func(r *apitest.Response, i int) string { return partOf(r, i).Text("body.auth.client_token") }
	if tokenOf(first, 0) == tokenOf(first, 1) || tokenOf(again, 0) != tokenOf(first, 0) || tokenOf(again, 1) != tokenOf(first, 1) {
		t.Errorf("got %s and then %s, want the same two tokens", first.Raw, again.Raw)
	}
	partOf(again, 0).Is("headers.Idempotency-Replayed", apitest.Arr{"true"})
}

func TestHeadersHoldForEachPart(t *testing.T) {
	s := apitest.NewServer(t)
	create := []obj{{"path": "auth/token/create", "token": root}}
	if r, _ := send(s, create, apitest.WrapHeader, "1m"); partOf(r, 0).At("body.wrap_info") == nil {
		t.Errorf("got %s, want a wrapped token", r.Raw)
	}
	if _, got := send(s, create, "X-Vault-Namespace", "team"); got[0] != 404 {
		t.Errorf("got the status %d in an unknown namespace, want 404", got[0])
	}
}

func TestResponsesAreBounded(t *testing.T) {
	s := apitest.NewServer(t)
	large := s.Token(obj{"policies": "default", "meta": obj{"text": strings.Repeat("<", 15_000)}})
	r, got := send(s, slices.Repeat([]obj{lookup(large)}, client.MaxCombinedRequests))
	if len(r.Raw) > 9<<20 || countOf(got, 200) == 0 || countOf(got, 200)+countOf(got, 503) != len(got) {
		t.Errorf("got %d bytes with %d lookups, want at most 8 MiB and status 503 for the others", len(r.Raw), countOf(got, 200))
	}
}

func TestLargeResponsesOfWritesLeaveRoomForOthers(t *testing.T) {
	s := apitest.NewServer(t)
	large := s.Token(obj{"policies": "default", "ttl": "1h", "meta": obj{"text": strings.Repeat("<", 15_000)}})
	parts := slices.Repeat([]obj{{"path": "auth/token/renew-self", "token": large}, {"path": "auth/token/create", "token": root}}, 120)
	r, got := send(s, parts)
	for i, status := range got {
		if status != 200 && (i%2 == 1 || status != 500) {
			t.Errorf("part %d: got the status %d, want 200 for each creation, and 200 or 500 for a renewal", i, status)
		}
	}
	if len(r.Raw) > 9<<20 {
		t.Errorf("got %d bytes, want about 8 MiB at most", len(r.Raw))
	}
}

// A part that waited for a turn would delay all others, so it must go alone.
func TestPartsWithLargeTokensAreRefusedWithoutEffect(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	manyKeys := obj{}
	for i := range 300 {
		manyKeys[fmt.Sprint("key", i)] = ""
	}
	const rules = `path "app/a" { capabilities = ["read"] }
		path "auth/token/*" { capabilities = ["read", "update"] }`
	small := s.TokenWithPolicy(rules, obj{"num_uses": 5})
	large := s.TokenWithPolicy(rules, obj{"meta": manyKeys, "ttl": "1h"})
	long := s.TokenWithPolicy(rules, obj{"meta": obj{"text": strings.Repeat("x", 20_000)}})
	child := func(terms obj) string {
		return s.Post(large, "auth/token/create", terms).Want(200).Text("auth.client_token")
	}
	accessor := s.Get(large, "auth/token/lookup-self").Want(200).Text("data.accessor")
	check := func(token string) obj {
		return obj{"path": "sys/grove/authorize", "token": token, "body": obj{"path": "app/a", "capability": "read"}}
	}
	for name, part := range map[string]obj{
		"check with many keys":     check(large),
		"check with a long text":   check(long),
		"check by an heir":         check(child(obj{"meta": obj{"own": "value"}})),
		"check by a batch child":   check(child(obj{"type": "batch", "ttl": "1m"})),
		"lookup by the token":      lookup(large),
		"lookup by another token":  {"path": "auth/token/lookup", "token": small, "body": obj{"token": large}},
		"renewal by its accessor":  {"path": "auth/token/renew-accessor", "token": small, "body": obj{"accessor": accessor}},
		"creation of such a token": {"path": "auth/token/create", "token": root, "body": obj{"meta": manyKeys}},
	} {
		written := len(s.Store.Log)
		r, got := send(s, []obj{part, lookup(root)})
		if !slices.Equal(got, []int{503, 200}) || partOf(r, 0).At("too_large") != true || len(s.Store.Log) != written {
			t.Errorf("%s: got %d commands and %.300s, want no command, and too_large for the first part only",
				name, len(s.Store.Log)-written, r.Raw)
		}
		method, body := client.CombinedMethod(part["path"].(string)), part["body"]
		s.Call(method, part["token"].(string), part["path"].(string), body).Want(200)
	}
	revocation := obj{"path": "auth/token/revoke", "token": small, "body": obj{"token": large}}
	if _, got := send(s, []obj{revocation}); got[0] != 204 {
		t.Errorf("got the status %d for the revocation of a large token, want 204", got[0])
	}
}

func TestErrorsDoNotRepeatLongHeaders(t *testing.T) {
	s := apitest.NewServer(t)
	for _, name := range []string{"X-Grove-Consistency", "X-Vault-Namespace", "X-Vault-Index", apitest.WrapHeader} {
		if r, got := send(s, []obj{lookup("")}, name, strings.Repeat("<", 8000)); got[0] != 400 || len(r.Raw) > 2000 {
			t.Errorf("%s: got the status %d in %d bytes, want a short 400", name, got[0], len(r.Raw))
		}
		s.Call("POST", "", combinedapi.Path, obj{"requests": []obj{lookup("")}}, name, strings.Repeat("<", 9000)).Want(431)
	}
}

func TestMalformedRequestRunsNoPart(t *testing.T) {
	s := apitest.NewServer(t)
	create := obj{"path": "auth/token/create", "token": root}
	with := func(part obj) obj { return obj{"requests": []obj{create, part}} }
	written := len(s.Store.Log)
	for _, path := range []string{
		"", "sys/seal", combinedapi.Path, "/auth/token/create", "auth/token/create/", "auth/token/create/..",
		"auth/token/create/a/../../tidy", "auth/token/create?x=1", "sys/grove/authorize/nginx", "auth/token/accessors",
	} {
		s.Post("", combinedapi.Path, with(obj{"path": path, "token": root})).Refused(400, "part 2: the path")
	}
	s.Post("", combinedapi.Path, with(obj{"path": "auth/token/create", "key": "k"})).Refused(400, `unknown object member name`)
	s.Post("", combinedapi.Path, with(obj{"path": "auth/token/lookup-self", "body": obj{}})).Refused(400, "takes no body")
	s.Post("", combinedapi.Path, with(obj{"path": "auth/token/create", "brief": "caller"})).Refused(400, "only a check")
	s.Post("", combinedapi.Path, with(obj{"path": "sys/grove/authorize", "brief": "all"})).Refused(400, "brief must be")
	s.Post("", combinedapi.Path, with(lookup(strings.Repeat("x", 64<<10)))).Refused(413, "65536 bytes")
	s.Post("", combinedapi.Path, obj{"requests": slices.Repeat([]obj{create}, 257)}).Refused(400, "1 to 256")
	s.Post("", combinedapi.Path, obj{}).Refused(400, "1 to 256")
	s.Post("", combinedapi.Path, `{"requests": []} {}`).Refused(400, "after top-level value")
	s.Post("", combinedapi.Path, `{"requests": [`+strings.Repeat("{},", 300)+"never read").Refused(400, "1 to 256")
	s.Post("", combinedapi.Path, `{"requests": {}}`).Refused(400, "want one list")
	s.Post("", combinedapi.Path, `{"requests": [{}], "requests": []}`).Refused(400, "want one list")
	s.Post("", combinedapi.Path, `{"requests": [{},`).Refused(400, "error parsing JSON")
	s.Post("", combinedapi.Path+"?dry_run=true", with(create)).Refused(400, "no query")
	s.Call("POST", "", combinedapi.Path, with(create), apitest.KeyHeader, "key").Refused(400, "idempotency_key")
	s.Get("", combinedapi.Path).Refused(405, "use POST")
	if n := len(s.Store.Log) - written; n != 0 {
		t.Errorf("got %d commands, want none", n)
	}
}
