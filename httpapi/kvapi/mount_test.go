package kvapi_test

import (
	"context"
	"testing"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/httpapi"
	"github.com/tokengrove/grove/httpapi/apitest"
)

func TestMountNeedsTheUpgradeOfAllServers(t *testing.T) {
	t.Parallel()
	apitest.NewServer(t).Post(root, "sys/mounts/secret", obj{"type": "kv-v2"}).Refused(400, "finish the upgrade")
}

// notes is an engine without leases that stores and merges objects.
type notes struct{}

func (notes) Paths() []engine.Path {
	merge := func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		var note obj
		if _, err := rq.Storage.Load(rq.Text("name"), &note); err != nil {
			return nil, err
		}
		note = engine.MergePatch(note, rq.Object("note"))
		return &engine.Response{Data: note}, rq.Storage.Save(rq.Text("name"), note)
	}
	list := func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		return &engine.Response{Keys: rq.ListPage("")}, nil
	}
	return []engine.Path{
		{Pattern: "notes", Fields: engine.PageFields, Ops: map[engine.Operation]engine.Handler{engine.List: list}},
		{Pattern: "notes/{name}", Fields: engine.Fields{"note": engine.Object}, Ops: map[engine.Operation]engine.Handler{engine.Patch: merge}},
	}
}

func TestEmbeddingProgramKeepsItsOwnKV(t *testing.T) {
	t.Parallel()
	s := server{apitest.NewServer(t, func(c *httpapi.Config) { c.Engines.Leaseless = map[string]engine.SecretsEngine{"kv": notes{}} })}
	s.Post(root, "sys/mounts/own", obj{"type": "kv"}).Want(204)
	for _, name := range []string{"a", "b", "c"} {
		s.patch(root, "own/notes/"+name, obj{"note": obj{"x": 1, "y": 2}}).Want(200)
	}
	s.patch(root, "own/notes/a", obj{"note": obj{"x": nil, "z": 3}}).Want(200).Is("data", obj{"y": 2, "z": 3})
	s.List(root, "own/notes?after=a&limit=1").Want(200).Is("data.keys", arr{"b"})
	s.Post(root, "sys/grove/kv/delete", obj{"path": "own/notes/"}).Refused(400, "not in a KV mount")
}

func TestSampleMountGivesWayWhileItIsEmpty(t *testing.T) {
	s := newServer(t, func(c *httpapi.Config) {
		c.Engines.SampleMount, c.Engines.Leaseless = "secret/", map[string]engine.SecretsEngine{"notes": notes{}}
	})
	s.Post(root, "sys/mounts/secret", obj{"type": "kv"}).Refused(400, "already in use")
	s.write("a")
	s.Post(root, "sys/mounts/secret/notes", obj{"type": "notes"}).Refused(400, "already in use")
	s.Delete(root, "secret/metadata/a").Want(204)
	s.Post(root, "sys/mounts/secret/notes", obj{"type": "notes"}).Want(204)
}
