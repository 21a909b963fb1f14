// Package folder has the handlers that are the same for all folders in the storage of a mount. The key
// of an entry is the prefix of its folder, followed by the name that a request gives.
package folder

import (
	"context"

	"github.com/tokengrove/grove/engine"
)

// List returns the handler that lists the names of the entries.
func List(prefix string) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		return &engine.Response{Keys: rq.Storage.List(prefix)}, nil
	}
}

// Exists returns the engine.Path.Exists of an entry.
func Exists(prefix string, name func(*engine.Request) string) func(*engine.Request) bool {
	return func(rq *engine.Request) bool {
		_, ok := rq.Storage.Find(prefix + name(rq))
		return ok
	}
}

// Delete returns the handler that deletes an entry.
func Delete(prefix string, name func(*engine.Request) string) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		rq.Storage.Delete(prefix + name(rq))
		return nil, nil
	}
}
