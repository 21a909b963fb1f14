package undoapi_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

const (
	id    = "0a0b0c0d-0000-4000-8000-000000000000"
	route = "sys/grove/undo/" + id
)

// history plays one round of an undo after its replay.
type history struct {
	httpapi.History
	replay func()
}

func (h *history) Undo(_ context.Context, ask fsm.UndoRequest) (r fsm.UndoReport, err error) {
	if h.replay(); ask.Admit != nil {
		err = ask.Admit()
	}
	none := []fsm.UndoGroup{}
	return fsm.UndoReport{Request: ask.ID, Returned: none, AlreadyBack: none, StaysAway: none, Outside: none}, err
}

func TestAccessAndInput(t *testing.T) {
	h := &history{replay: func() {}}
	s := apitest.NewServer(t, func(c *httpapi.Config) { c.History = h })
	s.Apply(&fsm.SetClusterVersion{Version: fsm.UndoVersion})
	s.Post(apitest.RootID, route, nil).Refused(400, "without an archive")
	s.Apply(&fsm.PutArchive{Config: fsm.ArchiveConfig{
		Location: fsm.ArchiveLocation{PathPrefix: "/archive"}, Retention: time.Hour, BaseInterval: time.Minute,
	}})
	grant := func(pattern string, more ...apitest.Obj) string {
		return s.TokenWithPolicy(`path "`+pattern+`" { capabilities = ["update", "sudo"] }`, more...)
	}
	for pattern, status := range map[string]int{
		"sys/grove/undo*": 403,
		"*":               403, "sys/*": 403, "sys/grove/*": 403, "sys/grove/+/+": 403, "sys/grove/undo/*": 200, "sys/grove/undo/+": 200, route: 200,
	} {
		s.Post(grant(pattern), route, nil).Want(status)
	}
	s.Post(s.TokenWithPolicy(`path "sys/grove/undo/*" { capabilities = ["update"] }`), route, nil).Want(403)
	s.Post(grant(route, apitest.Obj{"num_uses": 1}), route, nil).Want(200)
	s.Post(grant(route), route, apitest.Obj{"id": strings.Repeat("f", len(id))}).Is("data.request_id", id)
	for _, bad := range []string{id[:8], strings.ToUpper(id)} {
		s.Post(apitest.RootID, "sys/grove/undo/"+bad, nil).Refused(400, "36 characters")
	}
	s.Post(apitest.RootID, route, apitest.Obj{"force": true}).Want(400)

	caller := grant(route)
	h.replay = func() { s.Post(apitest.RootID, "auth/token/revoke", apitest.Obj{"token": caller}) }
	s.Post(caller, route, nil).Want(403)
}
