package recovery

import (
	"slices"

	"github.com/tokengrove/grove/fsm/internal/certificate"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/kvstore"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/feature/ratequota"
	"github.com/tokengrove/grove/fsm/kv"
	"github.com/tokengrove/grove/fsm/leasecount"
	"github.com/tokengrove/grove/fsm/quota"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/storage"
)

// ReturnMount enables a disabled mount again, with the content of its stage. It keeps its UUID and its
// accessor, to which encrypted values, MFA enforcements and the aliases of entities are tied.
type ReturnMount struct {
	Enable       core.EnableMount   `cbor:"1,keyasint"`
	Stage        Digest             `cbor:"2,keyasint"`
	Settings     kv.Settings        `cbor:"3,keyasint,omitzero"`
	RateQuotas   []quota.Rate       `cbor:"4,keyasint,omitempty"`
	LeaseQuotas  []leasecount.Quota `cbor:"5,keyasint,omitempty"`
	GroupAliases int                `cbor:"6,keyasint,omitempty"` // the number that ReturnGroups has added
	DerivesIDs   bool               `cbor:"7,keyasint,omitempty"` // see identity.Store.DerivesIDs
}

func (*ReturnMount) Kind() core.Kind                      { return KindReturnMount }
func (*ReturnMount) GoingBack(*core.Machine) core.Outcome { return core.RemovalsHold }
func (c *ReturnMount) Sender() core.Caller                { return c.Enable.Caller }
func (*ReturnMount) Needs() core.Requirement              { return needsUndo }

// Growth admits the last step in a full budget, because the stage already has the memory.
func (*ReturnMount) Growth(*core.Machine) core.Growth { return core.UpkeepGrowth }

func (c *ReturnMount) Conflicts(m *core.Machine) bool {
	mt := &c.Enable.Mount
	return !stagesOf(m).has(mt.UUID, c.Stage) || len(m.Identities().GroupsOfMount(mt.Accessor)) != c.GroupAliases ||
		slices.ContainsFunc(c.RateQuotas, func(q quota.Rate) bool { return rateQuotas.exists(m, q.Name) }) ||
		slices.ContainsFunc(c.LeaseQuotas, func(q leasecount.Quota) bool { return leaseQuotas.exists(m, q.Name) })
}

func (c *ReturnMount) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	mt := &c.Enable.Mount
	s := stagesOf(m).at(mt.UUID)
	if r := c.check(m); r.Code != 0 {
		stagesOf(m).abandon(m, s)
		return r
	}
	stagesOf(m).remove(mt.UUID)
	s.secrets.Config = c.Settings
	installContent(m, x, mt.UUID, s.entries, s.secrets)
	ratequota.AddOfMount(m, c.RateQuotas)
	leases.AddQuotasOfMount(m, c.LeaseQuotas)
	if c.DerivesIDs {
		m.Identities().KeepDerivedIDs(mt.Accessor)
	}
	return c.Enable.Add(m)
}

func (c *ReturnMount) check(m *core.Machine) core.Result {
	switch path := c.Enable.Mount.Path; {
	case slices.ContainsFunc(c.RateQuotas, func(q quota.Rate) bool { return !q.Valid() || q.Scope.Mount != path }),
		slices.ContainsFunc(c.LeaseQuotas, func(q leasecount.Quota) bool { return !q.Valid() || q.Scope.Mount != path }):
		return core.Refuse(core.Invalid, refusal.InvalidQuota)
	case len(c.RateQuotas)+len(ratequota.Of(m).All()) > quota.MaxQuotas,
		len(c.LeaseQuotas)+len(leases.QuotasOf(m).All()) > quota.MaxQuotas:
		return core.Refuse(core.Invalid, refusal.TooManyQuotas, quota.MaxQuotas)
	}
	return c.Enable.Check(m)
}

// installContent gives a returning mount its content, and the marks of its ended issuers.
func installContent(m *core.Machine, x *core.ApplyContext, uuid string, s storage.Store, t kv.Table) {
	RetainedOf(m).remove(uuid)
	certificates := &leases.CertificatesOf(m).Table
	certificates.KeepMount(uuid)
	certificates.SetEndedIssuers(slices.DeleteFunc(certificates.EndedIssuers(), func(e certificate.EndedIssuer) bool {
		if e.Mount == uuid {
			s = s.Put(e.Key, storage.Entry{Value: e.Value, Version: x.Index})
		}
		return e.Mount == uuid
	}))
	m.Mounts.SetStorage(uuid, s)
	kvstore.Of(m).SetTable(uuid, t)
	m.Revived()
}

func validCertificates(m *core.Machine, rows []certificate.Row, uuid string) bool {
	most := core.Bound(&m.Meta, certificate.EarlierBytes, certificate.MaxBytes)
	return !slices.ContainsFunc(rows, func(r certificate.Row) bool {
		return !r.ValidWithin(most) || r.Mount != uuid || r.Holder != 0
	})
}
