package fsm

import (
	"slices"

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

// ConfigureAdoption starts, changes or ends the adoption of tokens.
type ConfigureAdoption struct {
	Caller Caller         `cbor:"1,keyasint"`
	Config AdoptionConfig `cbor:"2,keyasint"` // zero: end the adoption now
}

func (*ConfigureAdoption) Kind() Kind       { return KindConfigureAdoption }
func (c *ConfigureAdoption) caller() Caller { return c.Caller }

func (c *ConfigureAdoption) apply(m *Machine, x *applyContext) Result {
	a := &m.adoptions
	switch {
	case m.meta.version < AdoptionVersion:
		return refuse(Invalid, refusal.AdoptionUnsupported, AdoptionVersion)
	case len(c.Config.Address)+len(c.Config.CACert)+len(c.Config.SealedToken) > maxAdoptionConfig:
		return refuse(Invalid, refusal.AdoptionTooLarge)
	case c.Config.Address == "":
		a.Config.Until = min(a.Config.Until, x.at)
	default:
		a.Config, a.LastError = c.Config, ""
	}
	return Result{}
}

// AdoptToken adds a token of the old server as an orphan, with its times. Adopting a living token
// again changes nothing.
type AdoptToken struct {
	Token token.Record `cbor:"1,keyasint"`
	// IdentityPolicies are those that the token has through its entity at the old server.
	IdentityPolicies []string `cbor:"2,keyasint,omitempty"`
}

func (*AdoptToken) Kind() Kind             { return KindAdoptToken }
func (*AdoptToken) growth(*Machine) growth { return ordinaryGrowth }

func (c *AdoptToken) apply(m *Machine, x *applyContext) Result {
	if m.tokens.findLive(Target{Token: c.Token.Hash}) != 0 {
		return Result{}
	}
	rec := c.Token
	rec.Created, rec.Renewed = min(rec.Created, x.at), min(rec.Renewed, x.at)
	if rec.ExplicitMax > 0 {
		rec.Deadline = min(rec.Deadline, rec.Created.Add(rec.ExplicitMax))
	}
	if r, ok := c.check(m, &rec); !ok {
		return r
	}
	ref, r := m.insertToken(&rec, 0)
	if r.Code != 0 {
		return r
	}
	m.dedup.answers.Drop(rec.Hash) // records of an earlier token with this hash
	m.adoptions.put(Adoption{rec.Accessor, rec.Deadline})
	m.adoptions.Adopted++
	m.meta.events.addToken(EventTokenCreated, causeAdopted, m.tokens.forest.Token(ref))
	return Result{Token: &rec}
}

// check returns a refusal and false if rec must not be adopted.
func (c *AdoptToken) check(m *Machine, rec *token.Record) (r Result, ok bool) {
	a, now := &m.adoptions, m.meta.at
	switch {
	case !a.Active(now):
		r = refuse(Forbidden, refusal.AdoptionEnded)
	case rec.HasPolicy(policy.Root) || rec.Limited() || rec.Deadline <= now || rec.Deadline.Sub(now) > MaxLife ||
		!rec.Orphan() || rec.Login != token.Login{Entity: rec.Login.Entity} || rec.Inherited != nil || rec.Hint != "" || rec.TrackUsage:
		r = refuse(Forbidden, refusal.NotAdoptable)
	case a.Has(rec.Accessor) || a.Has(hashAsAccessor(rec.Hash)) || rec.Created <= a.Floor ||
		a.revocations.revokes(m.tokens.detach(rec, "", now), rec.Created):
		r = refuse(Forbidden, refusal.AdoptionBarred)
	case a.deadlines.Len() >= MaxAdoptions:
		r = refuse(Forbidden, refusal.TooManyAdoptions, MaxAdoptions)
	default:
		if r, ok = checkRecord(rec); ok {
			r, ok = m.tokens.checkRoom(rec)
		}
		if ok && rec.Login.Entity != "" {
			return c.checkEntity(m)
		}
	}
	return r, ok
}

// checkEntity refuses a token whose entity is missing, because the entity's policies may deny
// paths. It also refuses one that would gain a policy through its entity.
func (c *AdoptToken) checkEntity(m *Machine) (r Result, ok bool) {
	e, stored := m.Identities().OfToken(c.Token.Login.Entity)
	if !stored {
		return refuse(Forbidden, refusal.AdoptedEntityMissing), false
	}
	for _, name := range m.Identities().Policies(&e) {
		if !c.Token.HasPolicy(name) && !slices.Contains(c.IdentityPolicies, name) {
			return refuse(Forbidden, refusal.AdoptionGainsPolicy, name), false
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
}

func (*UpdateAdopted) Kind() Kind { return KindUpdateAdopted }

func (c *UpdateAdopted) apply(m *Machine, _ *applyContext) Result {
	a := &m.adoptions
	switch {
	case !a.Configured():
		return refuse(Invalid, refusal.AdoptionEnded)
	case len(c.Changes) > MaxAdoptionChanges || len(c.Error) > MaxAdoptionError:
		return refuse(Invalid, refusal.AdoptionTooLarge)
	}
	for _, change := range c.Changes {
		change.apply(m)
	}
	if c.Checked != 0 || c.Error != "" {
		a.Checked, a.LastError = max(a.Checked, c.Checked), c.Error
	}
	return Result{}
}

func (c AdoptionChange) apply(m *Machine) {
	a, ref := &m.adoptions, m.tokens.findLive(Target{Accessor: c.Accessor})
	known := a.deadlines.At(string(c.Accessor))
	switch {
	case ref == 0 || known == 0:
	case c.Deadline <= m.meta.at:
		m.tokens.endTree(ref, EventTokenRevoked, causeOldServer)
		a.Revoked++
	case c.Was == 0 || c.Was == known:
		rec := m.tokens.forest.Record(ref)
		deadline := min(c.Deadline, m.meta.at.Add(MaxLife))
		if rec.ExplicitMax > 0 {
			deadline = min(deadline, rec.Created.Add(rec.ExplicitMax))
		}
		a.put(Adoption{c.Accessor, deadline})
		m.tokens.forest.Renew(ref, deadline, m.meta.at, rec.LeaseTTL)
		m.meta.events.addToken(EventTokenRenewed, causeOldServer, m.tokens.forest.Token(ref))
	}
}
