package request

import (
	"sync/atomic"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Gatekeeper leads a request through the gates. Its methods state the terms on which each kind of
// request passes them.
type Gatekeeper struct{ rq *Context }

// Gatekeeper returns the Gatekeeper of the request.
func (rq *Context) Gatekeeper() Gatekeeper { return Gatekeeper{rq} }

// StrangerAdmission returns the admission of a request that needs no token.
func (g Gatekeeper) StrangerAdmission(rate RateCounter) Admission {
	return Admission{Rate: rate, NamespaceRefusal: g.namespaceRefusal(nil, nil), Waived: ^SetOf(NamespaceGate, RateGate)}
}

// Admission returns the admission of a token that a request names, as opposed to its caller. The
// admission counts against no rate and costs nothing. t is nil if the token is not alive.
func (t *InspectedToken) Admission(rq *Context, waived ...Gate) Admission {
	a := Admission{
		Now: rq.State.Now, Calendar: rq.Clock().Calendar(),
		Address: rq.Input.HTTP.RemoteAddr, Certificate: (*requestCertificate)(rq.Input.HTTP),
		Waived: SetOf(waived...),
	}
	if t != nil {
		a.Token, a.Status, a.InDoubt = &t.Record, &t.Status, t.InDoubt
		a.NamespaceRefusal = rq.State.homeRefusal(&t.Record)
		rq.describeAccess(&a)
	}
	return a
}

// CallerAdmission returns the admission of rq.Caller for a request to rt, which may be nil. The
// caller of this method adds Permission and Rate.
func (g Gatekeeper) CallerAdmission(rt *Route) Admission {
	rq := g.rq
	a := Admission{
		Token: &rq.Caller, Status: &rq.Auth.Status, Now: rq.State.Now, Address: rq.Input.HTTP.RemoteAddr,
		Certificate: (*requestCertificate)(rq.Input.HTTP), Calendar: rq.Clock().Calendar(),
		NamespaceRefusal: g.namespaceRefusal(rt, &rq.Caller),
		InDoubt:          rq.Auth.InDoubt,
		Waived:           SetOf(WrappingGate), // the policy of a wrapping token confines it
	}
	rq.describeAccess(&a)
	if g.passesLocks(rt) {
		a.Waived |= SetOf(LockGate)
	}
	if a.InDoubt && rq.RevokesCaller(rt) {
		a.Waived |= SetOf(ClockGate)
	}
	if rq.Input.WrapTTL > 0 {
		rq.Wrapper().decideWithholding(rt)
	}
	if len(a.Status.Budgets) > 0 && !g.isFree(rt) {
		a.Cost = 1
	}
	return a
}

// passesLocks reports whether the caller may make the request in spite of its locks. rt may be nil.
func (g Gatekeeper) passesLocks(rt *Route) bool {
	rq := g.rq
	status := &rq.Auth.Status
	lockedButNotContained := len(status.Locks) > 0 && !status.Contained()
	// A locked token is not charged for a read, so only a barrier makes that read linearizable.
	if lockedButNotContained && rt.ignoresLocks(rq.Op) && rq.State.BarrierPassed {
		return true
	}
	return status.OnlyHeld() && rq.RevokesCaller(rt)
}

// pass is Admission.Pass for a real use of the token: it also reports a refusal by BindingGate as
// an event. It must not be called inside a view.
func (g Gatekeeper) pass(a Admission) (Gate, error) {
	gate, err := a.Pass()
	if gate == BindingGate {
		g.reportBindingRefusal(a)
	}
	return gate, err
}

// Admit passes the gates for a token other than the caller, and records its use.
func (g Gatekeeper) Admit(a Admission) (Gate, error) {
	gate, err := g.pass(a)
	if gate == NoGate {
		g.recordUse(a)
	}
	return gate, err
}

// AdmitRequest passes the gates for the request itself, and stores the verdict in Auth.RefusedBy. The
// token counts as used if it passes, and also if only its policies or its budget refuse the request.
func (g Gatekeeper) AdmitRequest(a Admission) (err error) {
	rq := g.rq
	rq.Auth.RefusedBy, err = g.pass(a)
	if gate := rq.Auth.RefusedBy; gate == NoGate || gates[gate].counted == Caller {
		g.recordUse(a)
	}
	if rq.Auth.RefusedBy == BudgetGate {
		// CheckBudget makes the refusal wait for a read barrier, and counts it.
		return rq.Meter().CheckBudget(a.Cost)
	}
	return err
}

// recordUse updates the last use of a stored token, at most once in fsm.UseResolution.
func (g Gatekeeper) recordUse(a Admission) {
	isStored := a.Token != nil && a.Token.Type != token.Batch
	if !isStored || a.Status.Locked() {
		return
	}
	if a.Now.Sub(a.Status.LastUsed) < fsm.UseResolution {
		return
	}
	if uses := g.rq.Node.store.uses; uses != nil {
		uses.RecordUse(a.Token.Hash, a.Now)
	}
}

// RefuseWithoutToken refuses a request whose token is missing or cannot be valid. It returns
// reason, unless the request is over its rate, or addresses a namespace that is unknown or locked.
func (g Gatekeeper) RefuseWithoutToken(rate RateCounter, reason error) error {
	a := g.withoutToken()
	a.Rate = rate
	err := g.AdmitRequest(a)
	if g.rq.Auth.RefusedBy != TokenGate || a.NamespaceRefusal != nil {
		return err
	}
	return reason
}

// AdmitCaller looks up the caller on the local replica and passes all gates. It leaves rq.Caller
// zero if the token is unknown.
func (g Gatekeeper) AdmitCaller(rt *Route, rate RateCounter) error {
	a, err := g.identifyCaller(rt)
	if err != nil {
		return err
	}
	a.Rate = rate
	if rt.entrance().TakesOptionalToken() {
		a.Waived |= SetOf(PolicyGate)
	}
	return g.AdmitRequest(a)
}

var errNoLongerPrimary = fsm.Errorf(fsm.Unavailable, "this cluster is no longer the primary: turn to the other site")

// Readmit checks that the caller of a wait, a stream or other long work would still be admitted. It
// counts against no rate. The caller's budgets need a unit left only if the request has not been
// charged yet.
func (g Gatekeeper) Readmit(rt *Route) error {
	if rt == nil || !rt.InAnyRole {
		if !g.rq.Node.IsPrimary() {
			return errNoLongerPrimary
		}
		if err := g.rq.Node.CheckServing(g.rq.Ctx); err != nil {
			return err
		}
	}
	if pacer := g.rq.Pacer(); pacer.lingers {
		defer pacer.EndTurn()
	}
	a, err := g.identifyCaller(rt)
	if err != nil {
		return err
	}
	if g.rq.Outcome.Decided {
		a.Cost = 0
	}
	g.rq.Auth.RefusedBy, err = g.Admit(a)
	return err
}

// AdmitAsAt reports whether the token of a request at a public route could make the same request at path.
// A public route charges nothing, so a token with a use limit or a budget does not pass.
func (g Gatekeeper) AdmitAsAt(path string) bool {
	rq := g.rq
	if rq.Input.Token == "" {
		return false
	}
	own := rq.Path
	rq.Path = path
	err := g.Readmit(nil)
	rq.Path = own
	if err != nil || rq.Caller.NumUses != 0 || len(rq.Auth.Status.Budgets) > 0 {
		rq.Caller = token.Record{}
	}
	return rq.HasToken()
}

// AdmitRepeat reports whether the caller of a stored response may receive it again. The request was
// authorized, counted and paid for when it first ran.
func (g Gatekeeper) AdmitRepeat(rt *Route, caller *InspectedToken) bool {
	a := caller.Admission(g.rq, WrappingGate, PolicyGate)
	if rt.ignoresLocks(g.rq.Op) && (caller == nil || !caller.Status.Contained()) {
		a.Waived |= SetOf(LockGate)
	}
	gate, _ := a.Pass()
	return gate == NoGate
}

// AdmitLargeBody passes the gates before a large body is read. The policies must grant the
// operation on the path; AdmitCaller later checks the fields. If isRepeat finds a stored response
// for the request, the policies, the rate and the budget are not checked, as in AdmitRepeat.
func (g Gatekeeper) AdmitLargeBody(rt *Route, rate RateCounter, isRepeat func() bool) error {
	return g.admitEarly(rt, rate, func(a *Admission) {
		a.Permission = (*pathPermission)(g.rq)
		if a.Token != nil && isRepeat() {
			a.Waived |= SetOf(PolicyGate, RateGate, BudgetGate)
		}
	})
}

// AdmitPage passes the gates for a page of the web interface, except for those of the policies, the
// rate and the budget. These apply to each API call that the page makes.
func (g Gatekeeper) AdmitPage() error {
	return g.admitEarly(&pageRoute, nil, func(a *Admission) { a.Waived |= SetOf(PolicyGate, RateGate, BudgetGate) })
}

// pageRoute makes the gates judge a token in its own namespace.
var pageRoute = Route{Reach: OfCaller}

// admitEarly admits the caller before the pipeline's attempts begin. No later attempt would correct
// a refusal by a lagging replica, so after a refusal admitEarly passes a read barrier itself, and
// tries again.
func (g Gatekeeper) admitEarly(rt *Route, rate RateCounter, adjust func(*Admission)) error {
	rq := g.rq
	if rq.Input.Token == "" {
		rq.Scope().View(rq.ReadClock)
		return g.RefuseWithoutToken(rate, apierror.ErrMissingToken)
	}
	defer rq.Pacer().EndTurn()
	defer rq.Memory().ReleaseGroups()
	for {
		a, err := g.identifyCaller(rt)
		if err != nil {
			return err
		}
		a.Rate = rate
		adjust(&a)
		rq.Auth.RefusedBy, err = g.pass(a)
		if err == nil || rq.State.BarrierPassed {
			return err
		}
		if err := rq.Barrier(); err != nil {
			return err
		}
	}
}

// gateRefusals counts the requests that each gate has refused.
type gateRefusals [len(gates)]atomic.Uint64

// CountRefusal counts a finished request if a gate has refused it.
func (g Gatekeeper) CountRefusal() {
	if gate := g.rq.Auth.RefusedBy; gate != NoGate {
		g.rq.Node.gateRefusals[gate].Add(1)
	}
}

// GateRefusals returns the number of requests to this node that a gate has refused.
func (n *Node) GateRefusals(g Gate) uint64 { return n.gateRefusals[g].Load() }

// isFree reports whether the request passes with an empty budget. For a write this is only a
// prediction of fsm.CostOf, which decides.
func (g Gatekeeper) isFree(rt *Route) bool {
	rq := g.rq
	if rt == nil {
		return false
	}
	if w := rq.Wrapper(); w.WrapsResponse() && !w.paid {
		return false
	}
	op := rt.Ops[rq.Op]
	if op.Free {
		return true
	}
	return op.Write && (rq.revokes(rt) || g.renewsCaller(rt))
}

// renewsCaller reports whether the request renews its own token.
func (g Gatekeeper) renewsCaller(rt *Route) bool {
	rq := g.rq
	switch data := rq.Input.Data; rt.Path {
	case "auth/token/renew":
		return data["token"] == string(rq.Input.Token)
	case "auth/token/renew-accessor":
		return data["accessor"] == string(rq.Caller.Accessor)
	}
	return rt.Path == "auth/token/renew-self"
}
