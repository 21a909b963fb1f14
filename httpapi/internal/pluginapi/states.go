package pluginapi

import (
	"encoding/hex"
	"slices"

	"github.com/tokengrove/grove/engine/pluginuse"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// listStates lists the registrations with their uses, and then the plugins that are in use without one.
func listStates(rq *request.Context) (*wire.Response, error) {
	table, uses := pluginuse.Read(rq.Cluster().View)
	runner := rq.Node.Engines.Plugins
	list := wire.PluginList{Directory: runner.Directory(), Plugins: []wire.PluginState{}}
	all := table.All()
	for i, err := range runner.CheckRegistrations(rq.Ctx, all) {
		p := &all[i]
		s := stateOf(p.Ref, uses, err)
		s.Registered, s.Command, s.SHA256 = true, p.Command, hex.EncodeToString(p.SHA256[:])
		s.Pinned, s.Declarative = p.Version != "" && table.Pinned(p.Type, p.Name) == p.Version, p.Declared
		list.Plugins = append(list.Plugins, s)
	}
	var missing []catalog.Ref
	for _, u := range uses {
		if _, err := table.Resolve(u.Plugin); err != nil && !slices.Contains(missing, u.Plugin) {
			missing, list.Plugins = append(missing, u.Plugin), append(list.Plugins, stateOf(u.Plugin, uses, err))
		}
	}
	return wire.System(list), nil
}

func stateOf(r catalog.Ref, all pluginuse.Uses, problem error) wire.PluginState {
	s := wire.PluginState{Type: string(r.Type), Name: r.Name, Version: r.Version, Uses: []wire.PluginUse{}}
	if problem != nil {
		s.Problem = problem.Error()
	}
	for _, u := range all.Of(r) {
		s.Uses = append(s.Uses, wire.PluginUse{Path: u.Path(), Mount: u.Mount, Leases: u.Leases, Removed: u.Removed})
	}
	return s
}
