package fsm

import (
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/refusal"
)

// RevokeByFilter revokes all tokens that match Filter, with their descendants. If Expect is set and
// differs from their total number, the result is Conflict and nothing is revoked.
type RevokeByFilter struct {
	Caller  Caller         `cbor:"1,keyasint"`
	Filter  string         `cbor:"2,keyasint"`
	Expect  *uint64        `cbor:"3,keyasint"`
	Dialect filter.Dialect `cbor:"4,keyasint,omitempty"`
}

func (*RevokeByFilter) Kind() Kind       { return KindRevokeByFilter }
func (c *RevokeByFilter) caller() Caller { return c.Caller }
func (*RevokeByFilter) traits() traits   { return traits{revokesOthers: true} }

func (*RevokeByFilter) needs() requirement {
	return requirement{FilterVersion, refusal.FilterUnsupported}
}

func (c *RevokeByFilter) preselection() PreselectionRequest {
	if c.Dialect == filter.Original {
		return PreselectionRequest(c.Filter)
	}
	return PreselectionRequest(forRevocation + c.Filter)
}

func (c *RevokeByFilter) apply(m *Machine, x *applyContext) Result {
	if c.Dialect > m.FilterDialect() {
		return refuse(Invalid, refusal.FilterDialectUnsupported, DialectVersion)
	}
	prepared := m.tokens.preselections.take(c.preselection())
	f, err := prepared.parse(c.Filter, c.Dialect)
	if err != nil || f.Empty() || !m.meta.knowsFields(f) {
		// The proposer reports the details, whose wording must stay out of the state hash.
		return refuse(Invalid, refusal.EmptyOrInvalidFilter)
	}
	s := m.searchInPlace()
	revoked, err := m.tokens.selectTrees(s.view, f, prepared.currentSelection(&m.tokens))
	if err != nil {
		return refuseFor(Invalid, err)
	}
	if n := uint64(revoked.Len()); c.Expect != nil && *c.Expect != n {
		return refuse(Conflict, refusal.UnexpectedMatches, n, *c.Expect)
	}
	report := s.reportTokens(revoked)
	report.IncludesCaller, report.LeasesUncounted = revoked.Has(x.caller), m.leases.TooManyToReport()
	if !report.LeasesUncounted {
		report.Leases, report.Certificates = s.countLeases(revoked, &Scope{}), s.countCertificates(revoked, &Scope{})
	}
	m.tokens.forest.SetRevocations().Add(revoked)
	recent := RecentRevocation{Filter: c.Filter, Dialect: c.Dialect, bounded: f.Bounded()}
	m.tokens.revokeUsedUp(recent)
	m.dedup.dropUsedUp(recent.bounded)
	m.barMatching(recent)
	if report.Matched > 0 {
		m.meta.events.add(Event{
			Type: EventTokenRevoked, Cause: causeFilter, More: true,
			Detail: &EventDetail{Filter: c.Filter, Count: report.Tokens},
		})
	}
	return revocationResult(&report)
}
