package oauthapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/identity"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/field"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/tokencrypto"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	codePurpose = "code" // of its ticket
	codeTTL     = time.Minute
	codeBytes   = 32
	// freshLogin is the greatest age of a login that counts as the new one which prompt=login demands.
	freshLogin = time.Minute
	// maxNonce bounds what every person can store with a code. Libraries send some 40 to 130 characters.
	maxNonce = 2048
)

func (a *api) authorizeRoutes() []request.Route {
	clientFields := engine.Fields{"client_id": engine.Text, "redirect_uri": engine.Text}
	fields := clientFields.With(engine.Fields{
		"response_type": engine.Text, "response_mode": engine.Text, "scope": engine.Text, "state": engine.Text,
		"nonce": engine.Text, "max_age": engine.Text, "prompt": engine.Text, "resource": engine.Text,
		"code_challenge": engine.Text, "code_challenge_method": engine.Text,
		"request": engine.Text, "request_uri": engine.Text,
	}).With(approvalFields)
	authorize := request.Write(fields, a.authorize)
	authorize.BarrierFirst = true // a lagging replica could send a code to a redirect URI that was removed
	check := publicDocument(providerRoute+"/check", a.checkClient)
	check.Ops[acl.Read] = request.Query(clientFields, check.Ops[acl.Read].Run)
	return []request.Route{check, {
		Path: providerRoute + authorizeSuffix, Ops: request.Ops{acl.Update: authorize},
		SingleFields: slices.Sorted(maps.Keys(fields)),
		PlainFields:  []string{"client_id", "redirect_uri", "scope", "resource", approvedScope, approvedUntil},
	}}
}

// grant is what a code stands for. It is the payload of the code's ticket.
type grant struct {
	Provider    string    `json:"provider"`
	ClientID    string    `json:"client_id"`
	Instances   string    `json:"instances"` // see request.GrantOf
	RedirectURI string    `json:"redirect_uri"`
	Challenge   challenge `json:"challenge,omitzero"`
	Nonce       string    `json:"nonce,omitempty"`
	Scopes      []string  `json:"scopes,omitempty"`    // of the provider, without openid
	AuthTime    bool      `json:"auth_time,omitempty"` // the ID token states the time of the login
	Consent     *consent  `json:"consent,omitempty"`   // nil for a sign-in
}

// authorization is an authorization request whose provider, client and redirect URI are verified.
type authorization struct {
	rq       *request.Context
	provider *provider
	client   *idtoken.Client
}

// authorizationError adds the parameters of the response to the error of an authorization request. The
// parameter "iss" tells the page that it may send the browser to the redirect URI.
type authorizationError struct {
	error
	parameters map[string]string
}

func (e *authorizationError) Unwrap() error { return e.error }

// authorize issues a code to the caller. It does not redirect: the page at the authorization endpoint does.
func (a *api) authorize(rq *request.Context) (rs *wire.Response, err error) {
	parameters := map[string]string{"state": rq.Fields.Text("state")}
	z, err := a.verifyClient(rq)
	if err == nil {
		parameters["iss"] = z.provider.issuer()
		rs, err = z.respond(parameters)
	}
	if _, hasCode := errors.AsType[*oauthError](err); hasCode {
		return nil, &authorizationError{err, parameters}
	}
	return rs, err
}

// checkClient tells the page whether a request is worth a login, and whether it may redirect without one.
func (a *api) checkClient(rq *request.Context) (*wire.Response, error) {
	z, err := a.verifyClient(rq)
	if err != nil {
		return nil, err
	}
	return &wire.Response{PlainBody: map[string]string{"client": z.client.Name, "iss": z.provider.issuer()}}, nil
}

// verifyClient makes the checks without which no response may go to the redirect URI. Its error codes
// are those of Vault.
func (a *api) verifyClient(rq *request.Context) (*authorization, error) {
	p, err := requestedProvider(rq)
	if err != nil {
		return nil, err
	}
	clients, err := a.clients.Clients(rq.Scope().Settings())
	c, uri := clients.ByID[rq.Fields.Text("client_id")], rq.Fields.Text("redirect_uri")
	switch {
	case err != nil:
		return nil, err
	case c == nil:
		return nil, badRequest("invalid_client_id", "no client has this client_id: check the application's settings")
	case uri == "":
		return nil, badRequest("invalid_request", "the parameter redirect_uri is required")
	case !c.AllowsRedirect(uri):
		return nil, badRequest("invalid_redirect_uri",
			"redirect_uri is not one of the redirect_uris of the client %s: they must be equal", c.Name)
	}
	return &authorization{rq: rq, provider: p, client: c}, nil
}

// respond checks the rest of the request, and returns the parameters with a code.
func (z *authorization) respond(parameters map[string]string) (*wire.Response, error) {
	g, err := z.parseGrant()
	if err != nil {
		return nil, err
	}
	if err := z.checkPerson(); err != nil {
		return nil, err
	}
	if g.AuthTime, err = z.checkLoginAge(); err != nil {
		return nil, err
	}
	if z.rq.Fields.Text("resource") != "" {
		return z.askForConsent(g, parameters)
	}
	// Any program on the person's computer can pose as such a client, and a sign-in shows no page (RFC 8252, 8.6).
	isNative := z.client.IsPublic() && isLocalRedirect(g.RedirectURI)
	if isNative && len(resourcesOfClient(z.rq.Scope().Settings(), z.client.Name)) > 0 {
		return nil, badRequest("invalid_target", "the public client %s belongs to a resource, so it must send "+
			"the parameter resource: register another client for sign-ins", z.client.Name)
	}
	if err := z.keepSubject(); err != nil {
		return nil, err
	}
	return z.issueCode(g, parameters)
}

// parseGrant checks the parameters, and returns what they ask for. Unknown scopes are ignored (OpenID
// Connect Core, 3.1.2.1).
func (z *authorization) parseGrant() (*grant, error) {
	f := z.rq.Fields
	scopes := strings.Fields(f.Text("scope"))
	switch {
	case !z.provider.Allows(z.client.ID):
		return nil, badRequest("unauthorized_client", "%s", notAllowedAtProvider)
	case f.Text("request") != "":
		return nil, badRequest("request_not_supported", "request is not supported: send plain parameters")
	case f.Text("request_uri") != "":
		return nil, badRequest("request_uri_not_supported", "request_uri is not supported: send plain parameters")
	case f.Text("response_type") == "":
		return nil, badRequest("invalid_request", "the parameter response_type is required: use code")
	case f.Text("response_type") != "code":
		return nil, badRequest("unsupported_response_type", "response_type must be code")
	case cmp.Or(f.Text("response_mode"), "query") != "query":
		return nil, badRequest("invalid_request", "response_mode must be query")
	case f.Text("resource") == "" && !slices.Contains(scopes, idtoken.OpenIDScope):
		return nil, badRequest("invalid_request", "scope must contain openid, unless the request names a resource")
	case len(f.Text("nonce")) > maxNonce:
		return nil, badRequest("invalid_request", "nonce must have at most %d bytes", maxNonce)
	}
	c, err := parseChallenge(f)
	if err != nil {
		return nil, err
	}
	if c.Value == "" && z.client.IsPublic() {
		return nil, badRequest("invalid_request", "PKCE is required for public clients: send a code_challenge")
	}
	return &grant{
		Provider: z.provider.name, ClientID: z.client.ID, RedirectURI: f.Text("redirect_uri"), Challenge: c,
		Nonce: f.Text("nonce"), Scopes: z.provider.Supported(scopes),
		Instances: request.GrantOf(z.provider.name, z.client, nil),
	}, nil
}

const notAllowedAtProvider = "the allowed_client_ids of the provider lack this client"

// checkPerson refuses a caller that is no person's own login, or whose person the client does not admit.
func (z *authorization) checkPerson() (err error) {
	rq := z.rq
	rq.Scope().View(func(v fsm.ScopeView) { err = v.Tickets().CheckOwnLogin(rq.Caller.Hash, rq.State.Now) })
	if e, ok := errors.AsType[*fsm.Error](err); ok {
		return badRequest("access_denied", "%s", e.Message)
	}
	return cmp.Or(err, checkAssignment(rq, z.client, rq.Node.PersonOf(&rq.Caller), http.StatusBadRequest, "access_denied"))
}

// checkPrompts refuses the values of the parameter prompt that the request cannot apply. Many clients
// always send consent. A resource shows its page anyway, and for a sign-in the client's assignment is the consent.
func checkPrompts(prompts []string) error {
	for _, prompt := range prompts {
		switch {
		case !slices.Contains([]string{"none", "login", "select_account", "consent"}, prompt):
			return badRequest("invalid_request", "prompt must be none, or have login, select_account or consent")
		case prompt == "none" && len(prompts) > 1:
			return badRequest("invalid_request", "prompt cannot have none together with another value")
		}
	}
	return nil
}

// checkLoginAge refuses a login that is older than max_age or prompt allow. It reports whether they limit the age.
func (z *authorization) checkLoginAge() (limited bool, err error) {
	rq := z.rq
	prompts := strings.Fields(rq.Fields.Text("prompt"))
	silent := slices.Contains(prompts, "none")
	if err := checkPrompts(prompts); err != nil {
		return false, err
	}
	var limits []time.Duration
	if slices.Contains(prompts, "login") || slices.Contains(prompts, "select_account") { // a login chooses the account
		limits = append(limits, freshLogin)
	}
	if text := rq.Fields.Text("max_age"); text != "" {
		maxAge, err := field.ParseDuration(text)
		if err != nil || maxAge < time.Second {
			return false, badRequest("invalid_request", "max_age must be a number of seconds greater than zero")
		}
		limits = append(limits, maxAge)
	}
	age := rq.State.Now.Sub(rq.Caller.Created).Truncate(time.Second)
	switch {
	case len(limits) == 0:
		return false, nil
	case age <= slices.Min(limits):
		return true, nil
	case silent:
		return true, badRequest("login_required", "the login is older than max_age")
	}
	return true, badRequest("max_age_violation", "the application demands a newer login: log in again")
}

// keepSubject protects the caller's entity from pruning. After that, its person would return with another
// subject, and lose her accounts at the applications. Pruning spares every entity that was written once.
// If keepSubject writes, it returns apierror.ErrStale to start the request over.
func (z *authorization) keepSubject() error {
	rq := z.rq
	var e identity.Entity
	rq.Scope().View(func(v fsm.ScopeView) { e, _ = v.Identities().OfToken(rq.Caller.Login.Entity) })
	if !e.Implicit {
		return nil
	}
	result, err := rq.ProposeAside(rq.Ctx, &fsm.PutEntity{Change: identity.EntityChange{ID: e.ID}})
	if err != nil {
		return fsm.Errorf(fsm.Unavailable, "cannot mark the entity as a subject: %v", err)
	}
	return cmp.Or(result.Err(), apierror.ErrStale)
}

// issueCode stores g in a ticket below the caller.
func (z *authorization) issueCode(g *grant, parameters map[string]string) (*wire.Response, error) {
	rq := z.rq
	payload, err := json.Marshal(g)
	if err != nil {
		return nil, err
	}
	random := tokencrypto.Random{Source: rq.Node.Rand}
	accessor := random.Accessor()
	code, err := randomHex(rq, codeBytes)
	if err := cmp.Or(err, random.Err); err != nil {
		return nil, err
	}
	body := maps.Clone(parameters)
	body["code"] = code
	return rq.CommitAndRespond(&fsm.IssueTicket{
		Caller: rq.CommandCaller(), Key: codeKey(rq, code), ID: accessor, Purpose: codePurpose, TTL: codeTTL,
		Payload: payload,
	}, &wire.Response{PlainBody: body})
}

func codeKey(rq *request.Context, code string) token.Hash {
	return rq.KeyResolver().KeyHash(token.ID(code))
}
