package oauthapi

import (
	"cmp"
	"net/url"
	"strconv"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/approle"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
)

// bindingFields are the parameters by which an introspection can accept a bound token.
var bindingFields = engine.Fields{"client_certificate": engine.Text, "verifies_cnf": engine.Boolean}

// resourceServer holds the statements of the service that introspects a token. With the zero value,
// every token with a binding or an audience is inactive, because much software reads only "active".
type resourceServer struct {
	named       string        // the audience that the request names
	clientID    string        // the audience if it names none
	bearerID    string        // the client behind a bearer token; it only rules out the JWTs of other clients
	certificate token.Binding // of the token's bearer
	verifiesCnf bool          // the service compares "cnf" with the bearer's certificate itself

	keyMatched bool // admit has accepted a bound token for certificate
}

// readResourceServer reads the statements of a request, whose parameter audienceField names an
// audience. The query counts too, because many gateways can configure only the URL.
func readResourceServer(rq *request.Context, audienceField string) (*resourceServer, error) {
	s := &resourceServer{
		named: rq.Fields.Text(audienceField), clientID: rq.Input.OAuthClient,
		verifiesCnf: rq.Fields.Boolean("verifies_cnf"),
	}
	if text := rq.Fields.Text("client_certificate"); text != "" {
		certificate, err := request.ParseCertificate(text)
		if err != nil {
			return nil, apierror.BadRequest("client_certificate: %v", err)
		}
		s.certificate = request.BindingTo(certificate)
	}
	return s, s.readQuery(rq.Input.HTTP.URL.Query())
}

func (s *resourceServer) readQuery(query url.Values) (err error) {
	for _, name := range valuesOf(query, "audience") {
		if s.named = cmp.Or(s.named, name); s.named != name {
			return apierror.BadRequest("the request names different audiences: send one")
		}
	}
	if values := valuesOf(query, "verifies_cnf"); len(values) > 0 {
		if s.verifiesCnf, err = strconv.ParseBool(values[0]); err != nil {
			return apierror.BadRequest("verifies_cnf must be true or false")
		}
	}
	return nil
}

// audience returns the name of the service, "" if it is unknown.
func (s *resourceServer) audience() string { return cmp.Or(s.named, s.clientID) }

// isOtherClient reports whether a JWT's audience is the ID of a client other than this service. An audience
// that is no client's ID rules out nobody, because services have introspected such JWTs under any ID.
func (s *resourceServer) isOtherClient(rq *request.Context, audience string) (other bool) {
	if own := cmp.Or(s.audience(), s.bearerID); own == "" || own == audience {
		return false
	}
	for _, path := range []string{"auth/" + clientMount(rq) + "/", rq.Caller.Path} {
		if mt := rq.Scope().MountOf(path); mt.Type == "approle" && !other {
			rq.Scope().View(func(v fsm.ScopeView) {
				other = approle.HasRoleID(engine.NewTx(v.MountTable().Storage(mt.UUID)), audience)
			})
		}
	}
	return other
}

// bearerClient returns the client ID of a caller with a bearer token: the role ID if an AppRole login has
// issued the token, or else the one that the caller states. It is "" for a caller that is no client.
func bearerClient(rq *request.Context) string {
	if mt := rq.Scope().MountOf(rq.Caller.Path); mt.Type == "approle" {
		return cmp.Or(rq.Node.EntityValues(&rq.Caller).AliasName(mt.Accessor), rq.Input.StatedClient)
	}
	return rq.Input.StatedClient
}

// admit passes the gates for an introspected token. The certificate of the connection never counts,
// because it is the service's. It spends nothing, but needs a unit in the token's budgets.
func (s *resourceServer) admit(rq *request.Context, a request.Admission) request.Gate {
	if rq.State.Local && a.Token != nil && a.Token.Budget != 0 {
		return request.BudgetGate // only the current state shows what is left, so the request starts over
	}
	a.Cost, a.Certificate = 1, request.PresentedCertificate(s.certificate)
	a.Audience = func(name string) bool { return name == s.audience() }
	if s.verifiesCnf && s.certificate.IsZero() {
		a.Waived |= request.SetOf(request.BindingGate)
	}
	gate, _ := rq.Gatekeeper().Admit(a)
	if gate == request.NoGate && !s.certificate.IsZero() && !a.Token.Constraints.Binding().IsZero() {
		s.keyMatched = true
	}
	return gate
}

// confirm makes "cnf" name the bearer's certificate if that has the token's key. It may be a renewed one.
func (s *resourceServer) confirm(claims map[string]any) {
	if s.keyMatched {
		claims[confirmationClaim] = confirmation{Thumbprint: s.certificate.Thumbprint}
	}
}
