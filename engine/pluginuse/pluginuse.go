// Package pluginuse finds the mounts and database connections that need the registrations of the catalog.
//
// Contract: it only reads. It holds the lock of the state while it copies the mount table, and parses the
// connections afterwards.
package pluginuse

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine/database"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/catalog"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/storage"
)

// Use is a mount or a database connection with an external plugin.
type Use struct {
	Plugin     catalog.Ref // with the pinned version, if there is one
	Mount      string      // the path, from the root namespace
	Connection string      // "" for the mount of a login or secrets plugin
	Leases     int         // of the whole mount, including those that await their revocation
	Removed    bool        // the mount or connection is gone, and needs the plugin only to revoke leases
}

// Path returns the path of the mount or of the connection's configuration.
func (u Use) Path() string {
	if u.Connection == "" {
		return u.Mount
	}
	return u.Mount + "config/" + u.Connection
}

// Uses is a list of uses, of which the enabled mounts come first, sorted by path.
type Uses []Use

// Read returns the catalog and all its uses, which may name registrations that it lacks.
func Read(view func(func(fsm.ClusterView))) (t catalog.Table, uses Uses) {
	type candidate struct {
		mount.Mount
		store    storage.Store
		leases   int
		disabled bool
	}
	var mounts []candidate
	var namespaces namespace.Table
	view(func(v fsm.ClusterView) {
		t, namespaces = v.Plugins(), v.Namespaces()
		enabled := v.MountTable().All()
		for i, mt := range append(enabled, v.MountTable().Disabled()...) {
			if mt.Type == mount.PluginType || mt.Type == "database" {
				mounts = append(mounts, candidate{mt, v.MountTable().Storage(mt.UUID), v.Leases().OfMount(mt.UUID), i >= len(enabled)})
			}
		}
	})
	for _, mt := range mounts {
		add := func(r catalog.Ref, connection string, retired bool) {
			r.Version = cmp.Or(t.Pinned(r.Type, r.Name), r.Version)
			u := Use{
				Plugin: r, Mount: namespaces.Show(mt.Path), Connection: connection, Leases: mt.leases,
				Removed: mt.disabled || retired,
			}
			if !u.Removed || u.Leases > 0 {
				uses = append(uses, u)
			}
		}
		if r, external := catalog.OfMount(&mt.Mount); external {
			add(r, "", false)
			continue
		}
		for _, c := range database.ExternalConnections(mt.store) {
			add(c.Plugin, c.Name, c.Retired)
		}
	}
	return t, uses
}

// Of returns the uses that run a registration.
func (us Uses) Of(r catalog.Ref) Uses {
	return slices.DeleteFunc(slices.Clone(us), func(u Use) bool { return u.Plugin != r })
}

// WithLeases returns the uses whose mounts have leases.
func (us Uses) WithLeases() Uses {
	return slices.DeleteFunc(slices.Clone(us), func(u Use) bool { return u.Leases == 0 })
}

// String names the first few paths.
func (us Uses) String() string {
	const shown = 5
	var paths []string
	for _, u := range us[:min(len(us), shown)] {
		if paths = append(paths, u.Path()); u.Removed {
			paths[len(paths)-1] += " (removed)"
		}
	}
	if len(us) > shown {
		paths = append(paths, fmt.Sprintf("%d more", len(us)-shown))
	}
	return strings.Join(paths, ", ")
}
