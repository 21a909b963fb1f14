package sim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
)

// catalogModel holds the registrations of one plugin by version, and its pin.
type catalogModel struct {
	versions map[string]modelPlugin
	pinned   string
}

type modelPlugin struct {
	command string
	reloads uint64
}

func pluginRef(version string) catalog.Ref {
	return catalog.Ref{Type: catalog.Secret, Name: "example", Version: version}
}

// catalogCommand changes one of a few versions. Its reloads also name mounts, which may be disabled later.
func (g *generator) catalogCommand() fsm.Command {
	r := pluginRef(oneOf(g, []string{"", "v1.0.0", "v2.0.0"}))
	switch g.r.IntN(5) {
	case 0:
		return &fsm.DeregisterPlugin{Caller: g.caller(), Plugin: r}
	case 1:
		return &fsm.PinPlugin{Caller: g.caller(), Plugin: r}
	case 2:
		return &fsm.ReloadPlugins{Caller: g.caller(), Plugins: []catalog.Ref{r}, Mounts: slices.Sorted(maps.Keys(g.m.mounts.uuid))}
	}
	return &fsm.RegisterPlugin{Caller: g.caller(), Plugin: catalog.Plugin{Ref: r, Command: oneOf(g, []string{"a", "b"})}}
}

func (m *model) applyCatalog(c fsm.Command) fsm.Code {
	if m.stage != raised {
		return fsm.Invalid
	}
	versions := m.catalog.versions
	switch c := c.(type) {
	case *fsm.RegisterPlugin:
		versions[c.Plugin.Version] = modelPlugin{c.Plugin.Command, versions[c.Plugin.Version].reloads}
	case *fsm.DeregisterPlugin:
		if c.Plugin.Version != "" && c.Plugin.Version == m.catalog.pinned {
			return fsm.Invalid
		}
		delete(versions, c.Plugin.Version)
	case *fsm.PinPlugin:
		if _, registered := versions[c.Plugin.Version]; !registered && c.Plugin.Version != "" {
			return fsm.Invalid
		}
		m.catalog.pinned = c.Plugin.Version
	case *fsm.ReloadPlugins:
		for version, p := range versions {
			versions[version] = modelPlugin{p.command, p.reloads + 1}
		}
	}
	return 0
}

func (m catalogModel) compare(machine *fsm.Machine) error {
	got, r := map[string]modelPlugin{}, pluginRef("")
	for _, p := range machine.Plugins().All() {
		got[p.Version] = modelPlugin{p.Command, p.Revision}
	}
	if pinned := machine.Plugins().Pinned(r.Type, r.Name); !maps.Equal(got, m.versions) || pinned != m.pinned {
		return fmt.Errorf("plugins %v with the pin %q, want %+v", got, pinned, m)
	}
	return nil
}
