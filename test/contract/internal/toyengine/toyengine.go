// Package toyengine is a secrets engine that only stores roles. No package of the product knows it.
package toyengine

import (
	"context"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
)

const rolePrefix = "toy-role/"

var layout = &storage.Layout{Objects: []storage.Object{{Prefix: rolePrefix, RolePath: "roles/"}}}

// Engine serves all mounts of the type "toy".
type Engine struct{}

// MountType implements engine.Typed.
func (Engine) MountType() engine.MountType { return engine.MountType{Name: "toy", Layout: layout} }

// Paths implements engine.SecretsEngine.
func (Engine) Paths() []engine.Path {
	return []engine.Path{{
		Pattern: "roles/{name}", Fields: engine.Fields{"color": engine.Text},
		Ops: map[engine.Operation]engine.Handler{engine.Read: readRole, engine.Write: writeRole, engine.Delete: deleteRole},
	}}
}

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	color, ok := rq.Storage.Find(rolePrefix + rq.Text("name"))
	if !ok {
		return nil, engine.ErrNotFound
	}
	return &engine.Response{Data: map[string]any{"color": string(color)}}, nil
}

func writeRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Put(rolePrefix+rq.Text("name"), []byte(rq.Text("color")))
	return nil, nil
}

func deleteRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	rq.Storage.Delete(rolePrefix + rq.Text("name"))
	return nil, nil
}
