package httpapi_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// interruptedArchive is that of a node whose look at the claims passes only as long as it does not wait for a leader.
type interruptedArchive struct{ httpapi.Archive }

func (interruptedArchive) CheckServing(context.Context) error { return nil }

func (interruptedArchive) AdmitRequest(context.Context) error {
	return fsm.Errorf(fsm.Unavailable, "this cluster was replaced")
}

func TestOnlyAStaleReadSkipsTheWaitForALeaderBeforeTheClaims(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Configure(func(c *httpapi.Config) { c.Archive = interruptedArchive{} })
	const header, stale = "X-Grove-Consistency", "stale"
	s.Call("GET", rootID, "auth/token/lookup-self", nil, header, stale).Want(200)
	s.Call("GET", rootID, "auth/token/lookup-self", nil).Refused(503, "replaced")
	s.Call("POST", rootID, "auth/token/create", nil, header, stale).Refused(503, "replaced")
	s.Call("GET", rootID, "auth/token/lookup-self", nil, header, stale, "X-Vault-Wrap-TTL", "60").Refused(503, "replaced")
}

// replacedArchive is that of a cluster which admits one request after a long wait, and then finds its successor.
type replacedArchive struct {
	httpapi.Archive
	admitted atomic.Bool
}

func (a *replacedArchive) AdmitRequest(context.Context) error {
	if a.admitted.Swap(true) {
		return fsm.Errorf(fsm.Unavailable, "this cluster was replaced")
	}
	<-time.After(time.Second)
	return nil
}

func TestASlowWriteIsNotAcknowledgedAfterItsClusterWasReplaced(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := apitest.NewServer(t)
		s.Configure(func(c *httpapi.Config) { c.Archive = new(replacedArchive) })
		s.Post(rootID, "auth/token/create", nil).Refused(500, "the primary may lack this write")
	})
}

// demotedArchive is that of a primary which is demoted right after it has admitted a request.
type demotedArchive struct {
	httpapi.Archive
	server *apitest.Server
}

func (a demotedArchive) AdmitRequest(context.Context) error {
	a.server.Apply(&fsm.PutArchive{Config: fsm.ArchiveConfig{
		Location: fsm.ArchiveLocation{PathPrefix: "/unused"}, Retention: time.Hour, BaseInterval: time.Hour,
		Role: fsm.RoleDemoting,
	}})
	return nil
}

func (demotedArchive) CheckServing(context.Context) error {
	return fsm.Errorf(fsm.Unavailable, "this cluster is becoming a standby")
}

func TestADemotionOvertakesNoTokenWithoutALogEntry(t *testing.T) {
	t.Parallel()
	for name, issue := range map[string]func(*apitest.Server) *apitest.Response{
		"a batch token": func(s *apitest.Server) *apitest.Response {
			return s.Post(rootID, "auth/token/create", apitest.Obj{"type": "batch", "policies": "default"})
		},
		"a JWT": func(s *apitest.Server) *apitest.Response { return s.Get(rootID, "identity/oidc/token/r") },
	} {
		t.Run(name, func(t *testing.T) {
			s := apitest.NewServer(t)
			s.RaiseClusterVersion()
			s.Post(rootID, "identity/oidc/config", apitest.Obj{"issuer": "https://grove.example"}).Want(200)
			s.Post(rootID, "identity/oidc/key/k", apitest.Obj{"algorithm": "EdDSA", "allowed_client_ids": "*"}).Want(204)
			s.Post(rootID, "identity/oidc/role/r", apitest.Obj{"key": "k"}).Want(204)
			issue(s).Want(200)
			s.Configure(func(c *httpapi.Config) { c.Archive = demotedArchive{server: s} })
			issue(s).Refused(503, "becoming a standby")
		})
	}
}

// abandonedArchive is that of a primary whose client gives up while the leader reads the archive.
type abandonedArchive struct {
	httpapi.Archive
	giveUp context.CancelFunc
}

func (abandonedArchive) AdmitRequest(context.Context) error { return nil }

func (a abandonedArchive) VerifyArchive(context.Context) error {
	a.giveUp()
	return nil
}

func TestADemotionHasNoEffectAfterItsClientHasGivenUp(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	s.Apply(&fsm.PutArchive{Config: fsm.ArchiveConfig{
		Location: fsm.ArchiveLocation{PathPrefix: "/unused"}, Retention: time.Hour, BaseInterval: time.Hour,
	}})
	client, giveUp := context.WithCancel(t.Context())
	s.Configure(func(c *httpapi.Config) { c.Archive = abandonedArchive{giveUp: giveUp} })
	r, w := httptest.NewRequestWithContext(client, "POST", "/v1/sys/storage/raft/standby/demote", nil), httptest.NewRecorder()
	r.Header.Set("X-Vault-Token", string(rootID))
	if s.Handler.ServeHTTP(w, r); w.Code != 400 || !strings.Contains(w.Body.String(), "given up") {
		t.Errorf("got %d %s, want a refusal", w.Code, w.Body)
	}
}
