package httpapi_test

import (
	"context"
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
	time.Sleep(time.Second)
	return nil
}

func TestASlowWriteIsNotAcknowledgedAfterItsClusterWasReplaced(t *testing.T) {
	t.Parallel()
	s := apitest.NewServer(t)
	s.Configure(func(c *httpapi.Config) { c.Archive = new(replacedArchive) })
	s.Post(rootID, "auth/token/create", nil).Refused(500, "the primary may lack this write")
}
