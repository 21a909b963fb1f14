package httpapi_test

import (
	"context"
	"strings"
	"testing"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
)

// ReadMoment implements httpapi.History for a moment that an index names.
func (h *logHistory) ReadMoment(_ context.Context, ask fsm.ArchiveRewind, read func(*fsm.Rewind) error) error {
	h.replay = fsm.New()
	h.replay.SetLayouts(h.layouts)
	for _, entry := range h.s.Store.Entries()[:ask.Point.Index] {
		if _, err := h.replay.Apply(h.replay.Index()+1, entry); err != nil {
			return err
		}
	}
	rw, err := fsm.NewRewind(h.replay, fsm.RewindConfig{Mode: ask.Mode})
	if err != nil {
		return err
	}
	if err := h.CatchUp(); err != nil {
		return err
	}
	return read(rw)
}

func TestRecoveryInANamespace(t *testing.T) {
	t.Parallel()
	root, _ := newUndoingTenant(t)
	shop := root.child("shop")
	objects := []string{"kv/s", "sys/policies/acl/app", "auth/token/roles/ci", "auth/approle/role/web", "old/s"}
	var index uint64
	for _, n := range []tenant{root, shop} {
		n.withSecret().set("sys/policies/acl/app", obj{"policy": everything})
		n.set("auth/token/roles/ci", obj{"allowed_policies": "app"})
		n.set("sys/auth/approle", obj{"type": "approle"})
		n.set("auth/approle/role/web", obj{"token_policies": "app"})
		n.set("sys/mounts/old", obj{"type": "kv"})
		n.set("old/s", obj{"home": n.path})
		index = root.s.Store.Leader.Index()
	}
	for _, n := range []tenant{root, shop} {
		for _, path := range append(objects[:4:4], "sys/mounts/old") {
			n.remove(path)
		}
	}
	root.settle()
	ask := func(kind string, fields obj) *apitest.Response {
		rs := root.post("sys/storage/raft/archive/recover/"+kind, apitest.Merged(obj{"index": index}, fields))
		if strings.Contains(rs.Raw, "/NS") {
			t.Errorf("got %s, want no key", rs.Raw)
		}
		return rs
	}
	ask("secrets", obj{"path": "shop/kv/s", "to": "kv/s"}).Refused(400, "stays in its namespace")
	ask("mount", obj{"path": "shop/old", "to": "other"}).Refused(400, "stays in its namespace")
	ask("mount", obj{"path": "shop/old", "to": "shop/kv"}).Refused(409, "another mount is at shop/kv/")
	ask("policy", obj{"namespace": "none", "name": "app"}).Refused(404, "namespace not found")
	ask("policy", obj{"namespace": "", "name": "app"}).Refused(400, "namespace is empty")

	ask("secrets", obj{"path": "shop/kv/"}).Want(200).Is("data.recovered", []any{"shop/kv/s"})
	ask("policy", obj{"namespace": "shop", "name": "app"}).Want(200).Is("data.path", "shop/sys/policies/acl/app")
	ask("role", obj{"path": "shop/auth/token/roles/ci"}).Want(200)
	ask("role", obj{"namespace": "shop", "path": "auth/approle/role/web", "revive_credentials": true}).Want(200)
	ask("mount", obj{"namespace": "shop", "path": "old"}).Want(200).Is("data.path", "shop/old/")
	root.settle()
	for _, path := range objects {
		shop.get(path).Want(200)
		root.get(path).Want(404)
	}
	shop.get("kv/s").Is("data.home", "shop")
	shop.get("auth/token/roles/ci").Is("data.allowed_policies", []any{"app"})

	shop.remove("sys/auth/approle")
	root.settle()
	ask("mount", obj{"path": "shop/auth/approle"}).Refused(409, "revive_credentials")
	ask("mount", obj{"path": "shop/auth/approle", "revive_credentials": true}).Want(200)

	root.set("sys/namespaces/api-lock/lock/shop", nil)
	ask("secrets", obj{"path": "shop/kv/s"}).Want(423)
	root.remove("sys/namespaces/shop")
	root.child("shop")
	ask("policy", obj{"namespace": "shop", "name": "app"}).Refused(404, "there was no policy")
}
