package github

import (
	"context"
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
)

// mapping maps the names of GitHub teams or users to policies. Its value is both the API path and
// the storage prefix.
type mapping string

const (
	teams mapping = "map/teams"
	users mapping = "map/users"
)

// entry is the stored mapping of one name.
type entry struct {
	Key string `json:"key"` // as it was written
	// Value is nil if the write had none. A read then has none either, as in Vault: Terraform takes an
	// empty text for one policy.
	Value *string `json:"value,omitempty"`
}

func (m mapping) paths(noun string) []engine.Path {
	return []engine.Path{
		{Pattern: string(m), Ops: ops{engine.List: m.list, engine.Read: m.list}},
		{
			Pattern: string(m) + "/{key}", Name: engine.LowerCase, Schema: mappingSchema(noun),
			Exists: m.exists, Ops: ops{engine.Read: m.read, engine.Write: m.write, engine.Delete: m.delete},
		},
	}
}

func (m mapping) key(name string) string { return string(m) + "/" + strings.ToLower(name) }

func (m mapping) exists(rq *engine.Request) bool {
	_, ok := rq.Storage.Find(m.key(rq.Text("key")))
	return ok
}

// list serves both LIST and GET.
func (m mapping) list(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	names := rq.Storage.List(string(m) + "/")
	if rq.Op == engine.List {
		return &engine.Response{Keys: names}, nil
	}
	if len(names) == 0 {
		return nil, engine.ErrNotFound
	}
	return &engine.Response{Data: map[string]any{"keys": names}}, nil
}

func (m mapping) read(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	e := new(entry)
	ok, err := rq.Storage.Load(m.key(rq.Text("key")), e)
	switch {
	case err != nil:
		return nil, err
	case !ok: // Vault responds with 200 and no data
		return &engine.Response{Status: http.StatusOK}, nil
	}
	data := map[string]any{"key": e.Key}
	if e.Value != nil {
		data["value"] = *e.Value
	}
	return &engine.Response{Data: data}, nil
}

func (m mapping) write(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	e := entry{Key: rq.Text("key")}
	if rq.Has("value") {
		e.Value = new(strings.Join(rq.Strings("value"), ","))
	}
	return nil, rq.Storage.Save(m.key(e.Key), e)
}

func (m mapping) delete(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Delete(m.key(rq.Text("key")))
	return nil, nil
}

// defaultName names the entry that applies to all members.
const defaultName = "default"

// policies returns the policies of the given names and of the default entry.
func (m mapping) policies(tx *engine.Tx, names ...string) ([]string, error) {
	var all []string
	for _, name := range append([]string{defaultName}, names...) {
		var e entry
		if _, err := tx.Load(m.key(name), &e); err != nil {
			return nil, err
		}
		if e.Value != nil {
			all = append(all, strings.Split(*e.Value, ",")...)
		}
	}
	return engine.ParsePolicies(all), nil
}
