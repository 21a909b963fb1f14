package request

import (
	"net/http"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/wire"
)

// Switch is one row of the table of switches. The routes, the command and the web page for switches
// are all derived from that table.
type Switch struct {
	Name fsm.Switch
	// On and Off say in a sentence what holds in each state.
	On, Off string
	// OwnPath is an older route that also sets the switch, or "". A policy rule for that path also
	// applies when the switch is set through the routes of the table.
	OwnPath string
	// Prepare readies older objects before the switch is turned on. It must be safe to repeat, and
	// may be nil.
	Prepare func(rq *Context) error
	// Affected visits the objects for which the switch makes a difference, whether it is on or off
	// now. It reads tokens from a frozen copy, and stops when rq.Ctx ends.
	Affected func(rq *Context, visit func(wire.SwitchEffect)) error
}

// Enforces is fsm.ScopeView.Enforces for the local replica.
func (n *Node) Enforces(s fsm.Switch) (enforced bool) {
	n.root().View(func(v fsm.ScopeView) { enforced = v.Enforces(s) })
	return enforced
}

// Set turns the switch on or off, as the field "enforce" of the request says.
func (s Switch) Set(rq *Context) (*wire.Response, error) {
	switch sent := rq.Input.Data["enforce"]; {
	case sent == nil || sent == "":
		return nil, apierror.BadRequest("field enforce: want true or false")
	case !rq.State.BarrierPassed:
		return nil, apierror.ErrStale
	case s.OwnPath != "" && s.refusedAtOwnPath(rq):
		return nil, apierror.New(http.StatusForbidden, "permission denied: the token may not write "+s.OwnPath)
	case !rq.Node.SupportsVersion(s.Name.Version()):
		return nil, Feature{Name: "the switch " + string(s.Name), Since: s.Name.Version()}.Refusal()
	}
	enforce := rq.Fields.Boolean("enforce")
	if enforce && s.Prepare != nil {
		if err := s.Prepare(rq); err != nil {
			return nil, err
		}
	}
	var c fsm.Command = &fsm.PutSwitch{Caller: rq.CommandCaller(), Switch: s.Name, Enforce: enforce}
	if !rq.Node.SupportsVersion(fsm.SwitchesVersion) {
		c = &fsm.PutDelegation{Caller: rq.CommandCaller(), Enforce: enforce} // the only switch of that version
	}
	return nil, rq.Commit(c)
}

// refusedAtOwnPath reports whether a rule of the caller covers OwnPath without admitting the request there.
func (s Switch) refusedAtOwnPath(rq *Context) bool {
	rules := rq.Scope().TokenACL(&rq.Caller, 0)
	r := acl.Request{Op: acl.Update, Path: s.OwnPath, Data: rq.Input.Data}
	if rules.Withholds(r, true) {
		return true
	}
	return rules.Covers(r) && !rules.Allowed(r).Sudo
}
