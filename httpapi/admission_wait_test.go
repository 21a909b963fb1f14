package httpapi_test

import (
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
	"github.com/tokengrove/grove/test/poll"
)

// TestRefusedRequestsDoNoWork: a request that a gate refuses waits neither for an index nor for a
// secret, and its large body is not read.
func TestRefusedRequestsDoNoWork(t *testing.T) {
	t.Parallel()
	m := parseMatrix(routeMatrix)
	forEachState(t, m, func(t *testing.T, s *matrixServer, state string) {
		admitted, waited := m[state]["gate"] == "-", false
		s.Store.InFutureWait = func() { waited = true }
		for _, path := range []string{"sys/mounts", "sys/health", "sys/internal/ui/mounts"} {
			waited = false
			s.Call("GET", s.token, path, nil, "X-Vault-Index", "1099511627776")
			if want := admitted && path == "sys/mounts"; waited != want {
				t.Errorf("%s has waited for the index: %t, want %t", path, waited, want)
			}
		}
		if admitted {
			return
		}
		s.Get(s.token, "kv-v2/data/x?after_version=0&wait=10m") // a wait would outlast the test

		body := &countingReader{}
		r := httptest.NewRequest("POST", "/v1/kv/x", body)
		r.RemoteAddr, r.Header["X-Vault-Token"], r.Header[apitest.KeyHeader] = s.Remote, []string{s.token}, []string{"new"}
		s.Handler.ServeHTTP(httptest.NewRecorder(), r)
		if body.n > 2*limit.SmallBody {
			t.Errorf("%d bytes of the body were read, want at most %d", body.n, 2*limit.SmallBody)
		}
	})
}

// TestWaitsAreAdmittedAgain: a caller that loses its admission during a wait gets the refusal, and one
// that keeps it is charged, counted and audited once.
func TestWaitsAreAdmittedAgain(t *testing.T) {
	t.Parallel()
	for state, want := range map[string]outcome{
		"valid":            {"ok", "UB", "H", "t"},
		"revoked":          {status: "403"},
		"locked":           {status: "403"},
		"locked by holder": {status: "403"},
		"contained":        {status: "403"},
		"entity disabled":  {status: "403"},
		"replaced key":     {status: "403"},
		"policy withdrawn": {status: "403"},
	} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			for name, wait := range map[string]func(*matrixServer, string) *apitest.Response{"index": waitForIndex, "secret": waitForSecret} {
				s := newMatrixServer(t, "valid")
				got := s.observe(func() *apitest.Response { return wait(s, state) })
				if got.status != want.status || state == "valid" && got.outcome != want {
					t.Errorf("%s: got %v, want %v", name, got.outcome, want)
				}
			}
		})
	}
}

// waitForIndex brings the token into a state while its request waits for an index.
func waitForIndex(s *matrixServer, state string) *apitest.Response {
	s.Store.InFutureWait = func() { s.enter(state) }
	return s.Call("GET", s.token, "sys/mounts", nil, "X-Vault-Index", "1099511627776")
}

// waitForSecret brings the token into a state while its request waits for a secret. Only a valid
// token gets to see the end of its time.
func waitForSecret(s *matrixServer, state string) *apitest.Response {
	if state == "valid" {
		return s.Get(s.token, "kv-v2/data/x?after_version=0&wait=1s")
	}
	var answer atomic.Pointer[apitest.Response]
	go func() { answer.Store(s.Get(s.token, "kv-v2/data/x?after_version=0&wait=10m")) }()
	poll.Until(s, "the wait begins", func() bool {
		return strings.Contains(s.Get(rootID, "sys/metrics?format=prometheus").Raw, "\ngrove_kv_waits 1\n")
	})
	s.enter(state)
	poll.Until(s, "the wait ends", func() bool { return answer.Load() != nil })
	return answer.Load()
}

// TestLargeRepeatPassesAnEmptyBudget: the request that has spent the last unit can be repeated,
// whatever its size.
func TestLargeRepeatPassesAnEmptyBudget(t *testing.T) {
	t.Parallel()
	s := apitest.NewLockServer(t)
	id := s.Token(obj{"policies": "default", "budget_requests": 1})
	s.CallTwice("POST", id, "cubbyhole/a", obj{"a": strings.Repeat("a", 2*limit.SmallBody)}, "k").Want(204)
}

// TestWrappedRevocationOnAnEmptyBudget: the revocation happens, and its response stays secret.
func TestWrappedRevocationOnAnEmptyBudget(t *testing.T) {
	t.Parallel()
	s := newMatrixServer(t, "valid")
	holder := s.ChildOf(s.parent, obj{"budget_requests": 2})
	child := s.Post(holder, "auth/token/create", nil).Want(200)
	s.Wrapped("POST", holder, "sys/grove/own/tokens/revoke", obj{"accessor": "none"}) // the last unit
	got := s.Call("POST", holder, "sys/grove/own/tokens/revoke", obj{"accessor": child.Text("auth.accessor")}, apitest.WrapHeader, "60")
	if got.Want(200).Is("wrap_info", nil).Is("data", nil); !strings.Contains(got.Raw, "its response is withheld") {
		t.Errorf("no warning: %s", got.Raw)
	}
	s.WantUses(child.Text("auth.client_token"), -1)
}

// TestWrappedRevocationWithoutAPlace: a budget that has no place for a wrapping token withholds the
// response, too.
func TestWrappedRevocationWithoutAPlace(t *testing.T) {
	t.Parallel()
	s := newMatrixServer(t, "valid")
	holder := s.ChildOf(s.parent, obj{"budget_tokens": 1})
	got := s.Call("POST", holder, "sys/grove/own/tokens/revoke", obj{"accessor": "none"}, apitest.WrapHeader, "60")
	if got.Want(200).Is("wrap_info", nil).Is("data", nil); !strings.Contains(got.Raw, "its response is withheld") {
		t.Errorf("no warning: %s", got.Raw)
	}
}

// TestRepeatOfAUsedUpTokenEndsWithItsHolder: the stored answer of a last use may contain a secret.
func TestRepeatOfAUsedUpTokenEndsWithItsHolder(t *testing.T) {
	for _, state := range []string{"entity disabled", "entity deleted", "locked", "parent revoked"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			s := newMatrixServer(t, "used up")
			s.repeatableRequest().Want(200)
			s.enter(state)
			s.repeatableRequest().Want(403)
		})
	}
}

// TestRepeatOfAUsedUpTokenEndsWithItsRevocation revokes the used-up token alone, and not its parent.
func TestRepeatOfAUsedUpTokenEndsWithItsRevocation(t *testing.T) {
	t.Parallel()
	s := newMatrixServer(t, "used up")
	repeat := func(id string) *apitest.Response {
		return s.Call("GET", id, "auth/token/lookup-self", nil, apitest.KeyHeader, "k")
	}
	useUp := func(parent, path string, fields obj) *apitest.Response {
		made := s.Post(parent, path, apitest.Merged(obj{"num_uses": 1, "policies": "all"}, fields)).Want(200)
		repeat(made.Text("auth.client_token")).Want(200)
		return made
	}
	const own = "sys/grove/own/tokens/revoke"
	job := func(name string) obj { return obj{"meta": obj{"job": name}} }
	foreign := useUp(rootID, "auth/token/create", job("holder"))
	s.Post(s.parent, own, obj{"accessor": foreign.Text("auth.accessor")}).Want(200)
	for name, revoke := range map[string]func(made *apitest.Response) *apitest.Response{
		"filter": func(*apitest.Response) *apitest.Response {
			return s.Post(rootID, "sys/grove/tokens/revoke", obj{"filter": `meta.job == "filter"`})
		},
		"holder": func(*apitest.Response) *apitest.Response {
			return s.Post(s.parent, own, obj{"filter": `meta.job == "holder"`})
		},
		"accessor": func(made *apitest.Response) *apitest.Response {
			return s.Post(s.parent, own, obj{"accessor": made.Text("auth.accessor")})
		},
		"token": func(made *apitest.Response) *apitest.Response {
			return s.Post(s.parent, own, obj{"token": made.Text("auth.client_token")})
		},
	} {
		made := useUp(s.parent, "auth/token/create", job(name))
		revoke(made).Want(200)
		if got := repeat(made.Text("auth.client_token")).Status; got != 403 {
			t.Errorf("%s: the repeat has status %d, want 403", name, got)
		}
		s.repeatableRequest().Want(200)
	}
	made := useUp(rootID, "auth/token/create/person", obj{"entity_alias": "amy"})
	s.Post(rootID, "sys/grove/entities/"+made.Text("auth.entity_id")+"/offboard", nil).Want(200)
	repeat(made.Text("auth.client_token")).Want(403)
	repeat(foreign.Text("auth.client_token")).Want(200)
}
