package fsm

import (
	"fmt"
	"strings"

	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/revokedpath"
	"github.com/tokengrove/grove/fsm/token"
)

// RevokeToken revokes a token and all its descendants. An unknown token is no error (Result.Count
// is 0).
type RevokeToken struct {
	Caller Caller `cbor:"1,keyasint"`
	Target Target `cbor:"2,keyasint"`
}

func (*RevokeToken) Kind() Kind       { return KindRevokeToken }
func (c *RevokeToken) caller() Caller { return c.Caller }

func (c *RevokeToken) apply(m *Machine, _ *applyContext) Result {
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		m.dedup.answers.DropDeadCaller(c.Target.Token, c.Target.Accessor)
		m.tokens.receipts.Revoke(c.Target.Token, c.Target.Accessor)
		return Result{}
	}
	m.tokens.endTree(ref, EventTokenRevoked, causeRequest)
	return Result{Count: 1}
}

// RevokeOrphan revokes one token. Its children become orphans and stay alive.
type RevokeOrphan struct {
	Caller Caller `cbor:"1,keyasint"`
	Target Target `cbor:"2,keyasint"`
}

func (*RevokeOrphan) Kind() Kind       { return KindRevokeOrphan }
func (c *RevokeOrphan) caller() Caller { return c.Caller }

func (c *RevokeOrphan) apply(m *Machine, _ *applyContext) Result {
	ref := m.tokens.findLive(c.Target)
	if ref == 0 {
		return refuse(NotFound, "token to revoke not found")
	}
	if r, ok := m.tokens.checkOrphaning(ref); !ok {
		return r
	}
	m.meta.events.addToken(EventTokenRevoked, causeOrphan, m.tokens.forest.Token(ref))
	m.tokens.forest.RevokeOrphan(ref)
	return Result{Count: 1}
}

// RevokePrefix revokes all tokens, with their descendants, and all leases that were issued at
// Prefix or below it. "auth/ci" covers "auth/ci/login", but not "auth/cix". Trailing slashes are
// ignored, and an empty prefix is refused. If very many source paths match, Result.Count counts
// only the tokens of the first ones.
type RevokePrefix struct {
	Caller Caller `cbor:"1,keyasint"`
	Prefix string `cbor:"2,keyasint"`
}

func (*RevokePrefix) Kind() Kind       { return KindRevokePrefix }
func (c *RevokePrefix) caller() Caller { return c.Caller }

func (c *RevokePrefix) apply(m *Machine, _ *applyContext) Result {
	path := strings.TrimRight(c.Prefix, "/")
	if path == "" {
		return refuse(Invalid, "a prefix is needed; the empty one would revoke every token")
	}
	m.leases.revokeBelow(path, false)
	return Result{Count: m.revokeTokensBelow(path)}
}

// RevokeForce is RevokePrefix for leases that cannot be revoked outside of Grove. Each lease,
// including those in the revocation queue, gets one more attempt and is then removed.
type RevokeForce struct {
	Caller Caller `cbor:"1,keyasint"`
	Prefix string `cbor:"2,keyasint"`
}

func (*RevokeForce) Kind() Kind       { return KindRevokeForce }
func (c *RevokeForce) caller() Caller { return c.Caller }

func (c *RevokeForce) apply(m *Machine, _ *applyContext) Result {
	path := strings.TrimRight(c.Prefix, "/")
	if path == "" {
		return refuse(Invalid, "a prefix is needed; the empty one would revoke every token")
	}
	m.leases.revokeBelow(path, true)
	return Result{Count: m.revokeTokensBelow(path)}
}

// revokeTokensBelow revokes the tokens, with their descendants, and the batch tokens that were
// issued at path or below it. It also makes the idempotency records of used-up tokens inaccessible.
func (m *Machine) revokeTokensBelow(path string) (count uint64) {
	m.dedup.answers.DropDeadCallersBelow(path)
	m.tokens.revokeUsedUp(RecentRevocation{Prefix: path})
	m.keys.revokeBatchTokens(revokedpath.Entry{Prefix: path, Version: m.StateVersion(), At: m.meta.at}, m.meta.version)
	if m.meta.version >= 1 {
		count = m.tokens.forest.RevokeBelowWithin(path, reclaimStep)
	} else {
		count = m.tokens.forest.RevokeBelow(path)
	}
	m.meta.events.add(Event{Type: EventTokenRevoked, Cause: causePrefix, More: true, Detail: &EventDetail{Prefix: path, Count: count}})
	return count
}

// RevokesOtherTokens reports whether c may revoke tokens other than its caller.
func RevokesOtherTokens(c Command) bool {
	switch c.(type) {
	case *RevokeToken, *RevokeOrphan, *RevokePrefix, *RevokeForce, *RevokeByFilter, *DisableMount, *MoveMount, *Unwrap:
		return true
	}
	return false
}

// PurgeDead removes dead tokens after their deaths were audited. While there are audit devices,
// nothing else removes dead tokens, so that no death is missing in the audit log after a failure of
// a node or device.
//
// The first PurgeDead of a log only switches to this mode. A later one has no effect if After is
// outdated: another node was faster, or a snapshot was restored.
type PurgeDead struct {
	After uint64 `cbor:"1,keyasint,omitempty"` // PendingDeaths.After
	Steps uint32 `cbor:"2,keyasint,omitempty"` // PendingDeaths.Steps
}

func (*PurgeDead) Kind() Kind { return KindPurgeDead }

func (c *PurgeDead) apply(m *Machine, _ *applyContext) Result {
	switch {
	case m.audit.purge.Steps == 0:
		m.audit.purge.Steps = 1
	case c.After == m.audit.purge.Steps && m.audit.defersPurge():
		m.audit.purge.Steps += uint64(c.Steps)
		m.tokens.forest.Reclaim(int(min(c.Steps, reclaimStep)))
	}
	return Result{}
}

// TokenDeath describes the death of one token.
type TokenDeath struct {
	Token  token.Record
	Reason string // DeathRevoked, DeathExpired or DeathUsedUp
	// ID of the request that revoked the token or an ancestor, "" if there was none
	Request string
}

// The reasons of a death.
const (
	DeathRevoked = "revoked" // the token, an ancestor or the source path was revoked
	DeathExpired = "expired" // the token or an ancestor expired
	DeathUsedUp  = "used up"
)

// newTokenDeath determines the reason of a death. Every revocation has a request, except those
// before the first PurgeDead.
func newTokenDeath(rec token.Record, t forest.DyingToken) TokenDeath {
	d := TokenDeath{Token: rec, Reason: DeathRevoked, Request: t.Request}
	switch {
	case rec.Limited() && rec.UsesLeft == 0:
		d.Reason = DeathUsedUp
	case t.Request == "" && rec.Deadline != 0:
		d.Reason = DeathExpired
	}
	return d
}

// PendingDeaths are the deaths to be audited next. A PurgeDead with the same After and Steps
// removes these tokens.
type PendingDeaths struct {
	Begun bool // false: an empty PurgeDead is needed first
	After uint64
	Steps uint32
	Dead  []TokenDeath
}

// PendingDeaths returns the deaths to be audited next: at most those that limit reclaim steps
// remove.
func (ts *Tokens) PendingDeaths(limit int) PendingDeaths {
	d := PendingDeaths{Begun: ts.audit.purge.Steps > 0, After: ts.audit.purge.Steps}
	if !ts.audit.defersPurge() || !ts.forest.Pending() {
		return d
	}
	dying, steps := ts.forest.PreviewReclaim(min(limit, reclaimStep))
	d.Steps, d.Dead = uint32(steps), make([]TokenDeath, len(dying))
	for i, t := range dying {
		d.Dead[i] = newTokenDeath(ts.forest.Record(t.Ref), t)
	}
	return d
}

// ForRequest is a command with the ID of its request, which is recorded for the tokens that it
// revokes. The wrapped command keeps its own kind and bytes.
type ForRequest struct {
	Request string `cbor:"1,keyasint"`
	Inner   Kind   `cbor:"2,keyasint"`
	Body    []byte `cbor:"3,keyasint"`

	command Command // the decoded Inner and Body
}

// NewForRequest wraps c.
func NewForRequest(request string, c Command) (*ForRequest, error) {
	kind, body, err := EncodeCommand(c)
	if err != nil {
		return nil, err
	}
	o := &ForRequest{Request: request, Inner: kind, Body: body}
	return o, o.afterDecode()
}

func (*ForRequest) Kind() Kind { return KindForRequest }

// afterDecode decodes the wrapped command.
func (c *ForRequest) afterDecode() error {
	if c.Inner == KindForRequest || c.Request == "" {
		return fmt.Errorf("a command of kind %d for request %q", c.Inner, c.Request)
	}
	var err error
	c.command, err = DecodeCommand(c.Inner, c.Body)
	return err
}

func (c *ForRequest) apply(m *Machine, _ *applyContext) Result {
	m.tokens.forest.AttributeTo(c.Request)
	defer m.tokens.forest.AttributeTo("")
	return m.applyCommand(c.command)
}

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

func (c *RevokeByFilter) apply(m *Machine, x *applyContext) Result {
	if m.meta.version < FilterVersion {
		return refuse(Invalid, "a revocation by filter needs cluster version %d", FilterVersion)
	}
	if c.Dialect > m.FilterDialect() {
		return refuse(Invalid, "the filter needs cluster version %d", DialectVersion)
	}
	prepared := m.tokens.preselections.take(c.preselection())
	f, err := prepared.parse(c.Filter, c.Dialect)
	if err != nil || f.Empty() {
		// The proposer reports the details, whose wording must stay out of the state hash.
		return refuse(Invalid, "the filter is empty or invalid")
	}
	s := searchInPlace(m)
	revoked, err := m.tokens.selectTrees(s.view, f, prepared.selection)
	if err != nil {
		return refuse(Invalid, "%v", err)
	}
	if n := uint64(revoked.Len()); c.Expect != nil && *c.Expect != n {
		return refuse(Conflict, "the filter selects %d tokens with their descendants, but expect is %d: nothing was revoked", n, *c.Expect)
	}
	report := s.reportTokens(revoked)
	report.IncludesCaller, report.LeasesUncounted = revoked.Has(x.caller), m.leases.TooManyToReport()
	if !report.LeasesUncounted {
		report.Leases = s.countLeases(revoked, &Scope{})
	}
	encoded, err := encMode.Marshal(&report)
	if err != nil {
		panic(fmt.Sprintf("a report that cannot be encoded: %v", err))
	}
	m.tokens.forest.SetRevocations().Add(revoked)
	m.tokens.revokeUsedUp(RecentRevocation{Filter: c.Filter, Dialect: c.Dialect, bounded: f.Bounded()})
	if report.Matched > 0 {
		m.meta.events.add(Event{Type: EventTokenRevoked, Cause: causeFilter, More: true, Detail: &EventDetail{Filter: c.Filter, Count: report.Tokens}})
	}
	return Result{Count: report.Matched, Report: string(encoded)}
}

// RevocationReport decodes the report of an applied RevokeByFilter.
func (r *Result) RevocationReport() (report RevocationReport, err error) {
	err = decMode.Unmarshal([]byte(r.Report), &report)
	return report, err
}
