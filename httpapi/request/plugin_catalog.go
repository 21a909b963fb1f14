package request

import (
	"maps"
	"slices"

	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/internal/plugindir"
)

// PluginCatalog returns the registrations of external plugins on the local replica.
func (s ScopeReader) PluginCatalog() (t catalog.Table) {
	s.View(func(v fsm.ScopeView) { t = v.Plugins() })
	return t
}

// PluginDirectory returns the folder with the binaries of plugins. No new setting may name a path
// inside it.
func (e *Engines) PluginDirectory() plugindir.Dir { return plugindir.Dir(e.Plugins.Directory()) }

// IsBuiltin reports whether the server has a login method, secrets engine or database driver of that name.
func (e *Engines) IsBuiltin(typ catalog.Type, name string) bool {
	return slices.Contains(e.Builtins(typ), name)
}

// Builtins returns the sorted names of the engines that the catalog lists as built in.
func (e *Engines) Builtins(typ catalog.Type) []string {
	types := e.Secrets
	switch typ {
	case catalog.Auth:
		types = e.Methods
	case catalog.Database:
		if t := e.Secrets["database"]; t != nil {
			if d, ok := t.Engine.(interface{ BuiltinPlugins() []string }); ok {
				return d.BuiltinPlugins()
			}
		}
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(types)), func(name string) bool {
		return name == mount.PluginType || name == VersionedKVType
	})
}

// AwaitPluginBlocks calls plugin.Runner.AwaitBlocks for a request in the root namespace. In other
// namespaces it returns nil at once, because they must learn nothing about the node's configuration.
func (o Outbound) AwaitPluginBlocks(want catalog.Ref) error {
	rq := o.rq
	if rq.Namespace.ID != namespace.Root {
		return nil
	}
	return rq.Node.Engines.Plugins.AwaitBlocks(rq.Ctx, want)
}

// CheckPluginFile is called before a change that starts a plugin. It refuses a file whose hash
// differs from the registered one, which suggests a forgotten registration. It only warns of other
// problems, because another node may have the binary.
func (o Outbound) CheckPluginFile(p catalog.Plugin) error {
	rq := o.rq
	err := rq.Node.Engines.Plugins.CheckRegistrations(rq.Ctx, []catalog.Plugin{p})[0]
	if plugin.HasReason(err, plugin.Altered) {
		return apierror.BadRequest("%v", err)
	}
	if err != nil {
		rq.Advise("this node cannot run the plugin: %+.300q", err)
	}
	return nil
}
