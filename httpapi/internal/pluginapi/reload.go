package pluginapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/pluginuse"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// reloadBackends reloads the plugins of any type with a name, or those of some mounts.
func reloadBackends(rq *request.Context) (*wire.Response, error) {
	name, paths := rq.Fields.Text("plugin"), rq.Fields.Strings("mounts")
	switch {
	case name != "" && len(paths) > 0:
		return nil, apierror.BadRequest("plugin and mounts cannot be set at the same time")
	case name != "":
		c, known := reloadOf(rq, name, catalog.Types()...)
		if !known {
			rq.Warn("no plugins were reloaded: the catalog has none with the name %s", request.QuoteName(name))
		}
		return reload(rq, c)
	case len(paths) == 0:
		return nil, apierror.BadRequest("plugin or mounts must be provided")
	}
	c := &fsm.ReloadPlugins{}
	for _, given := range paths {
		path := strings.Trim(given, "/") + "/"
		if method, ok := strings.CutPrefix(path, "sys/auth/"); ok {
			path = "auth/" + method
		}
		if rq.Scope().MountOf(path).Path != path {
			return nil, apierror.BadRequest("cannot fetch mount entry on %s: login methods start with auth/", request.QuoteName(given))
		}
		c.Mounts = append(c.Mounts, path)
	}
	slices.Sort(c.Mounts)
	c.Mounts = slices.Compact(c.Mounts)
	return reload(rq, c)
}

func reloadPlugin(rq *request.Context, r catalog.Ref) (*wire.Response, error) {
	c, known := reloadOf(rq, r.Name, r.Type)
	if !known {
		return nil, apierror.New(http.StatusNotFound, "no plugins were reloaded: the catalog has no "+r.String())
	}
	return reload(rq, c)
}

// reloadOf returns the command that reloads a plugin. A built-in engine is known, but has no process to replace.
func reloadOf(rq *request.Context, name string, types ...catalog.Type) (c *fsm.ReloadPlugins, known bool) {
	c, table := &fsm.ReloadPlugins{}, rq.Scope().PluginCatalog()
	for _, typ := range types {
		if len(table.Versions(typ, name)) > 0 {
			c.Plugins = append(c.Plugins, catalog.Ref{Type: typ, Name: name})
		}
		known = known || len(c.Plugins) > 0 || rq.Node.Engines.IsBuiltin(typ, name)
	}
	return c, known
}

// reload commits c, unless it would end a process that could not start again.
func reload(rq *request.Context, c *fsm.ReloadPlugins) (*wire.Response, error) {
	if scope := rq.Fields.Text("scope"); cmp.Or(scope, "global") != "global" {
		return nil, apierror.BadRequest("scope must be omitted or global: a reload always reaches all nodes")
	}
	table, uses := pluginuse.Read(rq.Cluster().View)
	checked := map[catalog.Ref]bool{}
	for _, u := range uses {
		named := slices.Contains(c.Mounts, u.Mount) ||
			slices.Contains(c.Plugins, catalog.Ref{Type: u.Plugin.Type, Name: u.Plugin.Name})
		if p, registered := table.Get(u.Plugin); named && registered && !checked[p.Ref] {
			if err := rq.Outbound().CheckPluginFile(p); err != nil {
				return nil, err
			}
			checked[p.Ref] = true
		}
	}
	c.Caller = rq.CommandCaller()
	return rq.CommitAndRespond(c, wire.System(map[string]string{"reload_id": rq.ID()}))
}
