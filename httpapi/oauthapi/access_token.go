package oauthapi

import (
	"net/http"
	"slices"
	"time"

	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
)

// accessTerms describes the child of a login that a client gets for a code.
type accessTerms struct {
	access      token.Access
	audience    string
	scope       []string // the only policies that grant; nil for a sign-in, to which none does
	generations int      // see token.Limits
	ttl         time.Duration
	meta        map[string]string
}

// draftSignIn returns the access token of a sign-in, for fsm.RedeemTicket.
func draftSignIn(
	rq *request.Context, login *token.Record, provider, client, clientID string, ttl time.Duration, meta map[string]string,
) (token.ID, token.Record, error) {
	return accessTerms{
		access:   token.Access{Kind: token.SignIn, Target: provider, Client: client},
		audience: clientID, generations: 1, ttl: ttl, meta: meta,
	}.draft(rq, login)
}

// draft returns the token for fsm.RedeemTicket, which adds the entity and the constraints of the login.
// The token cannot be renewed.
func (t accessTerms) draft(rq *request.Context, login *token.Record) (token.ID, token.Record, error) {
	if err := checkLoginAudience(login, t.audience); err != nil {
		return "", token.Record{}, newError(http.StatusBadRequest, "invalid_grant", err.Error())
	}
	ttl := withinLogin(rq, login, t.ttl)
	if ttl <= 0 {
		return "", token.Record{}, newError(http.StatusBadRequest, "invalid_grant", "the login has ended")
	}
	constraints := token.Constraints{Audience: []string{t.audience}, Scope: t.scope}
	if t.access.Kind == token.Consent {
		constraints.Actors = []string{"application:" + t.access.Client}
	}
	random := tokencrypto.Random{Source: rq.Node.Rand}
	id := random.TokenID()
	rec := token.Record{
		Hash: rq.KeyResolver().KeyHash(id), Accessor: random.Accessor(), Parent: login.Hash, Type: token.Service,
		Path: t.access.Path(), DisplayName: string(t.access.Kind) + "-" + t.access.Client, Meta: t.meta,
		Policies: t.policies(rq, login), BoundCIDRs: login.BoundCIDRs, TTL: ttl, ExplicitMax: ttl,
		Limits: token.Limits{Generations: t.generations}.Pack(), Constraints: constraints.Pack(),
		TrackUsage: login.TrackUsage, Settled: true,
	}
	profile, _ := rq.Node.ServiceProfile(login) // a login has no ancestors, so its profile is known
	rec.Inherited = profile.Bequest(&rec)
	return id, rec, random.Err
}

// policies returns the token policies. The ceiling of the token keeps the denies of the login's other
// policies. While ceilings are not enforced, the token keeps those policies, and its scope limits it.
func (t accessTerms) policies(rq *request.Context, login *token.Record) []string {
	switch {
	case t.scope == nil:
		return nil
	case rq.Node.EnforcesCeilings():
		return slices.Clone(request.WithinScope(login.Policies, t.scope))
	}
	return login.Policies
}

// checkLoginAudience refuses a login that is meant for other services.
func checkLoginAudience(login *token.Record, audience string) error {
	x := request.Exchange{Constraints: token.Constraints{Audience: []string{audience}}}
	return x.Check(nil, login.Constraints.Audience())
}

// withinLogin shortens ttl to the whole seconds that a login has left.
func withinLogin(rq *request.Context, login *token.Record, ttl time.Duration) time.Duration {
	if login.Deadline == 0 {
		return ttl
	}
	return min(ttl, login.Deadline.Sub(rq.State.Now).Truncate(time.Second))
}

// admitSignIn returns the token id if it is the access token of a sign-in at that provider, and passes
// all gates. Otherwise it returns nil. It spends nothing, but needs a unit in the
// budgets of the login. The addresses of the login are those of the browser, which authorize has checked.
// The application calls from its own, and learns only the claims of its ID token.
func admitSignIn(rq *request.Context, id token.ID, provider string) (*token.Record, error) {
	if id == "" {
		return nil, nil
	}
	t, err := rq.Tokens().Inspect(id, "")
	if t == nil {
		return nil, err
	}
	if access := t.Record.Access(); access.Kind != token.SignIn || access.Target != provider {
		return nil, nil
	}
	a := t.Admission(rq, request.PolicyGate, request.AddressGate)
	a.AtUserInfo = true
	a.Cost = 1
	switch gate, err := rq.Gatekeeper().Admit(a); gate {
	case request.NoGate:
		return &t.Record, nil
	case request.AudienceGate:
		return nil, newError(http.StatusForbidden, "access_denied", describeError(err))
	case request.ClockGate:
		return nil, err
	}
	return nil, nil
}
