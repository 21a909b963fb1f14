package pluginhost

import (
	"encoding/hex"
	"fmt"
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/plugin"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
)

// placement is what the local replica says about a mount: which process it needs, and where.
type placement struct {
	mount    mount.Mount // zero if it is gone
	disabled bool
	owner    fsm.PluginOwner
	primary  bool // the cluster serves clients
	index    uint64
	// rehearsal runs no process, like a standby. A plugin may rotate passwords as soon as it starts.
	rehearsal bool
	// ofCopy marks the mount of a secrets plugin in a restored copy, whose process only revokes for the same reason.
	ofCopy bool
	// inDeletedNamespace reports an enabled mount that a later log entry will disable.
	inDeletedNamespace bool
	canDrain           bool // the cluster version has fsm.DrainPlugins

	registration catalog.Plugin
	generation   uint64
	unresolved   error // the catalog lacks the plugin
	notAllowed   error // the namespace of an enabled mount may not run the plugin
}

// readPlacement finds a mount by its UUID. path is its last known one, which saves a scan of all mounts.
func readPlacement(c Cluster, uuid, path string) (p placement) {
	var table, allowed catalog.Table
	c.View(func(m *fsm.Machine) {
		v := m.View()
		p.owner, p.index = v.PluginOwner(uuid), v.Index()
		p.primary = v.Maintenance().Archive().Role == fsm.RolePrimary
		p.rehearsal, p.canDrain = v.InRehearsal(), m.ClusterVersion() >= fsm.PluginDrainVersion
		if p.mount, _ = v.MountTable().Get(path); p.mount.UUID != uuid {
			if p.mount, p.disabled = v.MountTable().DisabledByUUID(uuid); !p.disabled {
				p.mount = v.MountTable().MountByUUID(uuid)
			}
		}
		p.ofCopy = v.IsCopy() && !p.mount.Auth()
		in := namespace.Of(p.mount.Path)
		table, allowed = v.Plugins(), v.In(in).Plugins()
		p.inDeletedNamespace = !p.disabled && in != namespace.Root && v.Namespaces().Get(in) == nil
	})
	if ref, ok := catalog.OfMount(&p.mount); ok {
		p.registration, p.unresolved = table.Resolve(ref)
		p.generation = table.Generation(p.registration, uuid)
		if !p.disabled {
			_, p.notAllowed = allowed.Resolve(ref)
		}
	} else {
		p.mount = mount.Mount{}
	}
	return p
}

func (p *placement) exists() bool { return p.mount.UUID != "" }

// mayRun reports whether the cluster runs the process of the mount.
func (p *placement) mayRun() bool { return p.primary && !p.rehearsal }

// isGone reports whether Grove has told an operator that the mount no longer exists.
func (p *placement) isGone() bool { return !p.exists() || p.disabled || p.inDeletedNamespace }

// onlyRevokes reports whether the process may do nothing but end leases, which needs no allowance.
func (p *placement) onlyRevokes() bool { return p.disabled || p.ofCopy || p.notAllowed != nil }

// drains reports whether the process must finish its calls, and no other one may start yet.
func (p *placement) drains() bool { return p.owner.Drain != 0 || p.inDeletedNamespace }

// needsSameProcess reports whether a process that was started for earlier suits p.
func (p *placement) needsSameProcess(earlier *placement) bool {
	sameRole := p.disabled == earlier.disabled && p.ofCopy == earlier.ofCopy && p.onlyRevokes() == earlier.onlyRevokes()
	samePlugin := p.unresolved == nil && p.registration.Ref == earlier.registration.Ref && p.generation == earlier.generation
	return p.mayRun() && !p.drains() && sameRole && samePlugin &&
		maps.Equal(p.mount.Tuning.Options, earlier.mount.Tuning.Options)
}

// refusalOf returns the reason why no node may pass a call to the plugin, or "".
func (p *placement) refusalOf(c *Call) string {
	revokes := c.Request.Operation == plugin.Revoke
	switch {
	case !p.exists() || (p.isGone() && !revokes):
		return "it was disabled"
	case p.rehearsal:
		return "this cluster is a rehearsal, which runs no plugin: to take over, " + engine.TakeoverAdvice
	case p.ofCopy && !revokes:
		return "this cluster is a restored copy, whose secrets plugins only revoke leases: to take over, " + engine.TakeoverAdvice
	case p.notAllowed != nil && !revokes:
		return p.notAllowed.Error()
	case p.unresolved != nil:
		return p.unresolved.Error()
	case p.drains() && !revokes:
		return "it is closed for a restore or a switchover: try again"
	}
	return ""
}

// usableBinary returns the binary of the mount, or the reason why this node cannot run it.
func (h *Host) usableBinary(p *placement) (plugin.Binary, error) {
	if p.unresolved != nil {
		return plugin.Binary{}, p.unresolved
	}
	r := &p.registration
	env, err := r.Env(h.cfg.Sealer)
	if err != nil {
		return plugin.Binary{}, fmt.Errorf("cannot decrypt the environment of the %s: %w", r.Ref, err)
	}
	b := plugin.Binary{
		Name: r.Name, Version: r.Version, Command: r.Command, Args: r.Args, Env: env,
		SHA256: hex.EncodeToString(r.SHA256[:]),
	}
	return b, h.cfg.Runner.Check(b)
}

// unavailable returns the 503 for a call that has not reached the plugin.
func (p *placement) unavailable(format string, args ...any) error {
	return engine.Unreachable("the mount %s is unavailable: %s", namespace.NameOf(p.mount.Path), fmt.Sprintf(format, args...))
}
