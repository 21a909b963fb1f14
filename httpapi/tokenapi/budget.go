package tokenapi

import (
	"net/http"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

var budgetFeature = request.Feature{Name: "token budgets", Plural: true, Since: fsm.TokenBudgetVersion}

// The fields of a budget are requests, tokens, refill, warn_percent and kept_periods. They have these
// prefixes at auth/token/create and in a role.
const (
	createBudgetPrefix = "budget_"
	roleBudgetPrefix   = "token_budget_"
)

var roleBudgetGroup = engine.Group{Title: "Budget", Fields: []engine.Field{
	{Name: "token_budget_requests", Kind: engine.Integer,
		Help: "Requests that each token may make, together with the tokens that it creates. 0 sets no limit."},
	{Name: "token_budget_refill", Kind: engine.Text, Default: "never", Choices: budget.RefillNames(),
		Help: "The requests are refilled at the start of each hour, day or month, in UTC."},
	{Name: "token_budget_tokens", Kind: engine.Integer,
		Help: "Living tokens that each token and the tokens that it creates may number together. 0 sets no limit."},
	{Name: "token_budget_warn_percent", Kind: engine.Integer,
		Help: "The share of the requests that causes the event budget.low, once between two refills. 0 turns that off."},
	{Name: "token_budget_kept_periods", Kind: engine.Integer,
		Help: "The number of closed periods whose requests stay readable, at most 100."},
}}

var resizeFields = engine.Fields{
	"requests": engine.Integer, "tokens": engine.Integer, "refill": engine.Text, "reset": engine.Boolean,
	"warn_percent": engine.Integer, "kept_periods": engine.Integer, "erase_periods": engine.Boolean,
}

var historyFeature = request.Feature{
	Name: "the warnings and closed periods of budgets", Plural: true, Since: fsm.BudgetHistoryVersion,
}

// BudgetRoutes returns the routes below sys/grove/budgets.
func BudgetRoutes() []request.Route {
	return []request.Route{
		{
			Path: "sys/grove/budgets/self", Entrance: request.ByToken,
			Ops: request.Ops{acl.Read: {Run: readOwnBudget, Free: true}},
		},
		{Path: "sys/grove/budgets/{id}", Entrance: request.BySudo, PlainFields: []string{"refill"}, Ops: request.Ops{
			acl.Read:   request.Read(readBudget),
			acl.Update: request.Write(resizeFields, resizeBudget).Needs(budgetFeature),
		}},
	}
}

// readOwnBudget shows the budgets of the caller. It needs no policy, because a refusal by a budget
// tells the holder most of these figures anyway.
func readOwnBudget(rq *request.Context) (*wire.Response, error) {
	if len(rq.Auth.Status.Budgets) == 0 {
		return nil, apierror.New(http.StatusNotFound, "the token has no budget")
	}
	return showBudgets(rq, rq.Auth.Status.Budgets), nil
}

// showBudgets describes a chain that is not empty, with the history of its nearest budget and the
// customer of its outermost one.
func showBudgets(rq *request.Context, chain budget.Chain) *wire.Response {
	l := chain[0].Limits
	d := &wire.BudgetWithHistory{Budget: *wire.NewBudget(chain), WarnPercent: l.WarnPercent, KeptPeriods: l.KeptPeriods}
	outermost := &d.Budget
	for outermost.Parent != nil {
		outermost = outermost.Parent
	}
	rq.Scope().View(func(v fsm.ScopeView) {
		v = fsm.AcrossNamespaces(v)
		if a, ok := v.TokenBudgets().Account(chain[len(chain)-1].ID, rq.State.Now); ok {
			outermost.Customer, outermost.Plan = a.Name, a.Plan.Name
		}
		history, _ := v.TokenBudgets().History(chain[0].ID, rq.State.Now)
		for _, p := range history.Closed {
			date := p.End
			d.Periods = append(d.Periods, wire.BudgetPeriod{End: date.Time(), Requests: p.Requests})
		}
	})
	return wire.System(d)
}

func readBudget(rq *request.Context) (*wire.Response, error) {
	id, err := budgetID(rq)
	if err != nil {
		return nil, err
	}
	var chain budget.Chain
	rq.Scope().View(func(v fsm.ScopeView) { chain = v.TokenBudgets().OwnChain(id, rq.State.Now) })
	if len(chain) == 0 {
		return nil, apierror.ErrNotFound
	}
	return showBudgets(rq, chain), nil
}

func resizeBudget(rq *request.Context) (*wire.Response, error) {
	id, err := budgetID(rq)
	if err != nil {
		return nil, err
	}
	c := &fsm.ResizeBudget{Caller: rq.CommandCaller(), ID: id, Reset: rq.Fields.Boolean("reset")}
	var l budget.Limits
	if err := readLimits(rq, "", &l); err != nil {
		return nil, err
	}
	c.Requests, c.Tokens, c.Refill = ifSent(rq, "requests", l.Requests), ifSent(rq, "tokens", l.Tokens), ifSent(rq,
		"refill", l.Refill)
	c.WarnPercent, c.KeptPeriods = ifSent(rq, "warn_percent", l.WarnPercent), ifSent(rq, "kept_periods", l.KeptPeriods)
	const fields = "requests, tokens, refill, warn_percent, kept_periods or reset"
	switch unknown := rq.IgnoredFields; {
	case len(unknown) > 0:
		return nil, apierror.BadRequest("unknown field %.64q: want %s", unknown[0], fields)
	case *c == fsm.ResizeBudget{Caller: c.Caller, ID: id}:
		return nil, apierror.BadRequest("nothing to change: send %s", fields)
	case (c.WarnPercent != nil || c.KeptPeriods != nil) && historyFeature.Missing(rq.Node):
		return nil, historyFeature.Refusal()
	}
	if err := refuseErasingPeriods(rq, c); err != nil {
		return nil, err
	}
	if _, err = rq.Propose(c); err == nil {
		adviseOfOuterBudget(rq, id)
	}
	return nil, err
}

// refuseErasingPeriods demands consent to the loss of closed periods, which may not be billed yet.
func refuseErasingPeriods(rq *request.Context, c *fsm.ResizeBudget) error {
	if c.KeptPeriods == nil || rq.Fields.Boolean("erase_periods") {
		return nil
	}
	if err := rq.Node.Barrier(rq.Ctx); err != nil {
		return err
	}
	var history budget.History
	rq.Scope().View(func(v fsm.ScopeView) {
		if v.TokenBudgets().OwnChain(c.ID, rq.State.Now) != nil {
			history, _ = v.TokenBudgets().History(c.ID, rq.State.Now)
		}
	})
	if lost := len(history.Closed) - int(*c.KeptPeriods); lost > 0 {
		return apierror.BadRequest("field kept_periods: this would erase %d of the closed periods: read them first, and "+
			"then send erase_periods=true, or add -erase-periods to `grove token budget`", lost)
	}
	return nil
}

func ifSent[T any](rq *request.Context, field string, value T) *T {
	if !rq.Fields.Has(field) {
		return nil
	}
	return &value
}

func budgetID(rq *request.Context) (token.BudgetID, error) {
	id := token.ParseBudgetID(rq.Fields.Text("id"))
	if id == 0 {
		return 0, apierror.BadRequest("the ID of a budget has 16 hexadecimal digits: " +
			"a lookup of one of its tokens shows it")
	}
	return id, nil
}

// readLimits overwrites the limits for which the request has fields. It refuses an empty number,
// which is often an unset variable and would mean no limit.
func readLimits(rq *request.Context, prefix string, l *budget.Limits) error {
	for _, f := range []struct {
		name  string
		limit *uint64
	}{{prefix + "requests", &l.Requests}, {prefix + "tokens", &l.Tokens}} {
		if !rq.Fields.Has(f.name) {
			continue
		}
		n := rq.Fields.Integer(f.name)
		if n < 0 || n > budget.MaxLimit || rq.Input.Data[f.name] == "" {
			return apierror.BadRequest("field %s: want a number from 1 to %d, or 0 for no limit",
				f.name, int64(budget.MaxLimit))
		}
		*f.limit = uint64(n)
	}
	if l.Requests == 0 {
		*l = budget.Limits{Tokens: l.Tokens}
	}
	for _, f := range []struct {
		name  string
		value *uint8
		most  int64
	}{{prefix + "warn_percent", &l.WarnPercent, 100}, {prefix + "kept_periods", &l.KeptPeriods, budget.MaxKeptPeriods}} {
		if n := rq.Fields.Integer(f.name); n < 0 || n > f.most || rq.Input.Data[f.name] == "" {
			return apierror.BadRequest("field %s: want a number from 0 to %d", f.name, f.most)
		} else if rq.Fields.Has(f.name) {
			*f.value = uint8(n)
		}
	}
	if name := prefix + "refill"; rq.Fields.Text(name) != "" {
		var known bool
		if l.Refill, known = budget.ParseRefill(rq.Fields.Text(name)); !known {
			return apierror.BadRequest("field %s: want one of %s", name, strings.Join(budget.RefillNames(), ", "))
		}
	}
	return nil
}

// readNewLimits is readLimits for the budgets of future tokens.
func readNewLimits(rq *request.Context, prefix string, l *budget.Limits) error {
	for _, name := range rq.IgnoredFields {
		if strings.Contains(strings.ToLower(name), "budget") { // ignoring it would create a token without a limit
			return apierror.BadRequest("unknown field %.64q: want %srequests, %[2]stokens, %[2]srefill, "+
				"%[2]swarn_percent or %[2]skept_periods", name, prefix)
		}
	}
	switch err := readLimits(rq, prefix, l); {
	case err != nil:
		return err
	case l.HasHistory() && l.Refill == budget.Never:
		return apierror.BadRequest("fields %swarn_percent and %[1]skept_periods need %[1]srefill", prefix)
	case l.HasHistory() && historyFeature.Missing(rq.Node):
		return historyFeature.Refusal()
	case !l.Valid():
		return apierror.BadRequest("field %srefill needs %[1]srequests", prefix)
	case !l.IsZero() && budgetFeature.Missing(rq.Node):
		return budgetFeature.Refusal()
	}
	return nil
}

// askedBudget returns the budget that a creation asks for, or zero.
func askedBudget(rq *request.Context) (budget.Limits, error) {
	if !mayAskForBudget(rq) {
		return budget.Limits{}, nil
	}
	var asked budget.Limits
	err := readNewLimits(rq, createBudgetPrefix, &asked)
	return asked, err
}

// chooseBudgets decides the budgets of the new token. The token stays in the budget of its creator. A
// budget of the role is nested inside the creator's, and a budget that the request asks for inside
// both.
func (d *tokenDraft) chooseBudgets() error {
	rq := d.rq
	asked, err := askedBudget(rq)
	if err != nil {
		return err
	}
	if d.role != nil && !d.role.Budget.IsZero() {
		d.budgets = append(d.budgets, d.role.Budget)
		asked = d.capByRole(asked)
	}
	if outer := exceededBudget(asked, rq.Auth.Status.Budgets); outer != nil {
		rq.Warn("the budget exceeds the budget %s of your token, which also limits the new one", outer.ID)
	}
	if !asked.IsZero() {
		d.budgets = append(d.budgets, asked)
	}
	if d.rec.Type != token.Batch {
		return nil // Apply sets the budget
	}
	d.rec.Budget = rq.Caller.Budget
	switch {
	case len(d.budgets) > 0:
		return apierror.BadRequest("batch tokens cannot have a budget of their own: create a service token, " +
			"whose batch tokens share its budget")
	case rq.Auth.Status.Budgets.LimitsTokens():
		return apierror.BadRequest("the budget of this token limits its living tokens, " +
			"and batch tokens cannot be counted: create a service token")
	}
	return nil
}

// capByRole drops the requested limits that exceed those of the role. If no limit remains, no budget
// is opened for the request. A lookup then shows the role's budget, which is the one that must be
// raised to give the token more.
func (d *tokenDraft) capByRole(asked budget.Limits) budget.Limits {
	ofRole := d.role.Budget
	if asked.Exceeds(ofRole) {
		d.rq.Warn("the budget exceeds that of the role %q, which applies instead: "+
			"raise it for this token with `grove token budget`", d.role.Name)
	}
	if asked.ExceedsRequests(ofRole) {
		asked = budget.Limits{Tokens: asked.Tokens}
	}
	if asked.Exceeds(ofRole) {
		asked.Tokens = 0
	}
	return asked
}

// exceededBudget returns the first of the outer budgets that l exceeds, nil if there is none.
func exceededBudget(l budget.Limits, outer budget.Chain) *budget.Budget {
	for i := range outer {
		if l.Exceeds(outer[i].Limits) {
			return &outer[i]
		}
	}
	return nil
}

// adviseOfOuterBudget warns if a budget that was just resized exceeds one in which it lies.
func adviseOfOuterBudget(rq *request.Context, id token.BudgetID) {
	if rq.Node.WaitIndex(rq.Ctx, rq.Outcome.Index) != nil {
		return
	}
	var chain budget.Chain
	rq.Scope().View(func(v fsm.ScopeView) { chain = v.TokenBudgets().Chain(id, rq.State.Now) })
	if len(chain) < 2 {
		return
	}
	if outer := exceededBudget(chain[0].Limits, chain[1:]); outer != nil {
		rq.Advise("This budget lies inside the smaller budget %s, so it cannot be spent: raise that one, too", outer.ID)
	}
}

func setRoleBudget(rq *request.Context, ro *tokenRole) error {
	if err := readNewLimits(rq, roleBudgetPrefix, &ro.Budget); err != nil {
		return err
	}
	if !ro.Budget.IsZero() && ro.TokenType == "batch" {
		return apierror.BadRequest("'token_type' cannot be 'batch' when role is set to generate tokens with a budget")
	}
	return nil
}

// showBudget adds the fields of the role's budget to its data, if it has one.
func (ro *tokenRole) showBudget(data map[string]any) {
	if l := ro.Budget; !l.IsZero() {
		data["token_budget_requests"], data["token_budget_tokens"], data["token_budget_refill"] = l.Requests, l.Tokens,
			l.Refill.String()
	}
	if l := ro.Budget; l.HasHistory() {
		data["token_budget_warn_percent"], data["token_budget_kept_periods"] = l.WarnPercent, l.KeptPeriods
	}
}

// mayAskForBudget reports whether a creation has a budget field, or an unknown field, which may be a
// misspelled budget field. Most creations have neither, and skip the look-up of each field.
func mayAskForBudget(rq *request.Context) bool {
	for name := range rq.Input.Data { // order: any of them decides
		if strings.HasPrefix(name, createBudgetPrefix) {
			return true
		}
	}
	return len(rq.IgnoredFields) > 0
}
