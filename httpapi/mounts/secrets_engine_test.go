package mounts_test

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/periodic"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/limit"
)

// serverWith returns a server at cluster version 0 that knows e as the type notary.
func serverWith(t *testing.T, e engine.SecretsEngine) *apitest.Server {
	return apitest.NewServer(t, func(c *httpapi.Config) {
		c.Engines.Leaseless = map[string]engine.SecretsEngine{"notary": e}
	})
}

// serverWithMount returns a server that has e at the path notary/.
func serverWithMount(t *testing.T, e engine.SecretsEngine) *apitest.Server {
	s := serverWith(t, e)
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/notary", obj{"type": "notary"}).Want(204)
	return s
}

func TestNewMountTypeWaitsForItsClusterVersion(t *testing.T) {
	t.Parallel()
	s := serverWith(t, new(enginetest.Notary))
	s.Apply(&fsm.SetClusterVersion{Version: 6})
	s.Post(rootID, "sys/mounts/notary", obj{"type": "notary"}).Refused(400, "once all servers run this release")
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/mounts/notary", obj{"type": "notary"}).Want(204)
}

func TestEngineBringsItsReference(t *testing.T) {
	t.Parallel()
	c, err := httpapi.Describe(httpapi.Engines{Leaseless: map[string]engine.SecretsEngine{"notary": new(enginetest.Notary)}})
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range c.Problems {
		if strings.Contains(problem, "notary") {
			t.Error(problem)
		}
	}
	help := c.FindHelp(c.PageOf("notary").At("n/"), "n/public-key").Text
	if !strings.Contains(help, "Returns the public key.") || !strings.Contains(help, "No token is needed") {
		t.Errorf("got the help %q, want the summary and the permission", help)
	}
}

func TestComputationRunsOnceWithoutALogEntry(t *testing.T) {
	t.Parallel()
	n := new(enginetest.Notary)
	s := serverWithMount(t, n)
	const policy = `path "notary/sign" { capabilities = ["update"] }`
	plain, twice := s.TokenWithPolicy(policy), s.TokenWithPolicy(policy, obj{"num_uses": 2})
	s.Store.Lagging = true
	sign := func(name, id string, wantEntries uint64) string {
		t.Helper()
		runs, index, barriers := n.Signed.Load(), s.Store.Index, s.Store.Barriers
		signature := s.Post(id, "notary/sign", obj{"text": "a"}).Want(200).Text("data.signature")
		runs, entries, barriers := n.Signed.Load()-runs, s.Store.Index-index, s.Store.Barriers-barriers
		if runs != 1 || entries != wantEntries || barriers != 1 {
			t.Errorf("%s: got %d runs, %d entries and %d barriers, want 1, %d and 1", name, runs, entries, barriers, wantEntries)
		}
		return signature
	}
	first := sign("creating the key", plain, 1)
	if sign("with the key", plain, 0) != first {
		t.Error("the key of the first signature was not stored")
	}
	s.Post(rootID, "notary/rotate", nil).Want(204)
	if sign("after a rotation", plain, 0) == first {
		t.Error("a lagging replica has signed with the previous key")
	}
	sign("first use", twice, 1)
	sign("last use", twice, 1)
	s.Post(twice, "notary/sign", nil).Refused(403, "permission denied")

	wrapped := s.Call("POST", plain, "notary/sign", obj{"text": "a"}, apitest.WrapHeader, "60").Want(200).Is("data", nil)
	s.Post(wrapped.Text("wrap_info.token"), "sys/wrapping/unwrap", nil).Want(200).Is("data.signature", sign("again", plain, 0))
	s.Post(rootID, "auth/token/revoke", obj{"token": plain}).Want(204)
	s.Post(plain, "notary/sign", nil).Refused(403, "permission denied")
}

func TestPublicPathSeesTheCurrentState(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, new(enginetest.Notary))
	signature := s.Post(rootID, "notary/sign", obj{"text": "\x00{"}).Want(200).Text("data.signature")
	verify := func(id, body string) *apitest.Response {
		return s.Call("POST", id, "notary/verify/"+signature, body, "Content-Type", "application/octet-stream")
	}
	index := s.Store.Index
	for _, id := range []string{"", "hvs.unknown", rootID} {
		s.Store.Restart() // the replica does not know the mount
		s.Get(id, "notary/public-key").Want(200)
		s.Store.Restart()
		verify(id, "\x00{").Want(200).Is("data.valid", true)
		verify(id, "other").Want(200).Is("data.valid", false)
	}
	s.Call("GET", "", "notary/public-key", nil, apitest.WrapHeader, "60").Want(200).Is("wrap_info", nil)
	s.Delete("", "notary/public-key").Want(405)
	verify(rootID, strings.Repeat("a", limit.MaxUnauthenticatedBody+1)).Want(413)
	s.Call("POST", rootID, "notary/sign", "\x00{", "Content-Type", "application/octet-stream").Want(400)
	if s.Store.Index != index {
		t.Errorf("got %d log entries, want none", s.Store.Index-index)
	}
	s.Post(rootID, "notary/revoke", nil).Want(204)
	verify("", "\x00{").Refused(404, "has no key")
	s.Delete(rootID, "sys/mounts/notary").Want(204)
	s.Get("", "notary/public-key").Refused(403, "permission denied")
}

// publicRotation is a faulty engine, whose path rotate needs no token.
type publicRotation struct{ enginetest.Notary }

func (e *publicRotation) Paths() []engine.Path {
	paths := e.Notary.Paths()
	paths[0].Public = true
	return paths
}

func TestPublicPathCannotWrite(t *testing.T) {
	t.Parallel()
	s := serverWithMount(t, new(publicRotation))
	s.Post("", "notary/rotate", nil).Want(500)
	s.Get("", "notary/public-key").Refused(404, "has no key")
}

// cancelingStore ends a worker after its first proposal.
type cancelingStore struct {
	*apitest.Store
	cancel func()
}

func (s cancelingStore) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	defer s.cancel()
	return s.Store.Propose(ctx, c)
}

func TestEngineWithoutLeasesHasPeriodicWork(t *testing.T) {
	t.Parallel()
	n := new(enginetest.Notary)
	s := serverWithMount(t, n)
	s.Post(rootID, "notary/rotate", obj{"period": "1h"}).Want(204)
	before := s.Get("", "notary/public-key").Want(200).Text("data.public_key")
	s.Clock = s.Clock.Add(time.Hour)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	periodic.New(periodic.Config{
		Leaseless: map[string]engine.SecretsEngine{"notary": n}, Sealer: s.Keys, Now: s.Store.Now, Rand: rand.Reader,
	}).Run(ctx, cancelingStore{s.Store, cancel})
	if s.Get("", "notary/public-key").Want(200).Text("data.public_key") == before {
		t.Error("the key has outlived its period")
	}
}
