package core

import (
	"slices"

	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	BriefSpendingVersion   = briefSpendingVersion
	ChangeOfOffboarding    = changeOfOffboarding
	ChangeOfSwitch         = changeOfSwitch
	CostlyStep             = costlyStep
	EvictingShare          = evictingShare
	IssuerClockSlack       = issuerClockSlack
	KeptProtectionsVersion = keptProtectionsVersion
	MarkStep               = markStep
	MaxBatchIssuers        = maxBatchIssuers
	MaxChangeNames         = maxChangeNames
	MaxLockPatterns        = maxLockPatterns
	MaxLockSearches        = maxLockSearches
	MaxLocks               = maxLocks
	MaxPreselections       = maxPreselections
	MaxRecentSearches      = maxRecentSearches
	MaxUsedUpScan          = maxUsedUpScan
	OwnerPrefix            = ownerPrefix
	PreselectionLife       = preselectionLife
	RescueGrowth           = rescueGrowth
)

var (
	AppendFast      = appendFast
	AppendTokenRow  = appendTokenRow
	BudgetsResult   = budgetsResult
	EncMode         = encMode
	ReadFast        = readFast
	ReadFastResults = readFastResults
	ReadTokenRow    = readTokenRow
)

// RevokedFilterRows returns the entries of all lists.
func (m *Machine) RevokedFilterRows() []RevokedFilter { return m.RevokedPaths.filters.rows() }

// MatchesAnyRevokedFilter evaluates all entries for a batch token, whatever their lists.
func (m *Machine) MatchesAnyRevokedFilter(b *BatchToken, now token.Instant) bool {
	matches := m.Tokens.batchMatcher(b, now)
	return slices.ContainsFunc(m.RevokedFilterRows(), func(r RevokedFilter) bool { return b.Issued.Before(r.Version) && matches(&r) })
}

func (t RowType) Kind() RowKind { return t.kind }

func (r Requirement) Version() uint32             { return r.version }
func (r Requirement) Unsupported() refusal.Reason { return r.unsupported }

func (it *Item) Offset() int  { return it.at }
func (it *Item) ClearOffset() { it.at = 0 }

func (m *Machine) MemoryCounts() int                { return len(m.Areas.memory) }
func (m *Machine) WaitingPreselections() int        { return len(m.Tokens.Preselections.waiting) }
func (m *Machine) SessionTable() sessionTable       { return m.sessions }
func (m *Machine) SetSwitch(s Switch, enforce bool) { m.setSwitch(s, enforce) }

func (m *Machine) ApplyEffect(c Command, x *ApplyContext) Result { return m.applyEffect(c, x) }

func (s *session) Bytes() int                          { return s.bytes }
func (s *session) Remember(seq uint64, r *Result)      { s.remember(seq, r) }
func (s *session) Forget(low uint64, at token.Instant) { s.forget(low, at) }

func (s *session) ApplyDeduplicated(seq uint64, m *Machine, c Command) Result {
	return s.applyDeduplicated(seq, m, c)
}
