package request

import (
	"crypto/hmac"
	"crypto/sha256"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Entities finds the entity of a login or a new token, and the policies that a response shows for it.
type Entities struct{ rq *Context }

// Entities returns the Entities of the request.
func (rq *Context) Entities() Entities { return Entities{rq} }

// ErrEntityDisabled refuses a new token for a disabled entity.
var ErrEntityDisabled = apierror.New(http.StatusForbidden, "permission denied: the entity is disabled")

// DerivedID returns the ID that releases without stored entities gave a user.
func (es Entities) DerivedID(accessor, alias string) identity.ID {
	m := hmac.New(sha256.New, es.rq.State.Cluster.Salt[:])
	m.Write([]byte("entity\x00" + accessor + "\x00" + alias))
	// FormatUUID sets the bits of the version, as it did in those releases.
	id, _ := identity.ParseID(tokencrypto.FormatUUID([16]byte(m.Sum(nil))))
	return id
}

// UnusedDerivedID returns the DerivedID that the entity of a new alias gets. It is zero if the
// mount derives no IDs, or if that ID was used before.
func (es Entities) UnusedDerivedID(s fsm.IdentityView, accessor, alias string) identity.ID {
	if s.DerivesIDs(accessor) {
		if id := es.DerivedID(accessor, alias); !s.Used(id) {
			return id
		}
	}
	return identity.ID{}
}

// EntityClaim is the effect that a login would have on the local replica.
type EntityClaim struct {
	Claim  identity.Claim
	Entity identity.Entity   // after the login
	Groups []*identity.Group // after the login, including the inherited ones
	// Reported is the value for token.Proof.Groups. It is set if the claim has a source of groups.
	Reported token.Texts
	// Changes reports whether the claim must be proposed even if the login stores nothing else.
	Changes bool
	// StoresProof reports that the cluster has reached fsm.ProofVersion.
	StoresProof bool
	// StoresAccount reports that it has reached fsm.TicketVersion.
	StoresAccount bool
}

// Claim completes c, a login method's description of a user, with the entity and its
// policies. It returns nil below fsm.IdentityVersion.
func (es Entities) Claim(c identity.Claim) (claim *EntityClaim, err error) {
	c.Custom = es.withinMetadataBounds(c.Custom)
	if !identity.ValidMetadata(c.Metadata) && !es.rq.Node.SupportsVersion(fsm.WideBoundsVersion) {
		c.Metadata = es.withinMetadataBounds(c.Metadata)
	}
	es.rq.Scope().View(func(v fsm.ScopeView) {
		if v.ClusterVersion() >= fsm.IdentityVersion {
			claim, err = es.previewClaim(v.Identities(), c, v.ClusterVersion() >= fsm.ProofVersion)
		}
		if claim != nil {
			claim.StoresAccount = v.ClusterVersion() >= fsm.TicketVersion
		}
	})
	if reserved, err := es.rq.Memory().awaitGroupMemory(); err != nil {
		return nil, err
	} else if reserved {
		return es.Claim(c)
	}
	return claim, err
}

func (es Entities) previewClaim(s fsm.IdentityView, c identity.Claim, storesProof bool) (*EntityClaim, error) {
	if storesProof {
		c.Custom, c.LoginCustom = nil, c.Custom
	} else {
		c.GroupSource = ""
	}
	if err := c.Check(); err != nil {
		return nil, apierror.BadRequest("%v", err)
	}
	if e, exists := s.EntityByAlias(c.Mount, c.Name); exists {
		c.Entity = e.ID
	} else if err := es.assignNewIDs(s, &c); err != nil {
		return nil, err
	}
	outcome := s.Preview(&c, es.rq.State.Now)
	e := &outcome.Entity
	if e.Disabled {
		return nil, ErrEntityDisabled
	}
	if es.rq.Memory().lacksMemoryFor(s, e) {
		return nil, nil
	}
	c.Policies = s.Policies(e)
	var reported token.Texts
	if c.GroupSource != "" {
		reported = s.PinGroups(c.Mount, c.Groups)
	}
	return &EntityClaim{
		Claim: c, Entity: *e, Groups: s.Groups(e), Reported: reported, StoresProof: storesProof,
		Changes: outcome.Changes() || es.rq.State.Now.Sub(e.LastLogin) >= identity.LoginResolution,
	}, nil
}

// assignNewIDs chooses the IDs for the first login of a user.
func (es Entities) assignNewIDs(s fsm.IdentityView, c *identity.Claim) (err error) {
	if c.NewAlias, err = identity.NewID(es.rq.Node.Rand); err != nil {
		return err
	}
	c.Entity = es.UnusedDerivedID(s, c.Mount, c.Name)
	if c.Entity.IsZero() {
		c.Entity, err = identity.NewID(es.rq.Node.Rand)
	}
	return err
}

// withinMetadataBounds leaves out the pairs that an alias cannot store. Refusing the login would
// lock out users whom earlier releases accept, and a missing value grants nothing.
func (es Entities) withinMetadataBounds(pairs map[string]string) map[string]string {
	if identity.ValidMetadata(pairs) {
		return pairs
	}
	kept := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		if len(kept) < identity.MaxMetadataPairs && identity.ValidPair(key, pairs[key]) {
			kept[key] = pairs[key]
		}
	}
	es.rq.Warn("The alias lacks %d of the login's metadata keys: it holds %d, with values of at most %d bytes",
		len(pairs)-len(kept), identity.MaxMetadataPairs, identity.MaxMetadataValue)
	return kept
}

// IdentityPolicies returns the policies that a token has through its entity and its groups.
func (n *Node) IdentityPolicies(rec *token.Record) []string {
	if rec.Login.Entity == "" || rec.Login.NamedOnly || rec.Access().Kind == token.SignIn {
		return nil
	}
	// The view moves names to the heap, so it is declared after the early return.
	var names []string
	n.homeOf(rec).View(func(v fsm.ScopeView) {
		if e, ok := v.Identities().OfToken(rec.Login.Entity); ok {
			names = WithinScope(n.provenPolicies(v, &e, rec.Login.Proof), rec.Constraints.Scope())
		}
	})
	return names
}

// ProvenPolicies is IdentityPolicies for an entity that need not be stored yet.
func (s ScopeReader) ProvenPolicies(e identity.Entity, proof token.PackedProof) (names []string) {
	s.View(func(v fsm.ScopeView) { names = s.provenPolicies(v, &e, proof) })
	return names
}

func (n *Node) provenPolicies(v fsm.ScopeView, e *identity.Entity, proof token.PackedProof) []string {
	v.WithholdGroups(e, proof)
	return slices.Clone(n.PolicyUnion(v.Identities().AddPolicies(nil, e), nil))
}

// RememberPolicies stores the identity policies of a token for the replay of a response
// that describes it. A handler calls it before it proposes.
func (es Entities) RememberPolicies(rec *token.Record) {
	rq := es.rq
	if k := rq.Idempotency; k != nil && !rq.Outcome.Decided {
		k.Memo.IdentityPolicies = rq.Node.IdentityPolicies(rec)
	}
}

// ShownPolicies returns the identity policies for a response. With an Idempotency-Key they
// are the remembered ones, so that a replay is equal.
func (es Entities) ShownPolicies(rec *token.Record) []string {
	rq := es.rq
	if rq.Idempotency == nil {
		return rq.Node.IdentityPolicies(rec)
	}
	es.RememberPolicies(rec)
	return rq.Idempotency.Memo.IdentityPolicies
}

// NewAuth is wire.NewAuth with ShownPolicies.
func (es Entities) NewAuth(id token.ID, rec *token.Record, ttl time.Duration) *wire.Auth {
	return wire.NewAuth(id, rec, ttl).WithIdentityPolicies(es.ShownPolicies(rec))
}
