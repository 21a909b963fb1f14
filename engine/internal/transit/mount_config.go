package transit

import (
	"context"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/storage"
)

// configEntry is kept, because the restore of a snapshot must not allow upserts again.
const configEntry = storage.KeptPrefix + "config"

// config holds the settings of a mount.
type config struct {
	DisableUpsert bool `json:"disable_upsert"`
}

var configSchema = &engine.Schema{
	Noun: "configuration", Help: "The settings that apply to all keys of the mount.",
	Groups: []engine.Group{{Title: "Keys", Fields: []engine.Field{
		{Name: "disable_upsert", Kind: engine.Boolean,
			Help: "An encryption never creates its key, even if the caller has the capability create."},
	}}},
}

func readConfig(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	var c config
	_, err := rq.Storage.Load(configEntry, &c)
	return &engine.Response{Data: result{"disable_upsert": c.DisableUpsert}}, err
}

func writeConfig(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	if rq.Has("disable_upsert") {
		if err := rq.Storage.Save(configEntry, config{DisableUpsert: rq.Boolean("disable_upsert")}); err != nil {
			return nil, err
		}
	}
	return readConfig(ctx, rq)
}

// cacheSizeEntry has no effect. It is stored because Terraform reads back what it has written.
const cacheSizeEntry = "cache-size"

func readCacheSize(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	var size int64
	_, err := rq.Storage.Load(cacheSizeEntry, &size)
	return &engine.Response{Data: result{"size": size}}, err
}

func writeCacheSize(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	size := rq.Integer("size")
	if size != 0 && size < 10 {
		return nil, engine.Invalid("size must be 0, or at least 10")
	}
	return &engine.Response{Data: result{"size": size}}, rq.Storage.Save(cacheSizeEntry, size)
}
