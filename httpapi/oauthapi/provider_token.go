package oauthapi

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/acl"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const (
	codeGrant = "authorization_code"
	// scopeMeta is the metadata of a sign-in's access token that has its scopes.
	scopeMeta = "scope"
	// maxRedemptions limits how often a code is checked while the rights of its login change.
	maxRedemptions = 20
	// maxSignIns is the number of access tokens that a login keeps for one client. An application that
	// renews its sign-in every minute would otherwise fill the person's quota within a day.
	maxSignIns = 10
)

var errInvalidCode = badRequest("invalid_grant", "the code is unknown, expired or used, or its login has ended "+
	"or is locked: sign in again")

func (a *api) codeRoute() request.Route {
	fields := engine.Fields{
		"grant_type": engine.Text, "code": engine.Text, "redirect_uri": engine.Text, "code_verifier": engine.Text,
		"resource": engine.Text, "client_id": engine.Text, "client_secret": engine.Text,
	}
	return request.Route{
		Path: providerRoute + tokenSuffix, Entrance: request.Public,
		Ops:          request.Ops{acl.Update: request.Query(fields, a.redeemCode)},
		SingleFields: slices.Sorted(maps.Keys(fields)),
		PlainFields:  []string{"grant_type", "client_id", "redirect_uri", "resource"},
	}
}

// redemption is one attempt of an authenticated client to get tokens for a code.
type redemption struct {
	rq       *request.Context
	provider *provider
	client   *idtoken.Client
	key      *idtoken.Key

	code  string
	grant grant
	login token.Record
	epoch uint64 // of the state in which the code was found
}

// redeemCode is the token endpoint. The pipeline repeats no request without a caller, so it does that itself.
func (a *api) redeemCode(rq *request.Context) (*wire.Response, error) {
	for range maxRedemptions {
		r, err := a.startRedemption(rq)
		if err != nil {
			return nil, err
		}
		if rs, err := r.run(); !errors.Is(err, apierror.ErrStale) {
			return rs, err
		}
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
		rq.Scope().View(rq.ReadClock)
	}
	return nil, fsm.Errorf(fsm.Unavailable, "the rights of the login change faster than its code can be checked")
}

// startRedemption makes the checks that need no code.
func (a *api) startRedemption(rq *request.Context) (*redemption, error) {
	p, err := requestedProvider(rq)
	if err != nil {
		return nil, err
	}
	c, err := a.authenticateClient(rq)
	if err != nil {
		return nil, err
	}
	keys, err := a.cache.Keys(rq.Scope().Settings())
	key, f := keys.ByName[c.Key], rq.Fields
	switch {
	case err != nil:
		return nil, err
	case !p.Allows(c.ID):
		return nil, invalidClient(notAllowedAtProvider)
	case key == nil || !key.Allows(c.ID):
		return nil, invalidClient("the key " + c.Key + " is missing, or its allowed_client_ids lack this client")
	case rq.Input.WrapTTL > 0:
		return nil, apierror.BadRequest("OAuth2 responses cannot be wrapped")
	case f.Text("grant_type") == "":
		return nil, apierror.BadRequest("the body needs grant_type=%s", codeGrant)
	case f.Text("grant_type") != codeGrant:
		return nil, badRequest("unsupported_grant_type", "grant_type must be %s", codeGrant)
	case f.Text("code") == "" || f.Text("redirect_uri") == "":
		return nil, apierror.BadRequest("the body needs the parameters code and redirect_uri")
	}
	return &redemption{rq: rq, provider: p, client: c, key: key, code: f.Text("code")}, nil
}

var errWrongClient = invalidClient("client failed to authenticate: check its client_id and client_secret")

// authenticateClient returns the client of a token request. A public client only names itself.
func (a *api) authenticateClient(rq *request.Context) (*idtoken.Client, error) {
	id, secret, err := readCredentials(rq)
	if err != nil {
		return nil, err
	}
	clients, err := a.clients.Clients(rq.Scope().Settings())
	c := clients.ByID[id]
	switch {
	case err != nil:
		return nil, err
	case id == "":
		return nil, apierror.BadRequest("send client_id in the body, or use Basic authentication")
	case c == nil:
		return nil, errWrongClient
	case c.IsPublic():
		return c, nil
	case rq.Node.Keys == nil:
		return nil, request.ErrNoKeys
	}
	if matches, err := c.HasSecret(rq.Node.Keys, secret); !matches {
		return nil, cmp.Or(err, errWrongClient)
	}
	return c, nil
}

// run spends the code, and returns the tokens. It also spends a code that the request does not match,
// because that code may be stolen.
func (r *redemption) run() (*wire.Response, error) {
	if err := r.findCode(); err != nil {
		return nil, err
	}
	refusal := r.checkGrant()
	switch {
	case refusal == nil && r.grant.Consent != nil:
		return r.grantConsent()
	case refusal == nil:
		return r.signIn()
	case apierror.IsRefusal(refusal):
		ticket := fsm.Target{Token: codeKey(r.rq, r.code).OfTicket()}
		return nil, cmp.Or(r.rq.Commit(&fsm.RevokeToken{Target: ticket}), refusal)
	}
	return nil, refusal
}

func (r *redemption) findCode() error {
	var payload []byte
	var found bool
	key := codeKey(r.rq, r.code)
	r.rq.Scope().View(func(v fsm.ScopeView) {
		payload, r.login, found = v.Tickets().Find(codePurpose, key, r.rq.State.Now)
		r.epoch = v.Epoch()
	})
	if !found {
		return errInvalidCode
	}
	if err := json.Unmarshal(payload, &r.grant); err != nil {
		return fmt.Errorf("decoding the grant of a code: %w", err)
	}
	return nil
}

// checkGrant compares the request with the one that got the code, and repeats the checks whose settings
// may have changed since.
func (r *redemption) checkGrant() error {
	f, g := r.rq.Fields, &r.grant
	switch {
	case g.Provider != r.provider.name || g.ClientID != r.client.ID:
		return badRequest("invalid_grant", "the code is for another client or provider")
	case g.RedirectURI != f.Text("redirect_uri") || !r.client.AllowsRedirect(g.RedirectURI):
		return badRequest("invalid_grant", "redirect_uri differs from that of the authorization request, or was removed")
	}
	if err := cmp.Or(g.Challenge.verify(f.Text("code_verifier")), r.checkResource()); err != nil {
		return err
	}
	var resource *request.Resource
	if g.Consent != nil {
		resource = request.LoadResource(r.rq.Scope().Settings(), g.Consent.Resource)
	}
	if g.Instances != request.GrantOf(g.Provider, r.client, resource) {
		return badRequest("invalid_grant", "the client or the resource of the code was deleted")
	}
	return checkAssignment(r.rq, r.client, r.rq.Node.PersonOf(&r.login), http.StatusBadRequest, "invalid_request")
}

// signIn returns an ID token, and an access token for the user info.
func (r *redemption) signIn() (*wire.Response, error) {
	scopes := r.provider.Supported(r.grant.Scopes)
	scope := strings.Join(append([]string{idtoken.OpenIDScope}, scopes...), " ")
	id, rec, err := draftSignIn(r.rq, &r.login, r.provider.name, r.client.Name, r.client.ID, r.client.AccessTokenTTL,
		map[string]string{scopeMeta: scope, request.GrantMeta: r.grant.Instances})
	if err != nil {
		return nil, err
	}
	signed, err := r.signIDToken(id, scopes)
	if err != nil {
		return nil, err
	}
	if err := r.endOldSignIns(rec.Path); err != nil {
		return nil, err
	}
	return r.issue(id, &rec, map[string]any{"id_token": signed, "scope": scope})
}

// endOldSignIns makes room for one more token with that source path below the login. Such tokens hold
// no leases, so nothing ends with them.
func (r *redemption) endOldSignIns(path string) error {
	rq, key := r.rq, codeKey(r.rq, r.code)
	var earlier []token.Hash
	rq.Scope().View(func(v fsm.ScopeView) { earlier = v.Tickets().Redeemed(codePurpose, key, path, rq.State.Now) })
	for _, old := range earlier[min(len(earlier), maxSignIns-1):] {
		if _, err := rq.ProposeAside(rq.Ctx, &fsm.RevokeToken{Target: fsm.Target{Token: old}}); err != nil {
			return fsm.Errorf(fsm.Unavailable, "cannot end an earlier access token of this client: %v", err)
		}
	}
	return nil
}

// signIDToken returns the ID token. It expires no later than the login.
func (r *redemption) signIDToken(accessToken token.ID, scopes []string) (signed string, err error) {
	rq, person := r.rq, r.rq.Node.PersonOf(&r.login)
	now := rq.Clock().Time(rq.State.Now)
	claims, err := idtoken.ScopeClaims(rq.Scope().Settings(), scopes, person, now)
	if err != nil {
		return "", err
	}
	maps.Copy(claims, map[string]any{
		"iss": r.provider.issuer(), "sub": person.ID(), "aud": r.client.ID, "namespace": "root",
		"iat": now.Unix(), "exp": now.Add(withinLogin(rq, &r.login, r.client.IDTokenTTL)).Unix(),
		"at_hash": r.key.HashClaim(string(accessToken)), "c_hash": r.key.HashClaim(r.code),
		idtoken.NoLoginClaim: true,
	})
	if r.grant.Nonce != "" {
		claims["nonce"] = r.grant.Nonce
	}
	if r.grant.AuthTime {
		claims["auth_time"] = rq.Clock().Time(r.login.Created).Unix()
	}
	setConstraintClaims(claims, r.login.Constraints.Unpack())
	err = withPrivateKeys(rq, func(sealer engine.Sealer) (err error) {
		signed, err = r.key.Sign(sealer, claims)
		return err
	})
	return signed, err
}

// issue spends the code and creates the access token in one command. It adds the token to body.
func (r *redemption) issue(id token.ID, rec *token.Record, body map[string]any) (*wire.Response, error) {
	result, err := r.rq.Propose(&fsm.RedeemTicket{
		Key: codeKey(r.rq, r.code), Purpose: codePurpose, Epoch: r.epoch, Token: *rec,
	})
	switch {
	case errors.Is(err, apierror.ErrStale):
		return nil, err
	case result.Code == fsm.NotFound:
		return nil, errInvalidCode
	case isFinalRefusal(err):
		return nil, badRequest("invalid_grant", "the login cannot have this access token: %s", describeError(err))
	case err != nil:
		return nil, err
	}
	body["access_token"] = id
	body["token_type"] = "Bearer"
	body["expires_in"] = wire.Seconds(rec.TTL)
	// Auth is not sent. It puts the token and its owner into the audit record.
	return &wire.Response{PlainBody: body, Auth: wire.NewAuth(id, result.Token, rec.TTL)}, nil
}
