package core

import (
	"strings"

	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// EnableMount adds a mount. The proposer has generated its UUID and accessor.
type EnableMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*EnableMount) Kind() Kind                 { return KindEnableMount }
func (*EnableMount) Scoped()                    {}
func (*EnableMount) GoingBack(*Machine) Outcome { return Undone }
func (*EnableMount) Traits() Traits             { return Traits{Prechecks: true} }
func (c *EnableMount) Sender() Caller           { return c.Caller }

func (*EnableMount) Growth(*Machine) Growth { return OrdinaryGrowth }

func (c *EnableMount) Apply(m *Machine, _ *ApplyContext) Result {
	if r := c.Check(m); r.Code != 0 {
		return r
	}
	for _, admit := range m.Hooks.AdmitMount {
		// scope: the IDs of the mount are new.
		if r, ok := admit(m, c.Mount); !ok {
			return r
		}
	}
	return c.Add(m)
}

// Check returns a refusal if the table cannot take the mount.
func (c *EnableMount) Check(m *Machine) Result {
	if c.Mount.Type == "" || c.Mount.UUID == "" || c.Mount.Accessor == "" {
		return Refuse(Invalid, refusal.IncompleteMount)
	}
	if err := m.checkMountPath(c.Mount.Path, ""); err != nil {
		return RefuseFor(Invalid, err)
	}
	// scope: the IDs are new, and must be unique in the cluster.
	if r := m.admitNewMount(&c.Mount); r.Code != 0 {
		return r
	}
	if ordered.Len(m.Mounts.Enabled)+ordered.Len(m.Mounts.Disabled) >= MaxMounts+m.Namespaces.Table.Len() {
		return Refuse(Invalid, refusal.TooManyMounts, MaxMounts)
	}
	return Result{}
}

// admitNewMount returns a refusal if another mount has the UUID or the accessor of the added mount,
// or if the namespace of the request has no room for another mount.
func (m *Machine) admitNewMount(added *mount.Mount) Result {
	if _, disabled := ordered.Get(m.Mounts.Disabled, added.UUID); disabled {
		return Refuse(Invalid, refusal.DuplicateDisabledMountID)
	}
	if m.Namespaces.accounting.hasIDOf(added) {
		return Refuse(Invalid, refusal.DuplicateMountID)
	}
	r, ok := m.Namespaces.admitMount()
	if ok && m.Meta.Prechecking {
		return EndPrecheck()
	}
	return r
}

// checkMountPath is mount.CheckPath, and also refuses a path that leads into a child namespace.
func (m *Machine) checkMountPath(key, except string) error {
	id, path := namespace.Split(key)
	home := m.Namespaces.Table.Get(id)
	if home == nil {
		return refusal.New(refusal.NamespaceNotFound)
	}
	if child, _ := m.Namespaces.Table.Descend(home, path); child != home {
		return refusal.New(refusal.PathOfNamespace, child.Path)
	}
	return mount.CheckPath(key, except, m.Mounts.Enabled)
}

// Add adds the mount after Check has accepted it.
func (c *EnableMount) Add(m *Machine) Result {
	PutCounted(&m.Mounts.Enabled, c.Mount.Path, c.Mount, mount.Footprint)
	return m.Rules.BumpEpoch(MountKey(c.Mount.Path))
}

// TuneMount changes the settings of a mount. Its path, type, accessor and UUID cannot change.
type TuneMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*TuneMount) Kind() Kind                 { return KindTuneMount }
func (*TuneMount) Scoped()                    {}
func (*TuneMount) GoingBack(*Machine) Outcome { return Undone }
func (c *TuneMount) Sender() Caller           { return c.Caller }

// Stale reports a change of the mount, which the proposer read before writing it.
func (c *TuneMount) Stale(m *Machine, epoch uint64) bool {
	return m.Rules.Changes.Since(MountKey(c.Mount.Path), epoch)
}

func (c *TuneMount) Growth(m *Machine) Growth {
	if old, ok := ordered.Get(m.Mounts.Enabled, c.Mount.Path); ok {
		return replacing(mount.Footprint(old), mount.Footprint(c.Mount))
	}
	return OrdinaryGrowth
}

func (c *TuneMount) Apply(m *Machine, x *ApplyContext) Result {
	old, r, ok := x.ResolveMount(m, c.Mount.Path, c.Mount.UUID)
	if !ok {
		return r
	}
	if old.Type != c.Mount.Type || old.Accessor != c.Mount.Accessor {
		return Refuse(Invalid, refusal.MountIdentityChanged)
	}
	PutCounted(&m.Mounts.Enabled, c.Mount.Path, c.Mount, mount.Footprint)
	return m.Rules.BumpEpoch(MountKey(c.Mount.Path))
}

// DisableMount removes a mount. In the same step it revokes the tokens that were issued below its
// path with their descendants, and the mount's leases and tied certificates. It deletes the mount's
// storage, secrets and failed logins, and the certificates that are not revoked. A missing mount is
// no error.
type DisableMount struct {
	Caller Caller `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
	// Retention, unless it is nil, retains a mount with protected keys. Result.Granted then tells for how
	// long. Since RetentionVersion.
	Retention *Retention `cbor:"3,keyasint,omitempty"`
}

func (*DisableMount) Kind() Kind       { return KindDisableMount }
func (*DisableMount) Scoped()          {}
func (c *DisableMount) Sender() Caller { return c.Caller }
func (*DisableMount) Traits() Traits   { return Traits{RevokesOthers: true} }

func (c *DisableMount) Apply(m *Machine, x *ApplyContext) Result {
	if namespace.NameOf(c.Path) == TokenMount {
		return Refuse(Invalid, refusal.TokenMountNotRemovable)
	}
	mt, ok := ordered.Get(m.Mounts.Enabled, c.Path)
	if !ok {
		return Result{}
	}
	retained := retain(m, x, m.Hooks.RetainMount, c.Retention, mt)
	m.removeMount(mt)
	return Result{Count: m.RevokeTokensBelow(strings.TrimSuffix(c.Path, "/")), Granted: retained}
}

// removeMount disables a mount, and leaves its tokens alone.
func (m *Machine) removeMount(mt mount.Mount) {
	m.Mounts.Enabled = ordered.Delete(m.Mounts.Enabled, mt.Path)
	for _, hook := range m.Hooks.MountLeft {
		hook(m, mt, "")
	}
	if _, isKept := ordered.Get(m.Mounts.Disabled, mt.UUID); !isKept {
		m.Mounts.SetStorage(mt.UUID, storage.Store{})
	}
	m.Entities.Store.RemoveMount(mt.Accessor, m.Entities.NextStamp())
	m.Rules.BumpEpoch(MountKey(mt.Path))
}

func (c *DisableMount) GoingBack(m *Machine) Outcome {
	mt, _ := m.Mounts.Get(c.Path)
	return RemovalsHold.By(func(p Past) { p.KeepDisabledMount(c.Path, mt.UUID) })
}

// MoveMount changes the path of a mount. Its storage stays. Like Vault, it revokes everything that
// was issued at the old path.
type MoveMount struct {
	Caller Caller `cbor:"1,keyasint"`
	From   string `cbor:"2,keyasint"`
	To     string `cbor:"3,keyasint"`
}

func (*MoveMount) Kind() Kind                 { return KindMoveMount }
func (*MoveMount) Scoped()                    {}
func (*MoveMount) GoingBack(*Machine) Outcome { return TokensHold }
func (c *MoveMount) Sender() Caller           { return c.Caller }
func (*MoveMount) Price() uint64              { return 1 } // it revokes only as a side effect
func (*MoveMount) Traits() Traits             { return Traits{RevokesOthers: true} }

func (c *MoveMount) Apply(m *Machine, _ *ApplyContext) Result {
	mt, ok := ordered.Get(m.Mounts.Enabled, c.From)
	switch {
	case !ok:
		return Refuse(Invalid, refusal.RemountSourceNotFound, c.From)
	case namespace.NameOf(c.From) == TokenMount:
		return Refuse(Invalid, refusal.MountNotMovable, c.From)
	case mt.Auth() != strings.HasPrefix(namespace.NameOf(c.To), "auth/"):
		return Refuse(Invalid, refusal.RemountAcrossAuth, c.From, c.To)
	}
	if err := m.checkMountPath(c.To, c.From); err != nil {
		return RefuseFor(Invalid, err)
	}
	m.Mounts.Enabled = ordered.Delete(m.Mounts.Enabled, c.From)
	moved := mt
	moved.Path = c.To
	PutCounted(&m.Mounts.Enabled, c.To, moved, mount.Footprint)
	for _, hook := range m.Hooks.MountLeft {
		hook(m, mt, c.To)
	}
	m.Rules.BumpEpoch(MountKey(c.From))
	r := m.Rules.BumpEpoch(MountKey(c.To))
	r.Count = m.RevokeTokensBelow(strings.TrimSuffix(c.From, "/"))
	return r
}

// PutMount writes a mount and increments the authorisation epoch.
type PutMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*PutMount) Kind() Kind                 { return KindPutMount }
func (*PutMount) GoingBack(*Machine) Outcome { return Undone }
func (c *PutMount) Sender() Caller           { return c.Caller }

// Stale reports a change of the mount, which the proposer read before writing it.
func (c *PutMount) Stale(m *Machine, epoch uint64) bool {
	return m.Rules.Changes.Since(MountKey(c.Mount.Path), epoch)
}

func (c *PutMount) Growth(m *Machine) Growth { return (*TuneMount)(c).Growth(m) }

func (c *PutMount) Apply(m *Machine, _ *ApplyContext) Result {
	if !strings.HasSuffix(c.Mount.Path, "/") || c.Mount.Type == "" {
		return Refuse(Invalid, refusal.InvalidMount)
	}
	if old, ok := ordered.Get(m.Mounts.Enabled, c.Mount.Path); ok && old.UUID != c.Mount.UUID {
		return Refuse(Invalid, refusal.MountPathTaken, mount.ShortPath(c.Mount.Path))
	} else if !ok {
		if err := m.checkMountPath(c.Mount.Path, ""); err != nil {
			return RefuseFor(Invalid, err)
		}
	}
	PutCounted(&m.Mounts.Enabled, c.Mount.Path, c.Mount, mount.Footprint)
	return m.Rules.BumpEpoch(MountKey(c.Mount.Path))
}
