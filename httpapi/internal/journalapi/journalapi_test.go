package journalapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	root = apitest.RootID
	list = "sys/grove/undo"
)

type obj = apitest.Obj

func newServer(t *testing.T, version uint32) *apitest.Server {
	s := apitest.NewServer(t, apitest.AllEngines)
	s.Apply(&fsm.SetClusterVersion{Version: version})
	s.Apply(&fsm.PutArchive{Config: fsm.ArchiveConfig{
		Location: fsm.ArchiveLocation{PathPrefix: "/archive"}, Retention: time.Hour, BaseInterval: time.Minute,
	}})
	return s
}

func TestDestructiveRequestsAreListed(t *testing.T) {
	s := newServer(t, fsm.UndoVersion)
	s.Post(root, "sys/auth/approle", obj{"type": "approle"}).Want(204)
	s.Post(root, "sys/mounts/kv", obj{"type": "kv-v2"}).Want(204)
	s.Post(root, "kv/data/a/b", obj{"data": obj{"k": "v"}}).Want(200)
	s.Post(root, "identity/group", obj{"name": "g"}).Want(200)
	s.Post(root, "auth/approle/role/web", obj{"token_ttl": "1h"}).Want(204).HasHeader(wire.UndoHeader)
	secret := s.Post(root, "auth/approle/role/web/secret-id", nil).HasHeader(wire.UndoHeader).Text("data.secret_id")
	for range 2 {
		s.Put(root, "sys/policies/acl/web", obj{"policy": "# first"}).HasHeader(wire.UndoHeader)
		s.Put(root, "auth/token/roles/web", obj{"orphan": true}).HasHeader(wire.UndoHeader)
	}
	victim := s.Token(obj{"display_name": "web"})
	for _, c := range []struct {
		method, path string
		body         any
		action, undo string
	}{
		{"POST", "auth/token/revoke", obj{"token": victim}, "revoke token-web (", "available"},
		{"POST", "sys/leases/revoke-prefix/kv/" + victim, nil, "revoke prefix kv/(token)", "available"},
		{"PUT", "sys/policies/acl/web", obj{"policy": "# second"}, "overwrite policy web", "available"},
		{"DELETE", "sys/policies/acl/web", nil, "delete policy web", "available"},
		{"POST", "auth/approle/role/web/secret-id/destroy", obj{"secret_id": secret}, "destroy auth/approle/role/web/secret-id", "available"},
		{"DELETE", "auth/approle/role/web", nil, "delete auth/approle/role/web", "available"},
		{"POST", "sys/grove/kv/delete", obj{"path": "kv/a/"}, "erase kv/a/", "available"},
		{"DELETE", "sys/mounts/kv", nil, "disable mount kv/", "available"},
		{"DELETE", "identity/group/name/g", nil, "delete identity/group/name/g", "restore-only"},
	} {
		id := s.Call(c.method, root, c.path, c.body).HasHeader(wire.UndoHeader, c.undo).Header.Get(wire.RequestIDHeader)
		got := fmt.Sprint(s.Get(root, list+"?search="+id).Is("data.total", 1).At("data.requests"))
		if !strings.Contains(got, "action:"+c.action) || !strings.Contains(got, "undo:"+c.undo) {
			t.Errorf("%s %s: got %s, want %q and %s", c.method, c.path, got, c.action, c.undo)
		}
	}
	s.Post(root, "auth/token/revoke", obj{"token": victim}).HasHeader(wire.UndoHeader)
	s.Post(s.Token(obj{"policies": "default"}), "auth/token/revoke-self", nil).HasHeader(wire.UndoHeader, "available")
	s.Get(root, list+"?limit=0").Is("data.total", 9).Is("data.requests", []any{})
	s.Get(root, list+"?limit=-1").Refused(400, "want 0 to 1000")
}

func TestRepeatsAndPartsHaveTheID(t *testing.T) {
	s := newServer(t, fsm.UndoVersion)
	send := func() *apitest.Response {
		return s.Call("DELETE", root, "sys/policies/acl/p", nil, "Idempotency-Key", "0123456789abcdef").Want(204)
	}
	first := send().HasHeader(wire.UndoHeader, "available").Header.Get(wire.RequestIDHeader)
	send().HasHeader(wire.RequestIDHeader, first)
	part := obj{"path": "auth/token/revoke", "token": root, "body": obj{"token": s.Token(nil)}}
	got := fmt.Sprint(s.Post(root, "sys/grove/requests", obj{"requests": []obj{part}}).Want(200).At("responses"))
	if !strings.Contains(got, wire.RequestIDHeader) {
		t.Errorf("got the parts %s, want one with an ID", got)
	}
	s.Get(root, list).Is("data.total", 2)
}

func TestNoUndoWithoutAnArchive(t *testing.T) {
	s := apitest.NewServer(t)
	s.RaiseClusterVersion()
	for _, dryRun := range []bool{true, false} {
		s.Post(root, "auth/token/revoke", obj{"token": s.Token(nil), "dry_run": dryRun}).
			HasHeader(wire.UndoHeader, "no-archive").HasHeader(wire.RequestIDHeader)
	}
	s.Get(root, list).Is("data.archive", false).Is("data.total", 0)
}

func TestNoNoteBeforeTheUpgrade(t *testing.T) {
	s := newServer(t, fsm.UndoVersion-1)
	s.Delete(root, "sys/policies/acl/web").Want(204).HasHeader(wire.UndoHeader)
	s.WantNotInLog("delete policy")
	s.Get(root, list).Refused(400, "cluster version 8")
}

func TestARepeatedRevocationHasAnID(t *testing.T) {
	s := newServer(t, fsm.UndoVersion)
	for _, path := range []string{"auth/token/revoke", "auth/token/revoke-orphan"} {
		body := obj{"token": s.Token(nil)}
		s.Post(root, path, body).Want(204)
		if s.Post(root, path, body).HasHeader(wire.UndoHeader).Header.Get(wire.RequestIDHeader) == "" {
			t.Errorf("%s: got no %s for the repeat, want one", path, wire.RequestIDHeader)
		}
	}
}
