package tokenapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/paging"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const delegationPath = "sys/grove/delegation"

// DelegationRoutes returns the routes of the switch that makes ancestors limit their descendants.
func DelegationRoutes() []request.Route {
	return []request.Route{
		{Path: delegationPath, Entrance: request.BySudo, Ops: request.Ops{
			acl.Read:   request.Read(readDelegation),
			acl.Update: request.Write(engine.Fields{"enforce": engine.Boolean}, DelegationSwitch().Set),
		}},
		{Path: delegationPath + "/affected", Entrance: request.BySudo, Workload: request.LargeList, Ops: request.Ops{
			acl.Read: request.Query(engine.Fields{"limit": engine.Integer}, listAffected),
		}},
	}
}

// DelegationStatus is the state of the switch.
type DelegationStatus struct {
	Enforce bool `json:"enforce"`
}

func readDelegation(rq *request.Context) (*wire.Response, error) {
	return wire.System(DelegationStatus{rq.Node.EnforcesCeilings()}), nil
}

// DelegationSwitch returns the first row of the table of switches.
func DelegationSwitch() request.Switch {
	return request.Switch{
		Name:     fsm.SwitchDelegation,
		On:       "A child that was made without sudo or a role's policies may do only what its ancestors may.",
		Off:      "A child may do all that its own policies allow, also what its ancestors may not.",
		OwnPath:  "sys/grove/delegation",
		Prepare:  addAllCeilings,
		Affected: visitLosses,
	}
}

// visitLosses describes each token of listAffected in a sentence.
func visitLosses(rq *request.Context, visit func(wire.SwitchEffect)) error {
	return visitAffected(rq, func(t AffectedToken) {
		effect := "Perhaps loses some rights: there are too many rules to compare."
		switch {
		case t.Error != "":
			effect = "Prevents the switch, so revoke it first: " + t.Error
		case t.Path != "":
			effect = fmt.Sprintf("Loses %s on %s, for example.", strings.Join(t.Capabilities, ", "), t.Path)
		}
		visit(wire.SwitchEffect{Kind: wire.AffectedToken, ID: string(t.Accessor), Name: t.DisplayName, Effect: effect})
	})
}

// maxCeilingPasses bounds the scans of one request. A further pass is needed only for the tokens
// that a parent has made while it waited for its own ceilings.
const maxCeilingPasses = 8

// addAllCeilings gives the tokens of earlier releases their ceilings, and repeats until a scan finds
// no token that lacks one. All later tokens inherit complete ceilings. The steps change nothing that
// clients see, so a request that fails can be repeated, and continues the work.
func addAllCeilings(rq *request.Context) error {
	for range maxCeilingPasses {
		if rq.Node.EnforcesCeilings() {
			return nil
		}
		missing, err := tokensWithoutCeilings(rq)
		if err != nil || len(missing) == 0 {
			return err
		}
		if err := addCeilings(rq, missing); err != nil && !rq.Node.EnforcesCeilings() {
			return fsm.Errorf(fsm.Unavailable,
				"the switch is still off, because older tokens could not get the limits of their ancestors: %v", err)
		}
	}
	return fsm.Errorf(fsm.Unavailable,
		"the switch is still off, because older tokens keep making children: repeat the request")
}

func tokensWithoutCeilings(rq *request.Context) (missing []token.Accessor, err error) {
	var blocked error
	err = visitCeilingTokens(rq, func(t *fsm.CeilingToken) bool {
		if t.Err != nil {
			blocked = apierror.BadRequest("the token with the accessor %s cannot be limited, so revoke it first: %v",
				t.Record.Accessor, t.Err)
		} else if t.Missing {
			missing = append(missing, t.Record.Accessor)
		}
		return blocked == nil
	})
	return missing, cmp.Or(err, blocked)
}

// addCeilings proposes the steps for a list of tokens, and waits for the local replica.
func addCeilings(rq *request.Context, tokens []token.Accessor) error {
	var index uint64
	for len(tokens) > 0 {
		r, err := rq.ProposeAside(rq.Ctx,
			&fsm.AddCeilings{Tokens: tokens[:min(len(tokens), fsm.MaxCeilingTokens)]})
		if err = cmp.Or(err, r.Err()); err != nil {
			return err
		}
		tokens, index = tokens[r.Count:], r.Index
	}
	return rq.Node.WaitIndex(rq.Ctx, index)
}

// visitCeilingTokens scans a frozen copy, so it delays no other request.
func visitCeilingTokens(rq *request.Context, visit func(*fsm.CeilingToken) bool) error {
	state, err := rq.Scope().Freeze()
	if err != nil {
		return err
	}
	elevated := func(parent, child *token.Record) bool { return wouldBeElevated(rq, parent, child) }
	state.CeilingTokens(rq.State.Now, elevated, func(t fsm.CeilingToken) bool {
		return rq.Ctx.Err() == nil && visit(&t)
	})
	return apierror.AsUnavailable(rq.Ctx.Err())
}

// wouldBeElevated reports whether sudo or a role would choose the policies of child if its parent
// made it now. A token does not store how its policies were chosen.
func wouldBeElevated(rq *request.Context, parent, child *token.Record) bool {
	if child.Role == "" {
		return rq.Scope().HasSudo(parent, child.Path)
	}
	ro, exists := findRole(rq, child.Role)
	return !exists || ro.restricts() || rq.Scope().HasSudo(parent, createPath+"/"+child.Role)
}

// Affected lists the tokens that have more rights than an ancestor, and so lose some by the switch.
type Affected struct {
	Enforce bool            `json:"enforce"`
	Count   int             `json:"count"`
	Tokens  []AffectedToken `json:"tokens"` // at most as many as the request asks for
}

// AffectedToken is a token with one example of what it loses.
type AffectedToken struct {
	Accessor    token.Accessor `json:"accessor"`
	DisplayName string         `json:"display_name"`
	EntityID    string         `json:"entity_id"`
	Policies    []string       `json:"policies"`
	acl.Excess
	// Error is the reason why the token blocks the switch.
	Error string `json:"error,omitempty"`
}

// maxExcessBytes bounds the total size of the keys in an excessCache.
const maxExcessBytes = 16 << 20

func listAffected(rq *request.Context) (*wire.Response, error) {
	limit, err := paging.Affected("tokens").Read(rq.Fields)
	if err != nil {
		return nil, err
	}
	list := Affected{Enforce: rq.Node.EnforcesCeilings(), Tokens: []AffectedToken{}}
	err = visitAffected(rq, func(t AffectedToken) {
		if list.Count++; list.Count <= limit {
			list.Tokens = append(list.Tokens, t)
		}
	})
	return wire.System(list), err
}

func visitAffected(rq *request.Context, visit func(AffectedToken)) error {
	excesses := excessCache{node: rq.Node}
	return visitCeilingTokens(rq, func(t *fsm.CeilingToken) bool {
		rec := &t.Record
		row := AffectedToken{
			Accessor: rec.Accessor, DisplayName: rec.DisplayName, EntityID: rec.Login.Entity,
			Policies: wire.OrEmpty(rec.Policies),
		}
		if t.Err != nil {
			row.Capabilities, row.Error = []string{}, t.Err.Error()
			visit(row)
		} else if excess := excesses.of(rec); excess != nil {
			row.Excess = *excess
			visit(row)
		}
		return true
	})
}

// excessCache compares the rules once for all tokens with the same rights.
type excessCache struct {
	node  *request.Node
	known map[string]*acl.Excess
	bytes int
}

func (c *excessCache) of(rec *token.Record) *acl.Excess {
	key := fmt.Sprintf("%q %q %q %t %s", rec.Policies, rec.Login.Entity, rec.Login.Proof, rec.Login.NamedOnly, rec.Limits)
	excess, ok := c.known[key]
	if ok {
		return excess
	}
	c.bytes += len(key)
	if c.known == nil || c.bytes > maxExcessBytes {
		c.known, c.bytes = map[string]*acl.Excess{}, len(key)
	}
	c.known[key] = c.node.CeilingExcess(rec)
	return c.known[key]
}
