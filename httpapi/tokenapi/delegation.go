package tokenapi

import (
	"cmp"
	"fmt"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const delegationPath = "sys/grove/delegation"

// DelegationRoutes returns the routes of the switch that makes ancestors limit their descendants.
func DelegationRoutes() []request.Route {
	return []request.Route{
		{Path: delegationPath, Sudo: true, Ops: request.Ops{
			acl.Read:   request.Read(readDelegation),
			acl.Update: request.Write(engine.Fields{"enforce": engine.Boolean}, writeDelegation),
		}},
		{Path: delegationPath + "/affected", Sudo: true, LargeList: true, Ops: request.Ops{
			acl.Read: request.Query(engine.Fields{"limit": engine.Integer}, listAffected),
		}},
	}
}

// DelegationStatus is the state of the switch.
type DelegationStatus struct {
	Enforce bool `json:"enforce"`
}

func readDelegation(rq *request.Context) (*wire.Response, error) {
	return &wire.Response{Data: DelegationStatus{rq.Node.EnforcesCeilings()}, MountType: "system"}, nil
}

func writeDelegation(rq *request.Context) (*wire.Response, error) {
	switch sent := rq.Input.Data["enforce"]; {
	case sent == nil || sent == "":
		return nil, apierror.BadRequest("field enforce: want true or false")
	case !rq.State.BarrierPassed:
		return nil, apierror.ErrStale
	case !rq.Node.SupportsVersion(fsm.DelegationVersion):
		return nil, apierror.BadRequest("%s needs cluster version %d: finish the upgrade of all servers first", delegationPath, fsm.DelegationVersion)
	}
	enforce := rq.Fields.Boolean("enforce")
	if enforce {
		if err := addAllCeilings(rq); err != nil {
			return nil, err
		}
	}
	_, err := rq.Propose(&fsm.PutDelegation{Caller: rq.CommandCaller(), Enforce: enforce})
	return nil, err
}

// maxCeilingPasses bounds the scans of one request. A further pass is needed only for the tokens
// that a parent has made while it waited for its own ceilings.
const maxCeilingPasses = 8

// addAllCeilings gives the tokens of earlier releases their ceilings, until a scan finds none that
// lacks any. All later tokens inherit complete ones. The steps change nothing that clients see, so a
// request that fails can be repeated, and continues the work.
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
			return fsm.Errorf(fsm.Unavailable, "the switch is still off, because older tokens could not get the limits of their ancestors: %v", err)
		}
	}
	return fsm.Errorf(fsm.Unavailable, "the switch is still off, because older tokens keep making children: repeat the request")
}

func tokensWithoutCeilings(rq *request.Context) (missing []token.Accessor, err error) {
	var blocked error
	err = visitCeilingTokens(rq, func(t *fsm.CeilingToken) bool {
		if t.Err != nil {
			blocked = apierror.BadRequest("the token with the accessor %s cannot be limited, so revoke it first: %v", t.Record.Accessor, t.Err)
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
		r, err := rq.Node.Store.Propose(rq.Ctx, &fsm.AddCeilings{Tokens: tokens[:min(len(tokens), fsm.MaxCeilingTokens)]})
		if err = cmp.Or(err, r.Err()); err != nil {
			return err
		}
		tokens, index = tokens[r.Count:], r.Index
	}
	return rq.Node.Store.WaitIndex(rq.Ctx, index)
}

// visitCeilingTokens scans a frozen copy, so it delays no other request.
func visitCeilingTokens(rq *request.Context, visit func(*fsm.CeilingToken) bool) error {
	state, err := rq.Node.Store.Freeze()
	if err != nil {
		return err
	}
	elevated := func(parent, child *token.Record) bool { return wouldBeElevated(rq, parent, child) }
	state.CeilingTokens(rq.State.Now, elevated, func(t fsm.CeilingToken) bool { return rq.Ctx.Err() == nil && visit(&t) })
	return apierror.AsUnavailable(rq.Ctx.Err())
}

// wouldBeElevated reports whether sudo or a role would choose the policies of child if its parent
// made it now. A token does not store that.
func wouldBeElevated(rq *request.Context, parent, child *token.Record) bool {
	if child.Role == "" {
		return rq.Node.HasSudo(parent, child.Path)
	}
	ro, exists := findRole(rq, child.Role)
	return !exists || ro.restricts() || rq.Node.HasSudo(parent, createPath+"/"+child.Role)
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

// Bounds of the list of affected tokens.
const (
	defaultAffected = 1000
	maxAffected     = 100_000
	maxExcessBytes  = 16 << 20 // of the keys of remembered comparisons
)

func listAffected(rq *request.Context) (*wire.Response, error) {
	limit := cmp.Or(rq.Fields.Integer("limit"), defaultAffected)
	if limit < 1 || limit > maxAffected {
		return nil, apierror.BadRequest("field limit: want 1 to %d tokens", maxAffected)
	}
	list := Affected{Enforce: rq.Node.EnforcesCeilings(), Tokens: []AffectedToken{}}
	excesses := excessCache{node: rq.Node}
	err := visitCeilingTokens(rq, func(t *fsm.CeilingToken) bool {
		rec := &t.Record
		row := AffectedToken{Accessor: rec.Accessor, DisplayName: rec.DisplayName, EntityID: rec.Login.Entity, Policies: wire.OrEmpty(rec.Policies)}
		if t.Err != nil {
			row.Capabilities, row.Error = []string{}, t.Err.Error()
		} else if excess := excesses.of(rec); excess != nil {
			row.Excess = *excess
		} else {
			return true
		}
		if list.Count++; int64(list.Count) <= limit {
			list.Tokens = append(list.Tokens, row)
		}
		return true
	})
	return &wire.Response{Data: list, MountType: "system"}, err
}

// excessCache compares the rules once for all tokens with the same rights.
type excessCache struct {
	node  *request.Node
	known map[string]*acl.Excess
	bytes int
}

func (c *excessCache) of(rec *token.Record) *acl.Excess {
	key := fmt.Sprintf("%q %q %s", rec.Policies, rec.Login.Entity, rec.Limits)
	excess, ok := c.known[key]
	if ok {
		return excess
	}
	if c.bytes += len(key); c.known == nil || c.bytes > maxExcessBytes {
		c.known, c.bytes = map[string]*acl.Excess{}, len(key)
	}
	c.known[key] = c.node.CeilingExcess(rec)
	return c.known[key]
}
