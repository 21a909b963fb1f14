package httpapi_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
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
	for begin := time.Now(); time.Since(begin) < time.Second; {
		time.Sleep(50 * time.Millisecond)
	}
	return nil
}

func TestASlowWriteIsNotAcknowledgedAfterItsClusterWasReplaced(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Configure(func(c *httpapi.Config) { c.Archive = new(replacedArchive) })
	s.Post(rootID, "auth/token/create", nil).Refused(500, "the primary may lack this write")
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
