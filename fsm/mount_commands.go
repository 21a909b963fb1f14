package fsm

import (
	"strings"

	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/refusal"
)

// EnableMount adds a mount. The proposer has generated its UUID and accessor.
type EnableMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*EnableMount) Kind() Kind       { return KindEnableMount }
func (c *EnableMount) caller() Caller { return c.Caller }

func (*EnableMount) growth(*Machine) growth { return ordinaryGrowth }

func (c *EnableMount) apply(m *Machine, _ *applyContext) Result {
	if r := c.check(m); r.Code != 0 {
		return r
	}
	if m.certificates.table.IsRemoved(c.Mount.UUID) {
		return refuse(Invalid, refusal.DuplicateDisabledMountID)
	}
	return c.add(m)
}

// check returns a refusal if the table cannot take the mount.
func (c *EnableMount) check(m *Machine) Result {
	if c.Mount.Type == "" || c.Mount.UUID == "" || c.Mount.Accessor == "" {
		return refuse(Invalid, refusal.IncompleteMount)
	}
	if err := mount.CheckPath(c.Mount.Path, "", m.mounts.byPath); err != nil {
		return refuseFor(Invalid, err)
	}
	for _, mt := range ordered.All(m.mounts.byPath) {
		if mt.UUID == c.Mount.UUID || mt.Accessor == c.Mount.Accessor {
			return refuse(Invalid, refusal.DuplicateMountID)
		}
	}
	if _, disabled := ordered.Get(m.mounts.disabled, c.Mount.UUID); disabled {
		return refuse(Invalid, refusal.DuplicateDisabledMountID)
	}
	if ordered.Len(m.mounts.byPath)+ordered.Len(m.mounts.disabled) >= MaxMounts {
		return refuse(Invalid, refusal.TooManyMounts, MaxMounts)
	}
	return Result{}
}

func (c *EnableMount) add(m *Machine) Result {
	putCounted(&m.mounts.byPath, c.Mount.Path, c.Mount, mount.Footprint)
	return m.rules.bumpEpoch(mountKey(c.Mount.Path))
}

// TuneMount changes the settings of a mount. Its path, type, accessor and UUID cannot change.
type TuneMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*TuneMount) Kind() Kind       { return KindTuneMount }
func (c *TuneMount) caller() Caller { return c.Caller }

// stale reports a change of the mount, which the proposer read before writing it.
func (c *TuneMount) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.Since(mountKey(c.Mount.Path), epoch)
}

func (c *TuneMount) growth(m *Machine) growth {
	if old, ok := ordered.Get(m.mounts.byPath, c.Mount.Path); ok {
		return replacing(mount.Footprint(old), mount.Footprint(c.Mount))
	}
	return ordinaryGrowth
}

func (c *TuneMount) apply(m *Machine, _ *applyContext) Result {
	old, ok := m.mounts.mountAt(c.Mount.Path, c.Mount.UUID)
	if !ok {
		return refuse(NotFound, refusal.MountNotFound, mount.ShortPath(c.Mount.Path))
	}
	if old.Type != c.Mount.Type || old.Accessor != c.Mount.Accessor {
		return refuse(Invalid, refusal.MountIdentityChanged)
	}
	putCounted(&m.mounts.byPath, c.Mount.Path, c.Mount, mount.Footprint)
	return m.rules.bumpEpoch(mountKey(c.Mount.Path))
}

// DisableMount removes a mount. In the same step it revokes the tokens that were issued below its
// path, with their descendants, the leases and the tied certificates. It deletes the storage, secrets,
// failed logins and the certificates that are not revoked. A missing mount is no error.
type DisableMount struct {
	Caller Caller `cbor:"1,keyasint"`
	Path   string `cbor:"2,keyasint"`
}

func (*DisableMount) Kind() Kind       { return KindDisableMount }
func (c *DisableMount) caller() Caller { return c.Caller }
func (*DisableMount) traits() traits   { return traits{revokesOthers: true} }

func (c *DisableMount) apply(m *Machine, _ *applyContext) Result {
	if c.Path == tokenMount {
		return refuse(Invalid, refusal.TokenMountNotRemovable)
	}
	mt, ok := ordered.Get(m.mounts.byPath, c.Path)
	if !ok {
		return Result{}
	}
	m.leases.revokeBelow(strings.TrimSuffix(c.Path, "/"), false)
	m.certificates.removeMount(mt.UUID, ordered.At(m.mounts.stores, mt.UUID))
	m.mounts.remove(&mt, m.leases.table.OfMount(mt.UUID) > 0)
	m.lockouts.failures.ClearMount(mt.UUID)
	m.identities.store.RemoveMount(mt.Accessor, m.identities.nextStamp())
	m.secrets.setTable(mt.UUID, kv.Table{})
	m.moveMount(c.Path, "")
	if mt.Auth() {
		m.cutOff(mt.Type, c.Path)
	}
	r := m.rules.bumpEpoch(mountKey(c.Path))
	r.Count = m.revokeTokensBelow(strings.TrimSuffix(c.Path, "/"))
	return r
}

// MoveMount changes the path of a mount. Its storage stays. Like Vault, it revokes everything that
// was issued at the old path.
type MoveMount struct {
	Caller Caller `cbor:"1,keyasint"`
	From   string `cbor:"2,keyasint"`
	To     string `cbor:"3,keyasint"`
}

func (*MoveMount) Kind() Kind       { return KindMoveMount }
func (c *MoveMount) caller() Caller { return c.Caller }
func (*MoveMount) traits() traits   { return traits{revokesOthers: true} }

func (c *MoveMount) apply(m *Machine, _ *applyContext) Result {
	mt, ok := ordered.Get(m.mounts.byPath, c.From)
	switch {
	case !ok:
		return refuse(Invalid, refusal.RemountSourceNotFound, c.From)
	case c.From == tokenMount:
		return refuse(Invalid, refusal.MountNotMovable, c.From)
	case mt.Auth() != strings.HasPrefix(c.To, "auth/"):
		return refuse(Invalid, refusal.RemountAcrossAuth, c.From, c.To)
	}
	if err := mount.CheckPath(c.To, c.From, m.mounts.byPath); err != nil {
		return refuseFor(Invalid, err)
	}
	m.leases.revokeBelow(strings.TrimSuffix(c.From, "/"), false)
	m.mounts.byPath = ordered.Delete(m.mounts.byPath, c.From)
	mt.Path = c.To
	putCounted(&m.mounts.byPath, c.To, mt, mount.Footprint)
	m.moveMount(c.From, c.To)
	if mt.Auth() {
		m.cutOff(mt.Type, c.From)
	}
	m.rules.bumpEpoch(mountKey(c.From))
	r := m.rules.bumpEpoch(mountKey(c.To))
	r.Count = m.revokeTokensBelow(strings.TrimSuffix(c.From, "/"))
	return r
}

// PutMount writes a mount and increments the authorisation epoch.
type PutMount struct {
	Caller Caller      `cbor:"1,keyasint"`
	Mount  mount.Mount `cbor:"2,keyasint"`
}

func (*PutMount) Kind() Kind       { return KindPutMount }
func (c *PutMount) caller() Caller { return c.Caller }

// stale reports a change of the mount, which the proposer read before writing it.
func (c *PutMount) stale(m *Machine, epoch uint64) bool {
	return m.rules.changes.Since(mountKey(c.Mount.Path), epoch)
}

func (c *PutMount) growth(m *Machine) growth { return (*TuneMount)(c).growth(m) }

func (c *PutMount) apply(m *Machine, _ *applyContext) Result {
	if !strings.HasSuffix(c.Mount.Path, "/") || c.Mount.Type == "" {
		return refuse(Invalid, refusal.InvalidMount)
	}
	if old, ok := ordered.Get(m.mounts.byPath, c.Mount.Path); ok && old.UUID != c.Mount.UUID {
		return refuse(Invalid, refusal.MountPathTaken, mount.ShortPath(c.Mount.Path))
	} else if !ok {
		if err := mount.CheckPath(c.Mount.Path, "", m.mounts.byPath); err != nil {
			return refuseFor(Invalid, err)
		}
	}
	putCounted(&m.mounts.byPath, c.Mount.Path, c.Mount, mount.Footprint)
	return m.rules.bumpEpoch(mountKey(c.Mount.Path))
}
