package database

import (
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/folder"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/token"
)

// backend implements engine.LeaseEngine and engine.Periodic for all database mounts.
type backend struct {
	plugins map[string]Plugin // the built-in ones
	runner  *plugin.Runner    // for those of the catalog
	pools   pools
	checks  instanceChecks
}

// New returns the engine. The keys of plugins are the values of plugin_name that need no registration.
func New(plugins map[string]Plugin) engine.LeaseEngine {
	return &backend{
		plugins: plugins, pools: pools{open: map[string]*pool{}, now: time.Now},
		checks: instanceChecks{last: map[string]token.Instant{}},
	}
}

type ops = map[engine.Operation]engine.Handler

// Paths implements engine.LeaseEngine.
func (d *backend) Paths() []engine.Path {
	const read, write, remove, list = engine.Read, engine.Write, engine.Delete, engine.List
	return []engine.Path{
		{Pattern: "config", Ops: ops{list: folder.List(configPrefix)}},
		{
			Pattern: "config/{name}", Schema: d.configSchema(), Exists: folder.Exists(configPrefix, nameOf),
			Ops: ops{read: d.readConfig, write: d.writeConfig, remove: deleteConfig},
		},
		{Pattern: "reset/{name}", Ops: ops{write: reset}},
		{Pattern: "forget-address/{name}", Fields: engine.Fields{"number": engine.Text}, Ops: ops{write: d.forgetAddress}},
		{Pattern: "rotate-root/{name}", Ops: ops{write: d.rotateRoot}},
		{Pattern: "roles", Ops: ops{list: folder.List(rolePrefix)}},
		{
			Pattern: "roles/{name}", Schema: roleSchema, Exists: folder.Exists(rolePrefix, nameOf),
			Ops: ops{read: readRole, write: d.writeRole, remove: folder.Delete(rolePrefix, nameOf)},
		},
		{Pattern: "creds/{name}", Lends: true, Ops: ops{read: d.issue}},
		{Pattern: "static-roles", Ops: ops{list: folder.List(staticPrefix)}},
		{
			Pattern: "static-roles/{name}", Schema: staticSchema, Exists: folder.Exists(staticPrefix, nameOf),
			Ops: ops{read: readStatic, write: d.writeStatic, remove: folder.Delete(staticPrefix, nameOf)},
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

func nameOf(rq *engine.Request) string { return rq.Text("name") }
