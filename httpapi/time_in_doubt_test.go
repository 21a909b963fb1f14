package httpapi_test

import (
	"testing"
	"time"

	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestATokenInDoubtGets503AndDoesNotEnd(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	create := func(parent string, body obj) *apitest.Response {
		return s.Post(parent, "auth/token/create", body).Want(200)
	}
	made := create(rootID, obj{"ttl": "1h"})
	short, long := made.Text("auth.client_token"), create(rootID, obj{"ttl": "20h"}).Text("auth.client_token")
	doubtful := map[string]string{
		"service":             short,
		"child of such token": create(short, obj{"ttl": "20h"}).Text("auth.client_token"),
		"batch":               create(rootID, obj{"ttl": "1h", "type": "batch", "policies": "default"}).Text("auth.client_token"),
	}
	leaving := create(rootID, obj{"ttl": "1h"}).Text("auth.client_token")
	s.Store.Pause, s.Store.Resumed = 10*time.Hour, token.InstantOf(s.Clock)
	s.Clock = s.Clock.Add(time.Second)
	for name, id := range doubtful {
		if got := s.Get(id, "auth/token/lookup-self").Status; got != 503 {
			t.Errorf("%s: got %d, want 503", name, got)
		}
		s.Post(rootID, "auth/token/lookup", obj{"token": id}).Want(503)
		s.Post(rootID, "auth/token/renew", obj{"token": id}).Want(503)
	}
	s.Post(rootID, "auth/token/renew-accessor", obj{"accessor": made.Text("auth.accessor")}).Want(503)
	s.Post(leaving, "auth/token/revoke-self", nil).Want(204)
	s.Get(long, "auth/token/lookup-self").Want(200)
	s.Get(create(rootID, obj{"ttl": "1m"}).Text("auth.client_token"), "auth/token/lookup-self").Want(200)

	s.Store.Pause = 0
	for _, id := range doubtful {
		s.Get(id, "auth/token/lookup-self").Want(200)
	}
	s.Get(leaving, "auth/token/lookup-self").Want(403)
}

// newSecretID returns the body of a login with a new secret ID of an hour.
func newSecretID(s *apitest.Server) obj {
	s.Helper()
	return obj{
		"role_id":   s.Get(rootID, "auth/approle/role/ci/role-id").Want(200).Text("data.role_id"),
		"secret_id": s.Post(rootID, "auth/approle/role/ci/secret-id", nil).Want(200).Text("data.secret_id"),
	}
}

func newSecretIDServer(t *testing.T) *apitest.Server {
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.Engines.Methods["approle"] = approle.New() })
	s.RaiseClusterVersion()
	s.Post(rootID, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(rootID, "auth/approle/role/ci", obj{"secret_id_ttl": "1h", "secret_id_num_uses": 1}).Want(204)
	return s
}

func TestSecretIDsAndBatchTokensAreInDoubtUnlessIssuedAfterThePause(t *testing.T) {
	t.Parallel()
	s := newSecretIDServer(t)
	newBatch := func() string { return s.Batch(rootID, obj{"ttl": "1h", "policies": "default"}) }
	cutPower := func() {
		s.Store.Pause, s.Store.Resumed = 10*time.Hour, token.InstantOf(s.Clock)
		s.Clock = s.Clock.Add(time.Second)
	}
	secret, lastEntry := newSecretID(s), s.Clock
	s.Clock = s.Clock.Add(time.Minute)
	before := newBatch()
	s.Clock = lastEntry
	cutPower()
	s.Get(before, "auth/token/lookup-self").Want(503)
	s.Post("", "auth/approle/login", secret).Want(503)

	during := newBatch()
	s.Get(during, "auth/token/lookup-self").Want(200)
	s.Post("", "auth/approle/login", newSecretID(s)).Want(200)
	cutPower()
	s.Get(during, "auth/token/lookup-self").Want(503)

	s.Store.Pause, s.Store.Resumed = 0, 0
	s.Get(before, "auth/token/lookup-self").Want(200)
	s.Post("", "auth/approle/login", secret).Want(200)
}

func TestDeadlinesThatCauseNoEntryAreNoted(t *testing.T) {
	t.Parallel()
	s := newSecretIDServer(t)
	wantNoted := func(after string, want token.Instant) {
		t.Helper()
		if got := token.Instant(s.Store.NotedDeadline.Swap(0)); got != want {
			t.Errorf("after %s: got the deadline %d, want %d", after, got, want)
		}
	}
	end := token.InstantOf(s.Clock).Add(time.Hour)
	newSecretID(s)
	wantNoted("a new secret ID", end)
	id := s.Batch(rootID, obj{"ttl": "1h", "policies": "default"})
	wantNoted("a new batch token", end)
	s.Get(id, "auth/token/lookup-self").Want(200)
	wantNoted("its use", end)
	s.Clock = s.Clock.Add(2 * time.Hour)
	s.Get(id, "auth/token/lookup-self").Want(403)
	wantNoted("its refusal", end)
	s.Post(rootID, "auth/token/create", nil).Want(200)
	s.Get(id, "auth/token/lookup-self").Want(403)
	wantNoted("its refusal after an entry", 0)
}
