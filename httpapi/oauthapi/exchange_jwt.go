package oauthapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/httpapi/apierror"
	"github.com/tokengrove/grove/httpapi/request"
	"github.com/tokengrove/grove/httpapi/wire"
)

// jwtMethods are the types of login methods that take the fields jwt and role.
var jwtMethods = []string{"jwt", "oidc", "kubernetes"}

// maxJWTLifetime keeps a distant exp from overflowing a deadline.
const maxJWTLifetime = 100 * 365 * 24 * time.Hour

// logIn exchanges a JWT.
func (x *exchange) logIn() (*wire.Response, error) {
	if err := x.inheritFromJWT(); err != nil {
		return nil, err
	}
	path := "auth/" + strings.TrimPrefix(strings.Trim(cmp.Or(x.form.mount, "jwt"), "/"), "auth/") + "/"
	if mt := x.rq.Scope().MountOf(path); mt.Path != path || !slices.Contains(jwtMethods, mt.Type) {
		return nil, apierror.BadRequest("no JWT or Kubernetes login method is enabled at %.100s: "+
			"name one with the parameter mount", path)
	}
	rs, done, err := x.serve(nil, request.Input{
		Path: path + "login", Exchange: &x.terms,
		Data: map[string]any{"jwt": x.form.subject, "role": strings.ToValidUTF8(x.form.role, "?")},
	})
	auth, err := CompletedLogin(rs, err)
	if err != nil {
		return nil, refuseParameter("subject_token", done, err)
	}
	return x.respond(auth.ClientToken, auth.LeaseDuration, auth.Policies), nil
}

// inheritFromJWT gives the result the end and the binding of the JWT. The login verifies these claims.
func (x *exchange) inheritFromJWT() error {
	var claims struct {
		Expiry       float64 `json:"exp"`
		Confirmation *struct {
			Thumbprint string `json:"x5t#S256"`
		} `json:"cnf"`
	}
	_, rest, _ := strings.Cut(x.form.subject, ".")
	encoded, _, _ := strings.Cut(rest, ".")
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(encoded, "="))
	if err != nil || json.Unmarshal(payload, &claims) != nil || strings.HasPrefix(x.form.subject, "{") {
		return apierror.BadRequest("subject_token is no JWT: a Grove token has the subject_token_type %s", accessTokenType)
	}
	if claims.Expiry != 0 {
		latest := x.rq.Clock().RealNow().Add(maxJWTLifetime).Unix()
		x.terms.End = time.Unix(int64(min(max(claims.Expiry, 0), float64(latest))), 0)
	}
	if claims.Confirmation == nil {
		return nil
	}
	presented := request.ClientCertificate(x.rq.Input.HTTP)
	if presented.IsZero() || presented.Thumbprint != claims.Confirmation.Thumbprint {
		return apierror.BadRequest("subject_token has the claim cnf: connect with the client certificate of its x5t#S256")
	}
	x.terms.Constraints.Binding = presented
	return nil
}
