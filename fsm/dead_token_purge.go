package fsm

import (
	"fmt"

	"github.com/tokengrove/grove/fsm/forest"
	"github.com/tokengrove/grove/fsm/token"
)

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

func (*ForRequest) Kind() Kind        { return KindForRequest }
func (*ForRequest) traits() traits    { return traits{layer: requestLayer} }
func (c *ForRequest) unwrap() Command { return c.command }

// afterDecode decodes the wrapped command.
func (c *ForRequest) afterDecode() (err error) {
	if c.Request == "" {
		return fmt.Errorf("a command of kind %d for a request without an ID", c.Inner)
	}
	c.command, err = decodeInside(requestLayer, c.Inner, c.Body)
	return err
}

func (c *ForRequest) apply(m *Machine, _ *applyContext) Result {
	m.tokens.forest.AttributeTo(c.Request)
	defer m.tokens.forest.AttributeTo("")
	return m.applyCommand(c.command)
}
