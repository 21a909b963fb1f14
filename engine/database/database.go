package database

import (
	"context"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/remote"
)

// backend implements engine.LeaseEngine and engine.Periodic for all database mounts.
type backend struct {
	plugins    map[string]Plugin
	pools      pools
	waitLimits waitLimits
}

// New returns the engine. The keys of plugins are the valid values of plugin_name.
func New(plugins map[string]Plugin) engine.LeaseEngine {
	return &backend{
		plugins: plugins, pools: pools{open: map[string]*pool{}, now: time.Now},
		waitLimits: waitLimits{active: map[string]remote.Semaphore{}},
	}
}

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.LeaseEngine.
func (d *backend) Paths() []engine.Path {
	const read, write, remove, list = engine.Read, engine.Write, engine.Delete, engine.List
	return []engine.Path{
		{Pattern: "config", Ops: ops{list: listOf(configPrefix)}},
		{
			Pattern: "config/{name}", Schema: d.configSchema(), Exists: existsIn(configPrefix),
			Ops: ops{read: d.readConfig, write: d.writeConfig, remove: deleteConfig},
		},
		{Pattern: "reset/{name}", Ops: ops{write: reset}},
		{Pattern: "rotate-root/{name}", Ops: ops{write: d.rotateRoot}},
		{Pattern: "roles", Ops: ops{list: listOf(rolePrefix)}},
		{
			Pattern: "roles/{name}", Schema: roleSchema, Exists: existsIn(rolePrefix),
			Ops: ops{read: readRole, write: writeRole, remove: removeFrom(rolePrefix)},
		},
		{Pattern: "creds/{name}", Lends: true, Ops: ops{read: d.issue}},
		{Pattern: "static-roles", Ops: ops{list: listOf(staticPrefix)}},
		{
			Pattern: "static-roles/{name}", Schema: staticSchema, Exists: existsIn(staticPrefix),
			Ops: ops{read: readStatic, write: d.writeStatic, remove: removeFrom(staticPrefix)},
		},
		{Pattern: "static-creds/{name}", Ops: ops{read: staticCreds}},
		{Pattern: "rotate-role/{name}", Ops: ops{write: d.rotateRole}},
	}
}

// Prefixes of storage keys.
const (
	configPrefix  = "config/"
	rolePrefix    = "role/"
	staticPrefix  = "static/"
	retiredPrefix = "former/"
)

func listOf(prefix string) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		return &engine.Response{Keys: rq.Storage.List(prefix)}, nil
	}
}

func existsIn(prefix string) func(*engine.Request) bool {
	return func(rq *engine.Request) bool {
		_, ok := rq.Storage.Find(prefix + rq.Text("name"))
		return ok
	}
}

func removeFrom(prefix string) engine.Handler {
	return func(_ context.Context, rq *engine.Request) (*engine.Response, error) {
		rq.Storage.Delete(prefix + rq.Text("name"))
		return nil, nil
	}
}
