package plugincatalog

import (
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/internal/core"
)

// RegisterPlugin adds or replaces a registration.
type RegisterPlugin struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Plugin catalog.Plugin `cbor:"2,keyasint"`
}

func (*RegisterPlugin) Kind() core.Kind                      { return KindRegisterPlugin }
func (*RegisterPlugin) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*RegisterPlugin) Needs() core.Requirement              { return requirement() }
func (c *RegisterPlugin) Sender() core.Caller                { return c.Caller }

// Growth lets an operator repair the plugin that must revoke the leases which fill the memory budget.
func (*RegisterPlugin) Growth(*core.Machine) core.Growth { return core.UpkeepGrowth }

func (c *RegisterPlugin) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	return of(m).replace(TableOf(m).Put(c.Plugin))
}

// DeregisterPlugin removes a registration. A missing one is no error. The proposer looks for leases that need
// the plugin, because only the database engine can read which plugins its connections use.
type DeregisterPlugin struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Plugin catalog.Ref `cbor:"2,keyasint"`
}

func (*DeregisterPlugin) Kind() core.Kind                      { return KindDeregisterPlugin }
func (*DeregisterPlugin) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*DeregisterPlugin) Needs() core.Requirement              { return requirement() }
func (c *DeregisterPlugin) Sender() core.Caller                { return c.Caller }

func (c *DeregisterPlugin) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	return of(m).replace(TableOf(m).Delete(c.Plugin))
}

// PinPlugin makes all users of a plugin run one registered version. Without a version it removes the pin.
type PinPlugin struct {
	Caller core.Caller `cbor:"1,keyasint"`
	Plugin catalog.Ref `cbor:"2,keyasint"`
}

func (*PinPlugin) Kind() core.Kind                      { return KindPinPlugin }
func (*PinPlugin) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*PinPlugin) Needs() core.Requirement              { return requirement() }
func (c *PinPlugin) Sender() core.Caller                { return c.Caller }

func (c *PinPlugin) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	return of(m).replace(TableOf(m).Pin(c.Plugin))
}

// ReloadPlugins makes the nodes replace the processes of plugins and of mounts. It skips those that do not exist.
type ReloadPlugins struct {
	Caller  core.Caller   `cbor:"1,keyasint"`
	Plugins []catalog.Ref `cbor:"2,keyasint,omitempty"` // each stands for all its versions
	Mounts  []string      `cbor:"3,keyasint,omitempty"` // paths
}

func (*ReloadPlugins) Kind() core.Kind                      { return KindReloadPlugins }
func (*ReloadPlugins) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (*ReloadPlugins) Needs() core.Requirement              { return requirement() }
func (c *ReloadPlugins) Sender() core.Caller                { return c.Caller }

func (c *ReloadPlugins) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	t := TableOf(m)
	for _, r := range c.Plugins {
		t = t.Reload(r.Type, r.Name)
	}
	for _, path := range c.Mounts {
		if mt, ok := m.Mounts.Get(path); ok {
			t = t.ReloadMount(mt.UUID)
		}
	}
	return of(m).replace(t, nil)
}
