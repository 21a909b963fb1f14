// Package binding turns the use of a bound token without its key into an event. It has no state: the
// binding is a field of the token, and the gates compare it.
package binding

import (
	"github.com/tokengrove/grove/fsm/internal/core"
	"github.com/tokengrove/grove/fsm/refusal"
	"github.com/tokengrove/grove/fsm/token"
)

// KindReportBindingRefusal is the kind of the command; see core.Kind.
const KindReportBindingRefusal core.Kind = 575

// EventBindingRefused has the cause no_certificate or other_key.
const EventBindingRefused core.EventType = "token.binding_refused"

// Feature describes this package to the core.
var Feature = core.Feature{Commands: []core.Command{new(ReportBindingRefusal)}}

// ReportBindingRefusal causes an EventBindingRefused on every node. Its proposer bounds the rate.
type ReportBindingRefusal struct {
	Token   token.Accessor `cbor:"1,keyasint,omitempty"` // "" for a batch token
	Address string         `cbor:"2,keyasint,omitempty"`
	// OtherKey reports that the client has presented a certificate.
	OtherKey bool `cbor:"3,keyasint,omitempty"`
}

func (*ReportBindingRefusal) Kind() core.Kind                      { return KindReportBindingRefusal }
func (*ReportBindingRefusal) Scoped()                              {}
func (*ReportBindingRefusal) GoingBack(*core.Machine) core.Outcome { return core.Undone }

func (*ReportBindingRefusal) Needs() core.Requirement {
	return core.Since(core.ConstraintsVersion, refusal.ConstraintsUnsupported)
}

func (c *ReportBindingRefusal) Apply(m *core.Machine, _ *core.ApplyContext) core.Result {
	e := core.Event{Type: EventBindingRefused, Cause: "no_certificate", Detail: &core.EventDetail{Address: c.Address}}
	if c.OtherKey {
		e.Cause = "other_key"
	}
	if c.Token != "" {
		// scope: the token is the sender of the refused request.
		ref := m.Tokens.FindLive(core.Target{Accessor: c.Token})
		if ref == 0 {
			return core.Result{}
		}
		e.Token = m.Tokens.Forest.Token(ref).Copy()
	}
	m.Meta.Events.Add(e)
	return core.Result{}
}
