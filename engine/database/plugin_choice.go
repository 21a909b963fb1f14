package database

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/namespace"
)

// HostPlugins lets the engine from New run the plugins of the catalog. Call it before the first request.
func HostPlugins(e engine.LeaseEngine, r *plugin.Runner) { e.(*backend).runner = r }

func catalogOf(rq *engine.Request) catalog.Table {
	if rq.Plugins == nil {
		return catalog.Table{}
	}
	return rq.Plugins()
}

// choosePlugin applies plugin_name and plugin_version. Tools repeat the name in every write, so only another
// name or an explicit version moves a connection between a built-in plugin and a registered one.
func (d *backend) choosePlugin(ctx context.Context, rq *engine.Request, c *config) (warnings []string, err error) {
	name, version := c.Plugin, rq.Text("plugin_version")
	engine.Set(rq.Values, "plugin_name", &name)
	builtins := strings.Join(d.pluginNames(), ", ")
	same, builtin := name == c.Plugin, d.plugins[name] != nil
	switch {
	case name == "":
		return nil, engine.Invalid("plugin_name is missing: want one of %s, or a registered plugin", builtins)
	case same && version == "" && (!c.External || !rq.Has("plugin_version")):
		return nil, nil
	case same && version == "":
		builtin = false
	}
	var blockErr error
	if mayBeExternal := !builtin || version != ""; mayBeExternal && namespace.Of(rq.Mount.Path) == namespace.Root {
		blockErr = d.runner.AwaitBlocks(ctx, catalog.Ref{Type: catalog.Database, Name: name, Version: version})
	}
	table := catalogOf(rq)
	// Configurations from Vault name versions of plugins that are built in here, and release 0.7.0 accepted them.
	if builtin && version != "" && !(same && c.External) && len(table.Versions(catalog.Database, name)) == 0 {
		c.Plugin, c.External, c.PluginVersion = name, false, ""
		return []string{fmt.Sprintf("plugin_version is ignored: %s is built in, and the catalog has no plugin "+
			"of that name", name)}, nil
	}
	p, external, err := table.Select(catalog.Database, name, version, builtin)
	if err != nil && blockErr != nil {
		return nil, blockErr
	} else if errors.Is(err, catalog.ErrNotFound) && plugin.Source(catalog.Database, name) != "" {
		return nil, engine.Invalid("%v. %s", err, plugin.RegistrationAdvice(catalog.Database, name))
	} else if errors.Is(err, catalog.ErrNotFound) {
		return nil, engine.Invalid("%.300v; want one of %s, or register it with `grove plugin register`", err, builtins)
	} else if err != nil {
		return nil, engine.Invalid("%v", err)
	}
	if external && builtin && version == "" {
		warnings = []string{fmt.Sprintf("the connection uses the registered %s instead of the built-in one", p.Ref)}
	}
	c.Plugin, c.External, c.PluginVersion = name, external, p.Version
	return warnings, nil
}

// pluginOf returns the plugin that serves the named connection.
func (d *backend) pluginOf(rq *engine.Request, name string, c *config) (Plugin, error) {
	if !c.External {
		if p := d.plugins[c.Plugin]; p != nil {
			return p, nil
		}
		return nil, engine.Invalid("this server has no plugin %q, which connection %q uses", c.Plugin, name)
	}
	table := catalogOf(rq)
	registration, err := table.Resolve(catalog.Ref{Type: catalog.Database, Name: c.Plugin, Version: c.PluginVersion})
	if err != nil {
		return nil, engine.Unreachable("connection %q: %v", name, err)
	}
	binary, err := plugin.BinaryOf(registration, rq.Sealer)
	binary.Generation = table.Generation(registration, rq.Mount.UUID)
	return &externalPlugin{runner: d.runner, binary: binary}, err
}
