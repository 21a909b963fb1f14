// Package gatewayapi decides for services and gateways whether a token has a capability on a path
// (sys/grove/authorize), and stores the configurations of gateways (sys/grove/gateways).
//
// Contract: the token under test is the caller, and needs no policy for the check itself. A check
// is linearizable and fails closed. It consumes a use only if it asks for that and is allowed. An
// allowed check always pays from the budgets of the token.
package gatewayapi

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/netip"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/receipt"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// Path is the route of checks. A gateway appends a slash and its name.
const Path = "sys/grove/authorize"

// Gateways may show these errors to their clients.
var (
	errMissingToken = apierror.New(http.StatusUnauthorized, "missing token")
	errInvalidToken = apierror.New(http.StatusUnauthorized, "invalid token")
	errLockedToken  = apierror.New(http.StatusUnauthorized, "the token is locked")
	errTwoTokens    = apierror.New(http.StatusUnauthorized, "the request has different tokens: send one")
	errWrongAddress = apierror.New(http.StatusUnauthorized, "the client's address is unknown or outside the token's bound CIDRs")
	errDenied       = apierror.New(http.StatusForbidden, "permission denied")
)

var errIdempotencyKey = apierror.BadRequest("header Idempotency-Key: use request_id to charge a repeated check once")

// Check is one request to Path. After a read barrier, the pipeline calls Decide, Charge and
// Response. It starts over after apierror.ErrStale.
type Check struct {
	rq       *request.Context
	gateways *Cache

	gatewayName string
	gateway     *gateway // nil if the request names none
	questions   []question
	client      netip.Addr // as reported by the peer; zero if unknown
	requestID   string
	charge      bool
	cost        uint64 // for a token with a budget
	preflight   bool   // a CORS preflight that needs no token

	paid  bool   // the request is a repeat of one that was charged
	index uint64 // the decision has seen all writes up to this index
}

// NewCheck starts the check of a request to Path or below it.
func NewCheck(rq *request.Context, gateways *Cache) *Check {
	c := &Check{rq: rq, gateways: gateways, cost: defaultCost}
	if c.FromGateway() {
		c.gatewayName, rq.Op, rq.Input.Token = rq.Path[len(Path)+1:], acl.Read, ""
	}
	return c
}

// FromGateway reports whether the question is in the headers of a gateway, and not in fields.
func (c *Check) FromGateway() bool { return c.rq.Path != Path }

// Decide answers the questions from the local replica. A denial is an error, except for the POST
// of a service.
func (c *Check) Decide() error {
	rq := c.rq
	rq.Caller, rq.Auth.Decision.Allowed = token.Record{}, false
	rq.Auth.Evaluations++
	rq.Node.Store.View(func(m *fsm.Machine) {
		rq.ReadClock(m)
		rq.State.Epoch, rq.State.AuditTable, c.index = m.Epoch(), m.Audit(), m.Index()
	})
	err := c.applyGateway()
	if rq.Auth.ReportedClient = c.client; err != nil {
		c.identifyRefusedCaller()
		return err
	}
	if c.preflight {
		rq.Auth.Decision.Allowed = true
		return nil
	}
	if err := c.authenticate(); err != nil {
		return err
	}
	allowed := true
	for i := range c.questions {
		q := &c.questions[i]
		q.Allowed = q.grantedTo(rq, &rq.Caller)
		allowed = allowed && q.Allowed
		c.noteLimitRefusal(q)
	}
	if rq.Auth.Decision.Allowed = allowed; !allowed && rq.Op == acl.Read {
		return errDenied
	}
	return nil
}

// noteLimitRefusal records it if only the limits of the caller have refused a question.
func (c *Check) noteLimitRefusal(q *question) {
	if q.Allowed || c.rq.Caller.Limits == "" {
		return
	}
	unlimited := c.rq.Caller
	if unlimited.Limits = ""; q.grantedTo(c.rq, &unlimited) {
		c.rq.Auth.Decision.Limited = true
		c.rq.CountLimitRefusal()
	}
}

// identifyRefusedCaller sets the caller for the audit record of a request that is refused whatever
// its token is. The token does not count as used.
func (c *Check) identifyRefusedCaller() {
	rq := c.rq
	if rq.Input.Token == "" {
		return
	}
	if t, err := rq.InspectToken(rq.Input.Token, ""); err == nil && t != nil {
		rq.Caller, rq.Auth.Status = t.Record, t.Status
	}
}

// authenticate sets the caller if the token is valid.
func (c *Check) authenticate() error {
	rq := c.rq
	if rq.Input.Token == "" {
		return errMissingToken
	}
	t, err := rq.InspectToken(rq.Input.Token, "")
	if err != nil {
		return err
	}
	if t == nil {
		t = c.findUsedUp()
	}
	if t == nil || t.Record.HasPolicy(policy.Wrapping) {
		return errInvalidToken
	}
	rq.Caller, rq.Auth.Status = t.Record, t.Status
	if !c.addressAllowed(rq.Caller.BoundCIDRs) {
		return errWrongAddress
	}
	if rq.Admit(&rq.Caller, &rq.Auth.Status) != nil {
		return lockError(&rq.Auth.Status)
	}
	return nil
}

// findUsedUp returns a token without uses left if it has paid for this request, and nil otherwise.
func (c *Check) findUsedUp() (t *request.InspectedToken) {
	if !c.charge || c.requestID == "" {
		return nil
	}
	hash, now := c.rq.Hash(c.rq.Input.Token), c.rq.State.Now
	c.rq.Node.Store.View(func(m *fsm.Machine) {
		if rec := m.Tokens().UsedUp(hash, now); rec != nil && m.Tokens().HasReceipt(c.receiptKey(rec), now) {
			t, c.paid = &request.InspectedToken{Record: *rec, Status: fsm.TokenStatus{LastUsed: now}}, true
		}
	})
	return t
}

// addressAllowed checks the bound CIDRs. Any holder of the token can forge a client address, so the
// remote address must match too, unless it is a trusted address of the gateway. A gateway is never
// the client itself.
func (c *Check) addressAllowed(cidrs []string) bool {
	if len(cidrs) == 0 {
		return true
	}
	peerAllowed := engine.AddressAllowed(cidrs, c.rq.Input.HTTP.RemoteAddr)
	if !c.client.IsValid() {
		return peerAllowed && c.gateway == nil
	}
	peerTrusted := c.gateway != nil && len(c.gateway.TrustedAddresses) > 0 &&
		engine.AddressAllowed(c.gateway.TrustedAddresses, c.rq.Input.HTTP.RemoteAddr)
	return (peerAllowed || peerTrusted) && engine.AddressAllowed(cidrs, netip.AddrPortFrom(c.client, 0).String())
}

// Charge consumes one use of a limited token if the check asks for it and is allowed, and pays from
// the budgets of the token.
func (c *Check) Charge() error {
	rq := c.rq
	if rq.Caller.Budget != 0 && rq.Auth.Decision.Allowed && !c.paid {
		return c.spendBudget()
	}
	if !c.charge || c.paid || !rq.Auth.Decision.Allowed || !rq.Caller.Limited() {
		return nil
	}
	var command fsm.Command = &fsm.UseToken{Caller: rq.CommandCaller()}
	if c.requestID != "" {
		if !rq.Node.SupportsVersion(fsm.FilterVersion) {
			return apierror.BadRequest("request_id needs cluster version %d: finish the upgrade of all servers first", fsm.FilterVersion)
		}
		command = &fsm.ChargeToken{Caller: rq.CommandCaller(), Key: c.receiptKey(&rq.Caller)}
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
		rq.LimitToKey(&rq.Caller, rq.Input.Token, &rq.Auth.Status)
	}
	return nil
}

// receiptKey covers the questions, so that a request ID pays for nothing else.
func (c *Check) receiptKey(rec *token.Record) receipt.Key {
	b := fmt.Appendf(nil, "%q %q %q", string(rec.Accessor), c.gatewayName, c.requestID)
	for _, q := range c.questions {
		b = fmt.Appendf(b, " %s %q", q.Capability, q.Path)
	}
	if rec.Budget != 0 {
		return c.budgetReceiptKey(sha256.Sum256(b), rec.Hash)
	}
	return sha256.Sum256(b)
}

// AuditData returns the request data for audit records, and its keys that are not hashed. It omits
// the query of the original URI, which may contain a token.
func (c *Check) AuditData() (data map[string]any, plain []string) {
	questions := make([]any, len(c.questions))
	for i, q := range c.questions {
		questions[i] = q.Capability + " " + q.Path
	}
	data = map[string]any{"questions": questions, "charge": c.charge, "gateway": c.gatewayName, "request_id": c.requestID}
	if c.client.IsValid() {
		data["client_address"] = c.client.String()
	}
	if c.rq.Caller.Budget != 0 {
		data["cost"] = c.cost
	}
	if c.preflight {
		data["preflight"] = true
	}
	if c.FromGateway() && c.gateway != nil && len(c.questions) == 0 {
		data["original_request"] = c.gateway.describeRequest(c.rq.Input.HTTP.Header)
	}
	return data, []string{"questions", "gateway", "request_id", "client_address", "original_request"}
}

// GrantsAny reports whether the policies of rec allow one of the questions.
func (c *Check) GrantsAny(rec *token.Record) bool {
	return slices.ContainsFunc(c.questions, func(q question) bool { return q.grantedTo(c.rq, rec) })
}
