package core

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

// PurgeDead removes dead tokens after their deaths were audited. While there are audit devices,
// nothing else removes dead tokens, so that no death is missing in the audit log after a failure of
// a node or device.
//
// The first PurgeDead of a log removes nothing, and only turns on this deferred removal. A later one
// has no effect if After is outdated: another node was faster, or a snapshot was restored.
type PurgeDead struct {
	After uint64 `cbor:"1,keyasint,omitempty"` // PendingDeaths.After
	Steps uint32 `cbor:"2,keyasint,omitempty"` // PendingDeaths.Steps
}

func (*PurgeDead) Kind() Kind                 { return KindPurgeDead }
func (*PurgeDead) GoingBack(*Machine) Outcome { return Undone }
func (*PurgeDead) Traits() Traits             { return Traits{OperatesCluster: true} }

func (c *PurgeDead) Apply(m *Machine, _ *ApplyContext) Result {
	switch {
	case m.audit.purge.Steps == 0:
		m.audit.purge.Steps = 1
	case c.After == m.audit.purge.Steps && m.audit.DefersPurge():
		m.audit.purge.Steps += uint64(c.Steps)
		m.Tokens.Forest.Reclaim(int(min(c.Steps, ReclaimStep)))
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

// newTokenDeath determines the reason of a death. Every revocation records its request, except those
// before the first PurgeDead. A token that has a deadline and no request therefore counts as
// expired.
func newTokenDeath(rec token.Record, t forest.DyingToken) TokenDeath {
	d := TokenDeath{Token: rec, Reason: DeathRevoked, Request: t.Request}
	switch {
	case rec.UseLimited() && rec.UsesLeft == 0:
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

// PendingDeaths returns the deaths to be audited next: the tokens that the next reclaim steps
// remove. limit bounds the number of these steps.
func (ts *Tokens) PendingDeaths(limit int) PendingDeaths {
	d := PendingDeaths{Begun: ts.Audit.purge.Steps > 0, After: ts.Audit.purge.Steps}
	if !ts.Audit.DefersPurge() || !ts.Forest.Pending() {
		return d
	}
	dying, steps := ts.Forest.PreviewReclaim(min(limit, ReclaimStep))
	d.Steps, d.Dead = uint32(steps), make([]TokenDeath, len(dying))
	for i, t := range dying {
		d.Dead[i] = newTokenDeath(ts.Forest.Record(t.Ref), t)
	}
	return d
}

// ForRequest is a command with the ID of its request, which is recorded for the tokens that it
// revokes. The wrapped command keeps its own kind and bytes.
type ForRequest struct {
	Request string `cbor:"1,keyasint"`
	Inner   Kind   `cbor:"2,keyasint"`
	Body    []byte `cbor:"3,keyasint"`
	// Note is set for a destructive request. Since UndoVersion.
	Note *RequestNote `cbor:"4,keyasint,omitempty"`

	command Command // the decoded Inner and Body
}

// NewForRequest wraps c with the ID of the request that sends it.
func NewForRequest(request string, c Command) (*ForRequest, error) {
	o := &ForRequest{Request: request}
	return o, Enclose(o, &o.Inner, &o.Body, c)
}

func (*ForRequest) Kind() Kind                 { return KindForRequest }
func (*ForRequest) Scoped()                    {}
func (*ForRequest) GoingBack(*Machine) Outcome { return AsInner }
func (*ForRequest) Traits() Traits             { return Traits{Layer: requestLayer, Prechecks: true} }
func (c *ForRequest) Wrapped() Command         { return c.command }

// AfterDecode decodes the wrapped command.
func (c *ForRequest) AfterDecode(decode InnerDecoder) (err error) {
	if c.Request == "" {
		return fmt.Errorf("a command of kind %d for a request without an ID", c.Inner)
	}
	c.command, err = decode(requestLayer, c.Inner, c.Body)
	return err
}

func (c *ForRequest) Apply(m *Machine, _ *ApplyContext) Result {
	m.Tokens.Forest.AttributeTo(c.Request)
	defer m.Tokens.Forest.AttributeTo("")
	var applied []func()
	if c.Note != nil && m.Meta.Supports(UndoVersion) && !m.Meta.Prechecking {
		for _, hook := range m.Hooks.NotedRequest {
			// scope: the note names only the caller.
			applied = append(applied, hook(m, c))
		}
	}
	r := m.ApplyCommand(c.command)
	if r.Code == 0 && !r.Stale {
		for _, f := range applied {
			f()
		}
	}
	return r
}
