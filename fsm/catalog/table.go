package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tokengrove/grove/fsm/footprint"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// Table holds the registrations. It is immutable, and the zero Table is empty. Tables that are == have the
// same content.
type Table struct {
	plugins ordered.Tree[Plugin]      // by Ref.key
	pins    ordered.Tree[Ref]         // by the key of the unversioned Ref
	reloads ordered.Tree[MountReload] // by the UUID of the mount
	only    *[]string                 // see Only; nil in the catalog of the cluster
}

// MountReload counts the reloads that have named a mount.
type MountReload struct {
	Mount string `cbor:"1,keyasint"` // UUID
	Count uint64 `cbor:"2,keyasint"`
}

// Get returns exactly that registration.
func (t Table) Get(r Ref) (Plugin, bool) {
	if t.hides(r.Type, r.Name) {
		return Plugin{}, false
	}
	return ordered.Get(t.plugins, r.key())
}

// All returns the registrations, sorted by type, name and the text of the version.
func (t Table) All() []Plugin {
	return slices.DeleteFunc(ordered.Values(t.plugins), func(p Plugin) bool { return t.hides(p.Type, p.Name) })
}

// Versions returns the registrations of a name: the unversioned one first, and the latest one last.
func (t Table) Versions(typ Type, name string) []Plugin {
	all := t.named(typ, name)
	slices.SortFunc(all, func(a, b Plugin) int { return CompareVersions(a.Version, b.Version) })
	return all
}

func (t Table) named(typ Type, name string) (all []Plugin) {
	if t.hides(typ, name) {
		return nil
	}
	prefix := Ref{Type: typ, Name: name}.key()
	ordered.From(t.plugins, prefix, func(key string, p Plugin) bool {
		if !strings.HasPrefix(key, prefix) {
			return false
		}
		all = append(all, p)
		return true
	})
	return all
}

// Pinned returns the version that all users of a plugin run, or "" if each runs its own.
func (t Table) Pinned(typ Type, name string) string {
	if t.hides(typ, name) {
		return ""
	}
	return ordered.At(t.pins, Ref{Type: typ, Name: name}.key()).Version
}

// Pins returns the pinned registrations, sorted by type and name.
func (t Table) Pins() []Ref { return ordered.Values(t.pins) }

// MountReloads returns the counts of reloads, sorted by mount.
func (t Table) MountReloads() []MountReload { return ordered.Values(t.reloads) }

// Put adds a registration, or replaces one and keeps its Revision.
func (t Table) Put(p Plugin) (Table, error) {
	if err := p.Check(); err != nil {
		return t, err
	}
	if old, exists := t.Get(p.Ref); exists {
		p.Revision = old.Revision
	} else if ordered.Len(t.plugins) >= MaxPlugins {
		return t, refusal.New(refusal.TooManyPlugins, MaxPlugins)
	}
	return t.with(p), nil
}

func (t Table) with(p Plugin) Table {
	t.plugins = ordered.Put(t.plugins, p.key(), p, p.footprint())
	return t
}

// Delete removes a registration, unless it is pinned. A missing one is no error.
func (t Table) Delete(r Ref) (Table, error) {
	if r.Version != "" && t.Pinned(r.Type, r.Name) == r.Version {
		return t, refusal.New(refusal.PluginPinned, r.String(), string(r.Type), r.Name)
	}
	t.plugins = ordered.Delete(t.plugins, r.key())
	return t, nil
}

// Pin makes all users of a plugin run a registered version. A Ref without a version removes the pin.
func (t Table) Pin(r Ref) (Table, error) {
	key := r.unversioned().key()
	if r.Version == "" {
		t.pins = ordered.Delete(t.pins, key)
		return t, nil
	}
	if _, exists := t.Get(r); !exists {
		return t, refusal.New(refusal.PinnedPluginNotFound, r.String())
	}
	t.pins = ordered.Put(t.pins, key, r, footprint.TreeEntry+2*footprint.Texts(key, r.Version))
	return t, nil
}

// Reload changes the Generation of all versions of a plugin.
func (t Table) Reload(typ Type, name string) Table {
	for _, p := range t.named(typ, name) {
		p.Revision++
		t = t.with(p)
	}
	return t
}

// ReloadMount changes the Generation of all plugins of the mount with that UUID.
func (t Table) ReloadMount(uuid string) Table {
	return t.WithMountReload(MountReload{Mount: uuid, Count: t.mountReloads(uuid) + 1})
}

func (t Table) mountReloads(uuid string) uint64 { return ordered.At(t.reloads, uuid).Count }

// WithMountReload sets the count of a mount. A count of 0 forgets the mount.
func (t Table) WithMountReload(r MountReload) Table {
	if r.Count == 0 {
		t.reloads = ordered.Delete(t.reloads, r.Mount)
	} else {
		t.reloads = ordered.Put(t.reloads, r.Mount, r, footprint.TreeEntry+footprint.Texts(r.Mount))
	}
	return t
}

// Footprint returns the estimated memory of the table.
func (t Table) Footprint() int {
	return ordered.Weight(t.plugins) + ordered.Weight(t.pins) + ordered.Weight(t.reloads)
}

// Check verifies that all registrations are valid, and that each pin names one.
func (t Table) Check() (err error) {
	for _, p := range t.All() {
		err = cmp.Or(err, p.Check())
	}
	for _, r := range t.Pins() {
		if _, exists := t.Get(r); !exists {
			err = errors.Join(err, fmt.Errorf("the %s is pinned, but not registered", r))
		}
	}
	return err
}
