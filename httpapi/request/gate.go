package request

import (
	"net/http"
	"slices"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/budget"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/policy"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
)

// Gate is one check of the admission chain.
type Gate uint8

// The gates, in the order in which every request passes them.
const (
	// NoGate means that no gate has refused a request.
	NoGate Gate = iota
	TokenGate
	NamespaceGate
	WrappingGate
	AddressGate
	BindingGate
	AudienceGate
	EntityGate
	LockGate
	ClockGate
	PolicyGate
	RateGate
	BudgetGate
)

// gates is the admission chain. No other code combines these checks.
//
// A token that fails before PolicyGate may be stolen. Its requests therefore cost no use and no
// unit of a budget, and count against the rate of their address, so that they use up nothing that
// the rightful holder needs.
var gates = [...]struct {
	name  string
	check func(Admission) error
	// charged reports that a refusal costs a caller a use and a unit of its budgets.
	charged bool
	// counted tells for whom a rate limit quota counts a refused request.
	counted Party
}{
	TokenGate:     {name: "token", check: checkToken, counted: Stranger},
	NamespaceGate: {name: "namespace", check: checkNamespace, counted: Stranger},
	WrappingGate:  {name: "wrapping", check: checkWrapping, counted: Stranger},
	AddressGate:   {name: "address", check: checkAddress, counted: Stranger},
	BindingGate:   {name: "binding", check: checkBinding, counted: Stranger},
	AudienceGate:  {name: "audience", check: checkAudience, counted: Stranger},
	EntityGate:    {name: "entity", check: checkEntity, counted: Stranger},
	LockGate:      {name: "lock", check: checkLocks, counted: Stranger},
	ClockGate:     {name: "clock", check: checkClock, counted: Stranger},
	PolicyGate:    {name: "policy", check: checkPolicy, counted: Caller, charged: true},
	RateGate:      {name: "rate", check: checkRate, counted: Nobody},
	BudgetGate:    {name: "budget", check: checkBudget, counted: Caller},
}

// Gates yields all gates in their order.
func Gates(yield func(Gate) bool) {
	for g := TokenGate; int(g) < len(gates) && yield(g); g++ {
	}
}

// String returns the name of the gate, which is also its label in the metrics.
func (g Gate) String() string { return gates[g].name }

// GateSet is a set of gates.
type GateSet uint16

// SetOf returns the set of the given gates.
func SetOf(all ...Gate) (s GateSet) {
	for _, g := range all {
		s |= 1 << g
	}
	return s
}

// Has reports whether g is in the set.
func (s GateSet) Has(g Gate) bool { return s&(1<<g) != 0 }

// Party names for whom a rate limit quota counts a request.
type Party uint8

// The parties.
const (
	Nobody   Party = iota
	Stranger       // the address of the client
	Caller         // the token, or the group in which the quota counts it
)

// Permission decides whether the policies and limits of a token allow a request.
type Permission interface {
	Permitted() bool
}

// RateCounter applies the rate limit quotas to a request.
type RateCounter interface {
	// CountRate returns an error if the request is over its rate. refused reports that another gate
	// has refused it. A request counts once, however often it is admitted.
	CountRate(party Party, refused bool) error
}

// Admission is all that the gates know about a request. It is passed by value, so that admitting a
// request allocates nothing.
type Admission struct {
	Token   *token.Record // nil if the request has no live token
	Status  *fsm.TokenStatus
	InDoubt bool // see InspectedToken
	// NamespaceRefusal is nil if the token may act in the namespace of the request, and no lock of
	// a namespace forbids the request.
	NamespaceRefusal error
	Now              token.Instant
	Calendar         token.Calendar
	// Address is the client's address, with a port. Via is nil unless an untrusted sender has
	// reported Address. It is then the sender's address, and both must pass AddressGate.
	Address string
	Via     *string
	// Certificate is that of the client, and may be nil.
	Certificate CertificateSource
	// Audience reports whether a name stands for the service that receives the token. It is nil for
	// Grove's own API, at which a token of any audience is renewed, exchanged and revoked, unless it
	// is that of a sign-in or a consent.
	Audience   func(name string) bool
	AtUserInfo bool // the entrance is the only one for the token of a sign-in
	// Withdrawal is nil unless Token is an access token whose code could no longer be redeemed.
	Withdrawal error
	Permission Permission
	Rate       RateCounter // nil if the request is not counted
	Cost       uint64      // the units that each budget of the token must have left
	// Waived holds the gates that do not apply. Each entrance lists its exceptions instead of its
	// gates, so that a new gate applies at all entrances.
	Waived GateSet
}

// Pass runs the gates, and returns the first one that refuses, with its error. Its only effect is
// that a.Rate counts the request. If a refused request is also over its rate, Pass returns the
// error of RateGate instead, so that the client does not learn the verdict of the other gate.
func (a Admission) Pass() (Gate, error) {
	for g := TokenGate; int(g) < len(gates); g++ {
		if a.Waived.Has(g) {
			continue
		}
		err := gates[g].check(a)
		if err == nil {
			continue
		}
		if party := gates[g].counted; party != Nobody && a.Rate != nil {
			if overRate := a.Rate.CountRate(party, true); overRate != nil {
				return RateGate, overRate
			}
		}
		return g, err
	}
	return NoGate, nil
}

// checkToken refuses a token that is unknown, expired, revoked or used up, or whose key is replaced.
// It also refuses a ticket, which a request can only name by its accessor.
func checkToken(a Admission) error {
	switch {
	case a.Token != nil && !a.Token.IsTicket():
		return nil
	case a.NamespaceRefusal != nil:
		return a.NamespaceRefusal
	}
	return apierror.ErrInvalidToken
}

func checkNamespace(a Admission) error { return a.NamespaceRefusal }

// checkWrapping refuses a wrapping token, which means nothing to other systems.
func checkWrapping(a Admission) error {
	if a.Token.HasPolicy(policy.Wrapping) {
		return apierror.ErrInvalidToken
	}
	return nil
}

func checkAddress(a Admission) error {
	cidrs := a.Token.BoundCIDRs
	if !engine.AddressAllowed(cidrs, a.Address) {
		return apierror.ErrPermissionDenied
	}
	if a.Via != nil && !engine.AddressAllowed(cidrs, *a.Via) {
		return apierror.ErrPermissionDenied
	}
	return nil
}

// The refusals of BindingGate and AudienceGate.
var (
	ErrUnbound = apierror.New(http.StatusForbidden,
		"permission denied: the token is bound to a client certificate, and the request has none with that key")
	ErrWrongAudience = apierror.New(http.StatusForbidden, "permission denied: the token has another audience")
)

func checkBinding(a Admission) error {
	if key := a.Token.Constraints.Binding().Key; key != "" && key != a.presented().Key {
		return ErrUnbound
	}
	return nil
}

func (a Admission) presented() token.Binding {
	if a.Certificate == nil {
		return token.Binding{}
	}
	return a.Certificate.Presented()
}

func checkAudience(a Admission) error {
	if err := checkAccess(a); err != nil || a.Audience == nil {
		return err
	}
	if names := a.Token.Constraints.Audience(); len(names) > 0 && !slices.ContainsFunc(names, a.Audience) {
		return ErrWrongAudience
	}
	return nil
}

func checkEntity(a Admission) error {
	if a.Status.Entity != identity.Active {
		return suspendedError(a.Status)
	}
	return nil
}

func checkLocks(a Admission) error {
	if a.Status.Locked() {
		return suspendedError(a.Status)
	}
	return nil
}

func suspendedError(status *fsm.TokenStatus) error {
	if status.OnlyHeld() {
		return apierror.New(http.StatusServiceUnavailable, status.Locks[0].Reason)
	}
	return apierror.New(http.StatusForbidden, "permission denied: "+status.Explain())
}

// checkClock refuses a token that may have expired while all voters were off. It does not end the token.
func checkClock(a Admission) error {
	if a.InDoubt {
		return ErrInDoubt
	}
	return nil
}

func checkPolicy(a Admission) error {
	if !a.Permission.Permitted() {
		return apierror.ErrPermissionDenied
	}
	return nil
}

func checkRate(a Admission) error {
	switch {
	case a.Rate == nil:
		return nil
	case a.Token == nil:
		return a.Rate.CountRate(Stranger, false)
	}
	return a.Rate.CountRate(Caller, false)
}

// ShortBudget returns the budget that cannot pay for the request, or nil.
func (a Admission) ShortBudget() *budget.Budget { return a.Status.Budgets.Short(a.Cost) }

// checkBudget only refuses early. Apply spends the units.
func checkBudget(a Admission) error {
	if short := a.ShortBudget(); short != nil {
		return overBudgetError(new(fsm.RefuseSpending(short, a.Cost, a.Calendar.Date(a.Now))))
	}
	return nil
}
