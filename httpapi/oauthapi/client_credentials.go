package oauthapi

import (
	"cmp"
	"net/http"
	"net/url"
	"unicode/utf8"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/passcode"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

const grantType = "client_credentials"

// Login performs a login on behalf of a request, with the limits and audit records of any login.
type Login func(loginPath string, data map[string]any) (*wire.Auth, error)

// Authenticate turns the client credentials of a request to an OAuth2 endpoint into an AppRole
// login. It returns the response of the token endpoint. For the other endpoints it returns nil, and
// the request continues with its bearer token or the ephemeral token of the login.
func Authenticate(rq *request.Context, login Login) (*wire.Response, error) {
	if err := checkRequest(rq); err != nil {
		return nil, err
	}
	id, secret, err := takeCredentials(rq)
	switch {
	case err != nil:
		return nil, err
	case rq.Input.Token != "" && secret != "":
		return nil, errTwoMethods
	case rq.Input.Token != "":
		rq.Input.StatedClient = id
		return nil, nil
	case id == "":
		return nil, errNoCredentials
	}
	if !rq.State.Local && !rq.State.BarrierPassed {
		if err := rq.Barrier(); err != nil {
			return nil, err
		}
	}
	rq.Input.EphemeralLogin = rq.Path != request.OAuthTokenPath
	if !rq.Input.EphemeralLogin {
		if err := limitAudience(rq); err != nil {
			return nil, err
		}
	}
	auth, err := logInClient(rq, id, secret, login)
	switch {
	case err != nil:
		return nil, err
	case rq.Input.EphemeralLogin:
		rq.Input.Token, rq.Input.OAuthClient = auth.ClientToken, id
		rq.Input.HTTP.Header.Del("Idempotency-Key") // keys belong to a token, and this one is new
		return nil, nil
	}
	body := map[string]any{"access_token": auth.ClientToken, "token_type": "Bearer", "expires_in": auth.LeaseDuration}
	setScope(body, auth.Policies)
	return &wire.Response{PlainBody: body}, nil
}

func logInClient(rq *request.Context, id, secret string, login Login) (*wire.Auth, error) {
	mount := clientMount(rq)
	if !isAppRoleMount(rq, mount) {
		if rq.State.Local {
			return nil, apierror.ErrStale
		}
		return nil, invalidClient("no AppRole method is enabled at the approle_mount of sys/grove/oauth2/config")
	}
	auth, err := login("auth/"+mount+"/login", map[string]any{"role_id": id, "secret_id": secret})
	if isFinalRefusal(err) {
		return nil, invalidClient(apierror.From(err).Error())
	}
	return auth, err
}

// CompletedLogin returns the token in the response to a login, and refuses a login that needs a second step.
func CompletedLogin(rs *wire.Response, err error) (*wire.Auth, error) {
	if err != nil {
		return nil, err
	}
	if rs.Auth.MFARequirement != nil {
		return nil, passcode.Denied("the login needs an MFA passcode, and OAuth2 has no second step: " +
			"send it in the header X-Vault-MFA")
	}
	return rs.Auth, nil
}

// limitAudience gives the token of the grant the audience that the request names, if any.
func limitAudience(rq *request.Context) error {
	audience, err := parseTargets(rq.Input.Data, rq.Input.HTTP.URL.Query())
	if err != nil || len(audience) == 0 {
		return err
	}
	if request.ConstraintsFeature.Missing(rq.Node) {
		return newError(http.StatusBadRequest, "invalid_target", request.ConstraintsFeature.Refusal().Error())
	}
	rq.Input.Exchange = &request.Exchange{Constraints: token.Constraints{Audience: audience}}
	return nil
}

// takeCredentials returns the client credentials, and removes them from the body.
func takeCredentials(rq *request.Context) (id, secret string, err error) {
	id, secret, err = readCredentials(rq)
	delete(rq.Input.Data, "client_id")
	delete(rq.Input.Data, "client_secret")
	return id, secret, err
}

// readCredentials returns the client credentials (RFC 6749, 2.3.1). Some libraries send them both ways,
// which is accepted if they are equal.
func readCredentials(rq *request.Context) (id, secret string, err error) {
	form := engine.Values(rq.Input.Data)
	formID, formSecret := form.Text("client_id"), form.Text("client_secret")
	if len(rq.Input.HTTP.Header["Authorization"]) > 1 {
		return "", "", errTwoMethods
	}
	user, password, ok := rq.Input.HTTP.BasicAuth()
	if !ok {
		return formID, formSecret, nil
	}
	id, idErr := url.QueryUnescape(user)
	secret, secretErr := url.QueryUnescape(password)
	switch {
	case idErr != nil || secretErr != nil || !utf8.ValidString(id) || !utf8.ValidString(secret):
		return "", "", invalidClient("the client ID and secret must be form-encoded UTF-8")
	case cmp.Or(formID, id) != id || cmp.Or(formSecret, secret) != secret:
		return "", "", errTwoMethods
	}
	return id, secret, nil
}
