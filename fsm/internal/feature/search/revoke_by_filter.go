package search

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/internal/feature/leases"
	"github.com/tokengrove/grove/fsm/internal/restore"
	"github.com/tokengrove/grove/fsm/lease"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/refusal"
)

// RevokeByFilter revokes all tokens that match Filter, with their descendants. If Expect is set and
// differs from their total number, the result is Conflict and nothing is revoked. Batch tokens end
// too, but are not counted.
type RevokeByFilter struct {
	Caller  core.Caller    `cbor:"1,keyasint"`
	Filter  string         `cbor:"2,keyasint"`
	Expect  *uint64        `cbor:"3,keyasint"`
	Dialect filter.Dialect `cbor:"4,keyasint,omitempty"`
}

func (*RevokeByFilter) Kind() core.Kind       { return KindRevokeByFilter }
func (*RevokeByFilter) Scoped()               {}
func (c *RevokeByFilter) Sender() core.Caller { return c.Caller }
func (*RevokeByFilter) Traits() core.Traits   { return core.Traits{RevokesOthers: true} }

func (*RevokeByFilter) Needs() core.Requirement {
	return core.Since(core.FilterVersion, refusal.FilterUnsupported)
}

// Qualify leaves the filter alone. Apply requires it to name the namespace.
func (*RevokeByFilter) Qualify(namespace.ID) bool { return true }

func (c *RevokeByFilter) Preselection() core.PreselectionRequest {
	if c.Dialect == filter.Original {
		return core.PreselectionRequest(c.Filter)
	}
	return core.PreselectionRequest(core.ForRevocation + c.Filter)
}

func (c *RevokeByFilter) Apply(m *core.Machine, x *core.ApplyContext) core.Result {
	return c.Revoke(m, x, nil, m.RevokeBatchMatches)
}

// Revoke is Apply with the function that ends the batch tokens, which runs only on success. Its result
// becomes RevocationReport.FiltersMerged. For entities, see RevocationTargets.
func (c *RevokeByFilter) Revoke(
	m *core.Machine, x *core.ApplyContext, entities []string, endBatchTokens func(*filter.Filter) bool,
) core.Result {
	if c.Dialect > m.FilterDialect() {
		return core.Refuse(core.Invalid, refusal.FilterDialectUnsupported, core.DialectVersion)
	}
	prepared := m.Tokens.Preselections.Take(c.Preselection())
	f, err := prepared.Parse(c.Filter, c.Dialect)
	if err != nil || f.Empty() || !m.Meta.KnowsFields(f) || !staysInNamespace(m, f) {
		// The proposer reports the details, whose wording must stay out of the state hash.
		return core.Refuse(core.Invalid, refusal.EmptyOrInvalidFilter)
	}
	s := SearchInPlace(m)
	revoked, err := m.Tokens.SelectTrees(s.View, f, prepared.CurrentSelection(&m.Tokens))
	if err != nil {
		return core.RefuseFor(core.Invalid, err)
	}
	if n := uint64(revoked.Len()); c.Expect != nil && *c.Expect != n {
		return core.Refuse(core.Conflict, refusal.UnexpectedMatches, n, *c.Expect)
	}
	report := s.reportTokens(revoked)
	report.IncludesCaller, report.LeasesUncounted = revoked.Has(x.Caller), leases.Of(m).TooManyToReport()
	if !report.LeasesUncounted {
		report.Leases = s.countLeases(revoked, &RevocationTargets{Entities: entities})
		report.Certificates = s.countCertificates(revoked, &RevocationTargets{})
	}
	leases.Of(m).ReleaseOf(revoked.All)
	if len(entities) > 0 {
		leases.Of(m).ReleaseByHolder(func(h *lease.Holder) bool { return h.BelongsTo(entities) })
	}
	m.Tokens.Forest.SetRevocations().Add(revoked)
	report.FiltersMerged = endBatchTokens(f)
	recent := core.RecentRevocation{Filter: c.Filter, Dialect: c.Dialect, Bounded: f.Bounded()}
	m.Tokens.RevokeUsedUp(recent)
	m.Dedup.DropUsedUp(recent.Bounded)
	for _, hook := range m.Hooks.RevokingMatches {
		hook(m, recent)
	}
	if report.Matched > 0 {
		m.Meta.Events.Add(core.Event{
			Type: core.EventTokenRevoked, Cause: core.CauseFilter, More: true,
			Detail: &core.EventDetail{Filter: c.Filter, Count: report.Tokens},
		})
	}
	return core.RevocationResult(&report)
}

func (c *RevokeByFilter) GoingBack(*core.Machine) core.Outcome {
	return restore.Keep(core.TokensHold, func(rw *restore.Part) { rw.KeepFilter(c.Filter, c.Dialect) })
}
