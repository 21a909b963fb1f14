package adoption

import (
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/ordered"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// Bounds of the commands of an adoption.
const (
	MaxAdoptionChanges = 256  // in one UpdateAdopted
	MaxAdoptionError   = 1024 // bytes of UpdateAdopted.Error
	maxAdoptionConfig  = 256 << 10
)

// The causes in the events of adopted tokens.
const (
	causeAdopted   = "adopted"
	causeOldServer = "old_server"
)

// NoAdoptionAddress stands for the old server between the first copy and the first adoption. It is
// proposed from MigrationVersion on.
const NoAdoptionAddress = "none"

// ConfigureAdoption starts, changes or ends the adoption of tokens.
type ConfigureAdoption struct {
	Caller core.Caller    `cbor:"1,keyasint"`
	Config AdoptionConfig `cbor:"2,keyasint"` // zero: end the adoption now
	// ReleaseHold only ends the hold, and keeps the configuration. Since MigrationVersion.
	ReleaseHold bool `cbor:"3,keyasint,omitempty"`
	// Detach comes with the end, or after it. The adopted tokens may then outlive their parents at the old
	// server, until the adoption starts again. Since MigrationVersion.
	Detach bool `cbor:"4,keyasint,omitempty"`
}

func (*ConfigureAdoption) Kind() core.Kind                      { return KindConfigureAdoption }
func (*ConfigureAdoption) GoingBack(*core.Machine) core.Outcome { return core.FromPresent }
func (c *ConfigureAdoption) Sender() core.Caller                { return c.Caller }

func (c *ConfigureAdoption) Traits() core.Traits { return core.Traits{Uncharged: c.announces()} }

// announces reports whether c only starts the memory of revocations. It then replaces no configuration.
func (c *ConfigureAdoption) announces() bool { return c.Config.Address == NoAdoptionAddress }

func (*ConfigureAdoption) Needs() core.Requirement {
	return core.Since(AdoptionVersion, refusal.AdoptionUnsupported)
}

func (c *ConfigureAdoption) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	a := Of(m)
	switch {
	case len(c.Config.Address)+len(c.Config.CACert)+len(c.Config.SealedToken)+
		len(c.Config.Namespace)+len(c.Config.ClientCert)+len(c.Config.SealedKey) > maxAdoptionConfig:
		return core.Refuse(core.Invalid, refusal.AdoptionTooLarge)
	case c.ReleaseHold && a.Configured():
		a.releaseHold()
	case c.Config.Address == "":
		a.Config.Until = min(a.Config.Until, x.At)
		a.Detached = a.Detached || c.Detach && a.Configured()
	case c.announces() && a.Configured():
	default:
		a.Config, a.LastError, a.Detached = c.Config, "", false
	}
	return core.Result{}
}

// AdoptToken adds a token of the old server as an orphan, with its times. Adopting a living token
// again changes nothing.
type AdoptToken struct {
	Token token.Record `cbor:"1,keyasint"`
	// IdentityPolicies are those that the token has through its entity at the old server.
	IdentityPolicies []string `cbor:"2,keyasint,omitempty"`
	// Lead is the most by which the old server's clock is ahead. Since MigrationVersion.
	Lead time.Duration `cbor:"3,keyasint,omitempty"`
	// IssueTime is exact, and by the old server's clock. Since MigrationVersion, like HasParent.
	IssueTime token.Instant `cbor:"4,keyasint,omitempty"`
	HasParent bool          `cbor:"5,keyasint,omitempty"`
}

// issued returns the earliest time, by the cluster's clock, at which the token may have been issued.
func (c *AdoptToken) issued() token.Instant { return c.Token.Created - token.Instant(c.Lead) }

func (*AdoptToken) Kind() core.Kind                      { return KindAdoptToken }
func (*AdoptToken) GoingBack(*core.Machine) core.Outcome { return core.Undone }
func (*AdoptToken) Growth(*core.Machine) core.Growth     { return core.OrdinaryGrowth }

func (c *AdoptToken) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	if m.Tokens.FindLive(core.Target{Token: c.Token.Hash}) != 0 {
		return core.Result{}
	}
	rec := c.Token
	rec.Created, rec.Renewed = min(rec.Created, x.At), min(rec.Renewed, x.At)
	if rec.ExplicitMax > 0 {
		rec.Deadline = min(rec.Deadline, rec.Created.Add(rec.ExplicitMax))
	}
	if r, ok := c.check(m, &rec); !ok {
		return r
	}
	ref, r := m.InsertToken(&rec, 0, 0)
	if r.Code != 0 {
		return r
	}
	m.Dedup.Answers.Drop(rec.Hash) // records of an earlier token with this hash
	e := Adoption{Accessor: rec.Accessor, Deadline: rec.Deadline}
	if c.HasParent {
		e.ChildIssued = max(c.IssueTime, AllChildren)
	}
	e.Creates = holdsAdoption(m) && mayCreateTokens(m, slices.Concat(rec.Policies, c.IdentityPolicies))
	Of(m).put(e)
	Of(m).Adopted++
	m.Meta.Events.AddToken(core.EventTokenCreated, causeAdopted, m.Tokens.Forest.Token(ref))
	return core.Result{Token: &rec}
}

// check returns a refusal and false if rec must not be adopted.
func (c *AdoptToken) check(m *core.Machine, rec *token.Record) (r core.Result, ok bool) {
	a, now := Of(m), m.Meta.At
	switch {
	case !a.Active(now):
		r = core.Refuse(core.Forbidden, refusal.AdoptionEnded)
	case rec.HasPolicy(policy.Root) || rec.UseLimited() || rec.Deadline <= now || rec.Deadline.Sub(now) > core.MaxLife ||
		!rec.Orphan() || rec.Login != token.Login{Entity: rec.Login.Entity} || rec.Inherited != nil || rec.Hint != "" ||
		rec.TrackUsage || rec.FullName != "" || rec.Constraints != "":
		r = core.Refuse(core.Forbidden, refusal.NotAdoptable)
	case a.Has(rec.Accessor) || a.Bars(rec.Hash) || revokedBeforeAdoption(m, c, rec, min(c.issued(), now)):
		r = core.Refuse(core.Forbidden, refusal.AdoptionBarred)
	case ordered.Len(a.deadlines) >= MaxAdoptions:
		r = core.Refuse(core.Forbidden, refusal.TooManyAdoptions, MaxAdoptions)
	default:
		if r, ok = core.CheckRecord(rec); ok {
			r, ok = m.Tokens.CheckRoom(rec)
		}
		if ok && rec.Login.Entity != "" {
			return c.checkEntity(m)
		}
	}
	return r, ok
}

// checkEntity refuses a token whose entity is missing, because the entity's policies may deny
// paths. It also refuses one that would gain a policy through its entity.
func (c *AdoptToken) checkEntity(m *core.Machine) (r core.Result, ok bool) {
	e, stored := m.Identities().OfToken(c.Token.Login.Entity)
	if !stored {
		return core.Refuse(core.Forbidden, refusal.AdoptedEntityMissing), false
	}
	for _, name := range m.Identities().Policies(&e) {
		if !c.Token.HasPolicy(name) && !slices.Contains(c.IdentityPolicies, name) {
			return core.Refuse(core.Forbidden, refusal.AdoptionGainsPolicy, name), false
		}
	}
	return r, true
}

// AdoptionChange is news from the old server about an adopted token.
type AdoptionChange struct {
	Accessor token.Accessor `cbor:"1,keyasint"`
	Deadline token.Instant  `cbor:"2,keyasint,omitempty"` // 0: the old server no longer has the token
	// Was is Adoption.Deadline before the question. If it is set and differs by now, a renewal has
	// brought a later answer, and Deadline is ignored.
	Was token.Instant `cbor:"3,keyasint,omitempty"`
}

// UpdateAdopted makes adopted tokens follow the old server.
type UpdateAdopted struct {
	Changes []AdoptionChange `cbor:"1,keyasint,omitempty"`
	// The last command of a check has either its start in Checked, or an Error.
	Checked token.Instant `cbor:"2,keyasint,omitempty"`
	Error   string        `cbor:"3,keyasint,omitempty"`

	// Since MigrationVersion.
	Owed    []OwedRevocation `cbor:"4,keyasint,omitempty"`
	Settled []token.Accessor `cbor:"5,keyasint,omitempty"` // the keys of owed revocations that have arrived
	// Swept is AdoptionHold.LastUnswept from before a complete sweep.
	Swept uint64 `cbor:"6,keyasint,omitempty"`
	// Own bars the IDs of tokens that the cluster had before the first copy. An ID may have been chosen
	// at both servers. OwnBarred marks the last of these commands.
	Own       []token.Hash `cbor:"7,keyasint,omitempty"`
	OwnBarred bool         `cbor:"8,keyasint,omitempty"`
	// Unsent is the key of an owed revocation that a request has failed to pass on.
	Unsent token.Accessor `cbor:"9,keyasint,omitempty"`
	// Recheck comes with Checked.
	Recheck Recheck `cbor:"10,keyasint,omitzero"`
	// Survivors come with Swept.
	Survivors Survivors `cbor:"11,keyasint,omitzero"`
}

func (*UpdateAdopted) Kind() core.Kind                      { return KindUpdateAdopted }
func (*UpdateAdopted) GoingBack(*core.Machine) core.Outcome { return core.TokensHold }

func (c *UpdateAdopted) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	a := Of(m)
	switch {
	case !a.Configured():
		return core.Refuse(core.Invalid, refusal.AdoptionEnded)
	case len(c.Changes)+len(c.Owed)+len(c.Settled)+len(c.Own)+len(c.Survivors.Holders) > MaxAdoptionChanges,
		len(c.Error) > MaxAdoptionError,
		slices.ContainsFunc(c.Owed, func(o OwedRevocation) bool { return len(o.Sealed) > maxOwedBytes }):
		return core.Refuse(core.Invalid, refusal.AdoptionTooLarge)
	}
	for _, change := range c.Changes {
		change.apply(m)
	}
	if c.Checked != 0 || c.Error != "" {
		a.Checked, a.LastError = max(a.Checked, c.Checked), c.Error
	}
	if m.Meta.Supports(core.MigrationVersion) {
		c.updateBars(m)
	}
	return core.Result{}
}

func (c *UpdateAdopted) updateBars(m *core.Machine) {
	a := Of(m)
	for _, o := range c.Owed {
		oweNow(m, o)
	}
	for _, key := range c.Settled {
		a.owed = ordered.Delete(a.owed, string(key))
	}
	a.Hold.finishSweep(c.Swept, c.Survivors)
	if c.Error != "" {
		a.Hold.SweepFailed = a.Hold.LastUnswept
	}
	switch {
	case c.Checked != 0:
		c.Recheck.apply(&a.Hold)
	case c.Error != "":
		a.Hold.suspend(a.Hold.Suspects)
	case c.Unsent != "":
		a.Hold.suspend(ordered.At(a.owed, string(c.Unsent)).Suspects)
	}
	for _, h := range c.Own {
		a.put(Adoption{Accessor: hashAsAccessor(h)})
	}
	a.OwnBarred = a.OwnBarred || c.OwnBarred
}

func (c AdoptionChange) apply(m *core.Machine) {
	a, ref := Of(m), m.Tokens.FindLive(core.Target{Accessor: c.Accessor})
	known := ordered.At(a.deadlines, string(c.Accessor))
	switch {
	case ref == 0 || known == 0:
	case c.Deadline <= m.Meta.At:
		m.Tokens.EndTree(ref, core.EventTokenRevoked, causeOldServer)
		a.Revoked++
	case c.Was == 0 || c.Was == known:
		rec := m.Tokens.Forest.Record(ref)
		deadline := min(c.Deadline, m.Meta.At.Add(core.MaxLife))
		if rec.ExplicitMax > 0 {
			deadline = min(deadline, rec.Created.Add(rec.ExplicitMax))
		}
		a.put(Adoption{Accessor: c.Accessor, Deadline: deadline})
		m.Tokens.Forest.Renew(ref, deadline, m.Meta.At, rec.LeaseTTL)
		m.Meta.Events.AddToken(core.EventTokenRenewed, causeOldServer, m.Tokens.Forest.Token(ref))
	}
}
