package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/mfa"
	"github.com/tokengrove/grove/fsm/mount"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/storage"
)

// MountContent is a disabled mount with all that its disabling has removed, except for tokens and leases.
// It shares only immutable data with a machine.
type MountContent struct {
	Mount        mount.Mount
	Entries      storage.Store
	Secrets      kv.Table
	Certificates []certificate.Row // not tied and not revoked
	// GroupAliases have their former keys, by which entities and the proofs of tokens name the groups.
	GroupAliases []identity.GroupAliasChange

	members      []identity.Membership // only in an undo
	rateQuotas   []quota.Rate
	leaseQuotas  []leasecount.Quota
	derivesIDs   bool
	enforcements []mfa.Enforcement // that must apply when it returns
}

// contentOf returns the content of an enabled mount.
func contentOf(m *core.Machine, mt mount.Mount) MountContent {
	c := MountContent{Mount: mt, derivesIDs: m.Identities().DerivesIDs(mt.Accessor), enforcements: enforcementsOf(m, &mt)}
	c.takeData(m)
	view := leases.CertificatesOf(m).Table.View
	for r := range view.OfMount(mt.UUID) {
		if r.Holder() == 0 && view.Listed(r) == 0 {
			c.Certificates = append(c.Certificates, r.Row())
		}
	}
	for _, g := range m.Identities().GroupsOfMount(mt.Accessor) {
		c.GroupAliases = append(c.GroupAliases, identity.GroupAliasChange{
			ID: g.Alias.ID, Create: true, Mount: mt.Accessor, Name: g.Alias.Name, Group: g.ID, Key: g.Alias.Key,
		})
	}
	if mt.Path == quota.Applications { // see core.MovingQuotas
		return c
	}
	c.rateQuotas = slices.DeleteFunc(ratequota.Of(m).All(), func(q quota.Rate) bool { return q.Scope.Mount != mt.Path })
	for _, q := range leases.QuotasOf(m).All() {
		if q.Scope.Mount == mt.Path {
			c.leaseQuotas = append(c.leaseQuotas, q.Quota)
		}
	}
	return c
}

// takeData takes the entries and secrets from m. One-time passwords have ended with their leases.
func (c *MountContent) takeData(m *core.Machine) {
	c.Entries, c.Secrets = m.Mounts.Storage(c.Mount.UUID), kvstore.Of(m).Table(c.Mount.UUID)
	for _, o := range core.LayoutOf(m.Mounts.Layouts, &c.Mount).Objects {
		if o.Class == storage.OneTime {
			c.Entries = c.Entries.DeletePrefix(o.Prefix)
		}
	}
}

// dropQuotas removes the quotas that drop selects.
func (c *MountContent) dropQuotas(drop func(kind *namedKind, name string) bool) {
	c.rateQuotas = slices.DeleteFunc(slices.Clone(c.rateQuotas), func(q quota.Rate) bool { return drop(rateQuotas, q.Name) })
	c.leaseQuotas = slices.DeleteFunc(slices.Clone(c.leaseQuotas),
		func(q leasecount.Quota) bool { return drop(leaseQuotas, q.Name) })
}

// steps returns the commands that bring the mount back into the present state.
func (c *MountContent) steps(present *core.Machine, caller core.Caller) []core.Command {
	steps, digest := stageSteps(present, caller, &c.Mount, c.Entries, c.Secrets, c.Certificates)
	for i, step := range c.groupSteps() {
		step.Caller, step.Mount, step.Stage, step.First = caller, c.Mount.UUID, digest, i == 0
		steps = append(steps, step)
	}
	last := &ReturnMount{
		Enable: core.EnableMount{Caller: caller, Mount: c.Mount}, Stage: digest, Settings: c.Secrets.Config,
		GroupAliases: len(c.GroupAliases), DerivesIDs: c.derivesIDs,
	}
	for _, q := range c.rateQuotas {
		q.Scope.Mount = c.Mount.Path
		last.RateQuotas = append(last.RateQuotas, q)
	}
	for _, q := range c.leaseQuotas {
		q.Scope.Mount = c.Mount.Path
		last.LeaseQuotas = append(last.LeaseQuotas, q)
	}
	return append(steps, last)
}

func (c *MountContent) groupSteps() []*ReturnGroups {
	var parts batches[ReturnGroups]
	if c.Mount.Auth() {
		parts.withRoom(0) // an earlier attempt may have had aliases
	}
	for _, a := range c.GroupAliases {
		step := parts.withRoom(RecoveredSize(len(a.Name), rowsPerRecoveredGroupAlias))
		step.Aliases = append(step.Aliases, a)
	}
	for _, member := range c.members {
		step := parts.withRoom(RecoveredSize(len(member.Name), RowsPerRecoveredWrite))
		step.Members = append(step.Members, member)
	}
	return parts.all
}

// oneStep returns the command for a cluster without stages, and false if it would exceed MaxRecoveredBytes.
func (c *MountContent) oneStep(caller core.Caller) (*RecoverMount, bool) {
	size := RecoveredSize(c.Entries.Bytes(), c.Entries.Len()) + sizeOfTable(c.Secrets)
	for _, a := range c.GroupAliases {
		size += RecoveredSize(len(a.Name), rowsPerRecoveredGroupAlias)
	}
	for i := range c.Certificates {
		size += sizeOfCertificate(&c.Certificates[i])
	}
	if size > MaxRecoveredBytes {
		return nil, false
	}
	step := &RecoverMount{
		Enable: core.EnableMount{Caller: caller, Mount: c.Mount}, Settings: c.Secrets.Config,
		Secrets: kvstore.RowsOfTable(c.Secrets), Certificates: c.Certificates, GroupAliases: c.GroupAliases,
	}
	for key, e := range c.Entries.All {
		step.Entries = append(step.Entries, core.StorageRow{Key: key, Value: e.Value})
	}
	return step, true
}
