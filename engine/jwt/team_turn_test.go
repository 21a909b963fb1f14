package jwt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm/namespace"
)

func TestEachKeyOfATeamNeedsATurn(t *testing.T) {
	t.Parallel()
	errBusy := errors.New("busy")
	for outside, want := range map[*remote.Outside]error{nil: errSignature, new(remote.Outside): errBusy} {
		turns := 0
		rq := &engine.Request{Outside: outside}
		rq.Client.WaitForCPU = func(context.Context) (func(), error) {
			if turns++; turns > 1 {
				return nil, errBusy
			}
			return func() {}, nil
		}
		keys, text := staticKeys{edKey().Public(), edKey().Public()}, sign(jose.ES256, ecKey(), "", claims{})
		if _, err := verify(withTurns(t.Context(), rq), keys, text, allAlgorithms); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		} else if got := badRequest("", err); want == errBusy && !errors.Is(got, want) {
			t.Errorf("the client gets the invalid token %v, want the error of the queue", got)
		}
	}
}

func TestTeamsCannotEvictTheSourceOfAnother(t *testing.T) {
	t.Parallel()
	m, node := newMethod(time.Now), remote.Node()
	source := func(o *remote.Outside, n int) *keySource {
		return must(m.keySource(o, &config{Keys: keyConfig{JWKSURL: fmt.Sprint("http://keys.test/", n)}}))
	}
	first := source(node, 0)
	for team := range 10 {
		o := node.For(namespace.ID(fmt.Sprintf("%016x", 100+team)), namespace.Table{}, nil)
		for n := range 2 * maxTeamSources {
			source(o, n)
		}
		if got, want := m.sources.entries.Len(), min(maxSources, 1+(team+1)*maxTeamSources); got != want {
			t.Errorf("got %d sources with %d teams, want %d", got, team+1, want)
		}
	}
	if source(node, 0) != first {
		t.Error("the source of the root namespace was evicted")
	}
}

func TestTeamCachesTheKeysOfManyProviders(t *testing.T) {
	t.Parallel()
	m, team := newMethod(time.Now), remote.Node().For("0000000000000064", namespace.Table{}, nil)
	for n := range 100 {
		must(m.keySource(team, &config{Keys: keyConfig{JWKSURL: fmt.Sprint("http://keys.test/", n)}}))
	}
	if got := m.sources.entries.Len(); got != 100 {
		t.Errorf("got %d sources, want 100", got)
	}
}

func TestCachedDocumentsOfATeamAreBounded(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, strings.Repeat(" ", 1_000_000), `{"keys":[]}`)
	}))
	defer server.Close()
	node := &remote.Outside{
		DialFunc: func(context.Context, *net.Dialer, string, string) (net.Conn, error) {
			return net.Dial("tcp", server.Listener.Addr().String())
		},
		InterfacesFunc: func() ([]netip.Addr, error) { return nil, nil },
	}
	m, team := newMethod(time.Now), node.For("0000000000000064", namespace.Table{}, func() []string { return nil })
	for n := range 10 {
		s := must(m.keySource(team, &config{Keys: keyConfig{JWKSURL: fmt.Sprint("http://192.0.2.1/", n)}}))
		if _, _, err := s.keys.get(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.sources.entries.Len(); got != 4 {
		t.Errorf("got %d sources of 1 MB, want 4", got)
	}
}

func TestGlobClaimsOfATeamAreBounded(t *testing.T) {
	t.Parallel()
	list := func(n int, text string) []any { return slices.Repeat([]any{text}, n) }
	for _, c := range []struct {
		outside *remote.Outside
		bound   []any
		fits    bool
	}{
		{new(remote.Outside), list(300, "team-*"), true},
		{new(remote.Outside), list(10_000, "team-a"), true},
		{new(remote.Outside), list(10_000, "team-*"), false},
		{nil, list(10_000, "team-*"), true},
	} {
		var r role
		r.Identity.User, r.Bounds.Type, r.Bounds.Claims = "sub", boundGlob, claims{"groups": c.bound}
		presented := claims{"sub": "amy", "groups": list(5000, "team-a")}
		if _, err := r.loginResponse(t.Context(), &engine.Request{Outside: c.outside}, "r", presented); (err == nil) != c.fits {
			t.Errorf("%d times %s: got %v, want success: %v", len(c.bound), c.bound[0], err, c.fits)
		}
	}
}

func TestTeamConfiguresManyKeys(t *testing.T) {
	w := newTestMount(t)
	w.Outside = new(remote.Outside)
	w.Write("config", values{"jwt_validation_pubkeys": slices.Repeat([]string{publicPEM(ecKey())}, 300)})
}

func TestLongListsAreNotComparedPairByPair(t *testing.T) {
	var bound, presented []string
	var boundValues, presentedValues []any
	for i := range 50_000 {
		bound, presented = append(bound, fmt.Sprint("a", i)), append(presented, fmt.Sprint("b", i))
		boundValues, presentedValues = append(boundValues, bound[i]), append(presentedValues, presented[i])
	}
	start := time.Now()
	if intersect(bound, presented) {
		t.Error("got a common audience, want none")
	}
	if (claims{"a": presentedValues}).checkBound(claims{"a": boundValues[:10_000]}, true) == nil {
		t.Error("got a matching claim, want none")
	}
	if took := time.Since(start); took > 5*time.Second {
		t.Errorf("the comparisons took %v, want milliseconds", took)
	}
}

func TestATeamCannotEvictTheExchangeOfAnother(t *testing.T) {
	w := newTestMount(t).withOIDC(nil, nil)
	team := remote.Node().For("0000000000000064", namespace.Table{}, nil)
	exchange := func(o *remote.Outside, code, state string) error {
		rq := w.Request(engine.Read, "oidc/callback", values{"state": state})
		f := must(w.method.resumeFlow(t.Context(), rq))
		if o != nil {
			rq.Outside = o // after the lookup of the provider, which the guard would refuse
		}
		_, err := w.method.exchange(t.Context(), f, code)
		return err
	}
	code, state := w.issuer.login(w.authURL(nil))
	if err := exchange(nil, code, state); err != nil {
		t.Fatal(err)
	}
	for range maxExchanges {
		_, other := w.issuer.login(w.authURL(nil))
		if exchange(team, "wrong", other) == nil {
			t.Fatal("the provider accepts a wrong code")
		}
	}
	if err := exchange(nil, code, state); err != nil {
		t.Errorf("the second run of the handler got %v, want the result of the first", err)
	}
}

func TestLargeClaimsReserveTheirMemory(t *testing.T) {
	full := engine.Unreachable("no memory")
	rq := &engine.Request{Client: engine.Client{Reserve: func(int64) error { return full }}}
	for groups, want := range map[int]error{1000: nil, 20_000: full} {
		payload := `{"groups":[` + strings.Repeat(`"team",`, groups) + `"all"]}`
		if err := reserveForClaims(withTurns(t.Context(), rq), []byte(payload)); err != want {
			t.Errorf("%d groups: got %v, want %v", groups, err, want)
		}
	}
}
