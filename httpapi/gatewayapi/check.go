// Package gatewayapi decides for services and gateways whether a token has a capability on a path
// (sys/grove/authorize), and stores the configurations of gateways (sys/grove/gateways).
//
// Contract: the token under test is the caller, and needs no policy for the check itself. A check
// fails closed. An allowed check pays from the budgets of the token, and consumes a use unless it or
// its gateway has charge=false. A check is linearizable, unless a listener with stale_reads allows
// it without a charge.
package gatewayapi

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/namespace"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/internal/policycheck"
	"github.com/tokengrove/grove/httpapi/request"
)

var requestIDFeature = request.Feature{Name: "request_id", Since: fsm.FilterVersion}

// Gateways may show these errors to their clients.
var (
	errMissingToken = apierror.New(http.StatusUnauthorized, "missing token")
	errInvalidToken = apierror.New(http.StatusUnauthorized, "invalid token")
	errLockedToken  = apierror.New(http.StatusUnauthorized, "the token is locked")
	errTwoTokens    = apierror.New(http.StatusUnauthorized, "the request has different tokens: send one")
	errWrongAddress = apierror.New(http.StatusUnauthorized,
		"the client's address is unknown or outside the token's bound CIDRs")
	errDenied = apierror.New(http.StatusForbidden, "permission denied")
)

var errIdempotencyKey = apierror.BadRequest("header Idempotency-Key: use request_id to charge a repeated check once")

// Check is one request to its route. After a read barrier, the pipeline calls Decide, Charge and
// Response. It starts over after apierror.ErrStale.
type Check struct {
	rq       *request.Context
	gateways *Cache

	gatewayName string
	gateway     *gateway // nil if the request names none
	questions   []question
	client      netip.Addr // as reported by the peer; zero if unknown
	certificate reportedCertificate
	audience    string // as named by a service
	namespace   string // likewise
	requestID   string
	charge      bool
	cost        uint64 // for a token with a budget
	preflight   bool   // a CORS preflight that needs no token

	budgetReceipt receipt.Key // set by findReceipt
	paid          bool        // the request is a repeat of one that was charged
	index         uint64      // the decision has seen all writes up to this index
}

// NewCheck starts the check of a request to its route or below it.
func NewCheck(rq *request.Context, gateways *Cache) *Check {
	c := &Check{rq: rq, gateways: gateways, cost: defaultCost}
	if c.FromGateway() {
		c.gatewayName, rq.Op, rq.Input.Token = rq.Path[len(policycheck.Route)+1:], acl.Read, ""
	}
	return c
}

// FromGateway reports whether the question is in the headers of a gateway, and not in fields.
func (c *Check) FromGateway() bool { return c.rq.Path != policycheck.Route }

// Decide answers the questions from the local replica. A denial is an error, except for the POST
// of a service.
func (c *Check) Decide(rate request.RateCounter) error {
	rq := c.rq
	rq.Caller, rq.Auth.Decision.Allowed = token.Record{}, false
	rq.Auth.Evaluations++
	rq.Namespace = namespace.RootNamespace() // it has the gateways
	rq.Scope().View(func(v fsm.ScopeView) {
		rq.ReadClock(v)
		rq.State.Epoch, rq.State.AuditTable, c.index = v.Epoch(), v.Audit(), v.Index()
	})
	err := c.applyGateway()
	if rq.Auth.ReportedClient = c.client; err == nil {
		err = c.enterNamespace()
	}
	switch {
	case err != nil:
		c.identifyRefusedCaller()
		return c.refuseRequest(rate, err)
	case c.preflight:
		rq.Auth.Decision.Allowed = true
		return rq.Gatekeeper().AdmitRequest(rq.Gatekeeper().StrangerAdmission(rate))
	case rq.Input.Token == "":
		return rq.Gatekeeper().RefuseWithoutToken(rate, errMissingToken)
	}
	a, err := c.admission()
	if err != nil {
		return err
	}
	a.Rate = rate
	return c.refusalOf(rq.Gatekeeper().AdmitRequest(a))
}

// Discard forgets the result of Decide, which has read a state that may be stale.
func (c *Check) Discard() {
	rq := c.rq
	rq.Caller, rq.Auth.Status, rq.Auth.Decision = token.Record{}, fsm.TokenStatus{}, acl.Decision{}
	rq.Auth.RefusedBy, c.paid = request.NoGate, false
}

// refuseRequest counts a request that fails whatever its token is, unless the node is the cause.
func (c *Check) refuseRequest(rate request.RateCounter, reason error) error {
	if !apierror.IsRefusal(reason) {
		return reason
	}
	return cmp.Or(c.rq.Gatekeeper().AdmitRequest(c.rq.Gatekeeper().StrangerAdmission(rate)), reason)
}

// refusalOf words the refusal of a gate for the clients of a gateway.
func (c *Check) refusalOf(err error) error {
	switch rq := c.rq; rq.Auth.RefusedBy {
	case request.TokenGate, request.WrappingGate:
		rq.Caller = token.Record{}
		return errInvalidToken
	case request.NamespaceGate:
		return errLockedToken
	case request.AddressGate:
		return errWrongAddress
	case request.BindingGate:
		return errWrongCertificate
	case request.AudienceGate:
		return errWrongAudience
	case request.EntityGate, request.LockGate:
		if !rq.Auth.Status.OnlyHeld() {
			return lockError(&rq.Auth.Status)
		}
	case request.PolicyGate:
		if rq.Op != acl.Read {
			return nil
		}
		return errDenied
	}
	return err
}

// Permitted implements request.Permission. It answers all questions.
func (c *Check) Permitted() bool {
	rq, allowed := c.rq, true
	for i := range c.questions {
		q := &c.questions[i]
		q.decide(rq)
		allowed = allowed && q.Allowed
		c.noteLimitRefusal(q)
	}
	rq.Auth.Decision.Allowed = allowed
	return allowed
}

// noteLimitRefusal records it if only the limits of the caller have refused a question.
func (c *Check) noteLimitRefusal(q *question) {
	if q.Allowed || c.rq.Caller.Limits == "" {
		return
	}
	unlimited := c.rq.Caller
	if unlimited.Limits = ""; q.grantedTo(c.rq, &unlimited) {
		c.rq.Auth.Decision.RefusedByLimits = true
		c.rq.Gatekeeper().CountLimitRefusal()
	}
}

// identifyRefusedCaller sets the caller for the audit record of a request that is refused whatever
// its token is. The token does not count as used.
func (c *Check) identifyRefusedCaller() {
	rq := c.rq
	if rq.Input.Token == "" {
		return
	}
	if t, err := rq.Tokens().Inspect(rq.Input.Token, ""); err == nil && t != nil {
		rq.Caller, rq.Auth.Status = t.Record, t.Status
	}
}

// admission sets the caller if the token is alive, and returns what the gates need to know.
func (c *Check) admission() (request.Admission, error) {
	rq := c.rq
	t, err := rq.Tokens().Inspect(rq.Input.Token, "")
	if err != nil {
		return request.Admission{}, err
	}
	if t == nil {
		t = c.findUsedUp()
	}
	a := t.Admission(rq)
	if t == nil {
		return a, nil
	}
	rq.Caller, rq.Auth.Status = t.Record, t.Status
	a.Permission = c
	if rq.Caller.Constraints != "" {
		c.setConstraints(&a)
	}
	if len(rq.Caller.BoundCIDRs) > 0 {
		a.Address, a.Via = c.addresses()
	}
	if rq.Caller.Budget != 0 && !c.findReceipt() {
		a.Cost = c.cost
	}
	return a, nil
}

// findUsedUp returns a token without uses left if it has paid for this request, and nil otherwise.
func (c *Check) findUsedUp() (t *request.InspectedToken) {
	if !c.charge || c.requestID == "" {
		return nil
	}
	hash, now := c.rq.KeyResolver().TokenHash(c.rq.Input.Token), c.rq.State.Now
	c.rq.Scope().View(func(v fsm.ScopeView) {
		if rec := v.Tokens().UsedUp(hash, now); rec != nil && v.Tokens().HasReceipt(c.receiptKey(rec), now) {
			t, c.paid = &request.InspectedToken{Record: *rec, Status: fsm.TokenStatus{LastUsed: now}}, true
		}
	})
	return t
}

// addresses returns the addresses that the bound CIDRs must contain. Any holder of the token can
// forge a client address, so the remote address must match too, unless it is a trusted address of the
// gateway. A gateway is never the client itself.
func (c *Check) addresses() (client string, via *string) {
	peer := &c.rq.Input.HTTP.RemoteAddr
	switch {
	case !c.client.IsValid() && c.gateway == nil:
		return *peer, nil
	case !c.client.IsValid():
		return "", nil
	case c.gateway != nil && len(c.gateway.TrustedAddresses) > 0 &&
		engine.AddressAllowed(c.gateway.TrustedAddresses, *peer):
		peer = nil
	}
	return netip.AddrPortFrom(c.client, 0).String(), peer
}

// MayCharge reports whether Charge can change anything.
func (c *Check) MayCharge() bool {
	return c.rq.Caller.Budget != 0 || c.charge && c.rq.Caller.UseLimited()
}

// Charge consumes one use of a use-limited token if the check is allowed and has not waived that, and
// pays from the budgets of the token.
func (c *Check) Charge() error {
	rq := c.rq
	if rq.Caller.Budget != 0 && rq.Auth.Decision.Allowed && !c.paid {
		return c.spendBudget()
	}
	if !c.charge || c.paid || !rq.Auth.Decision.Allowed || !rq.Caller.UseLimited() {
		return nil
	}
	var command fsm.Command = &fsm.UseToken{Caller: rq.CommandCaller()}
	if c.requestID != "" {
		if requestIDFeature.Missing(rq.Node) {
			return requestIDFeature.Refusal()
		}
		command = &fsm.ChargeToken{Caller: rq.CommandCaller(), Key: c.receiptKey(&rq.Caller)}
	} else if c.hasIdempotencyKey() {
		return errIdempotencyKey
	}
	r, err := rq.Propose(command)
	switch {
	case r.Code == fsm.Replayed:
		c.paid = true
	case r.Code == fsm.Forbidden:
		rq.Auth.Decision.Allowed = false
		return errInvalidToken
	case err != nil:
		return err
	case r.Caller != nil:
		rq.Caller = *r.Caller
		rq.KeyResolver().LimitToKey(&rq.Caller, rq.Input.Token, &rq.Auth.Status)
	}
	return nil
}

// hasIdempotencyKey reports whether a service relies on that header to make a repeat free. At a
// gateway, the header is the client's and means nothing.
func (c *Check) hasIdempotencyKey() bool {
	return c.rq.Input.HTTP.Header["Idempotency-Key"] != nil && !c.FromGateway()
}

// AuditData returns the request data for audit records, and its keys that are not hashed. It omits
// the query of the original URI, which may contain a token.
func (c *Check) AuditData() (data map[string]any, plain []string) {
	questions := make([]any, len(c.questions))
	for i, q := range c.questions {
		questions[i] = q.Capability + " " + q.Path
	}
	data = map[string]any{
		"questions": questions, "charge": c.charge, "gateway": c.gatewayName, "request_id": c.requestID,
	}
	if c.client.IsValid() {
		data["client_address"] = c.client.String()
	}
	if c.rq.Caller.Budget != 0 {
		data["cost"] = c.cost
	}
	if c.audience != "" {
		data["audience"] = c.audience
	}
	if c.preflight {
		data["preflight"] = true
	}
	if c.FromGateway() && c.gateway != nil && len(c.questions) == 0 {
		data["original_request"] = c.gateway.describeRequest(c.rq.Input.HTTP.Header)
	}
	return data, []string{"questions", "gateway", "request_id", "client_address", "audience", "original_request"}
}

// AppendMatchingPolicies appends the caller's policies for which GrantsAny may hold.
func (c *Check) AppendMatchingPolicies(names []string) []string {
	for i := range c.questions {
		names = c.questions[i].answer.AppendMatchingPolicies(names)
	}
	return names
}

// GrantsAny reports whether the policies of rec allow one of the questions.
func (c *Check) GrantsAny(rec *token.Record) bool {
	return slices.ContainsFunc(c.questions, func(q question) bool { return q.grantedTo(c.rq, rec) })
}
