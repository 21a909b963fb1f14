package jwt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/idtoken"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/fsm/lockout"
	"github.com/tokengrove/grove/fsm/token"
)

// login authenticates a JWT. It verifies the signature before it loads the role, so that a client
// without a token from a trusted issuer learns nothing about roles.
func (m *method) login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	c, err := loadConfig(rq)
	if c == nil {
		return nil, cmp.Or(err, engine.Invalid("could not load configuration"))
	}
	name, text := requestedRole(rq, c), strings.TrimSpace(rq.Text("jwt"))
	switch {
	case name == "":
		return nil, errNoRole
	case text == "":
		return nil, engine.Invalid("missing token")
	}
	keys, err := m.keySet(rq.Outside, c)
	if err != nil {
		return nil, engine.Invalid("error configuring token validator: %v", err)
	}
	t, err := verify(withTurns(ctx, rq), keys, text, c.algorithms(allAlgorithms))
	if err != nil {
		return nil, badRequest("error validating token: ", err)
	}
	r, err := requireRole(rq, name)
	switch {
	case err != nil:
		return nil, err
	case r.Type == typeOIDC:
		return nil, engine.Invalid("role with oidc role_type is not allowed")
	case !engine.AddressAllowed(r.BoundCIDRs, rq.Client.Address):
		return nil, engine.ErrForbidden
	}
	if err := r.validateJWT(t.claims, c.BoundIssuer, rq.RealNow()); err != nil {
		return nil, engine.Invalid("error validating token: %v", err)
	}
	if aud, _ := t.audience(); len(r.Bounds.Audiences) == 0 && len(aud) > 0 {
		return nil, engine.Invalid("audience claim found in JWT but no audiences bound to the role")
	}
	rs, err := r.loginResponse(ctx, rq, name, t.claims)
	if err != nil {
		return nil, err
	}
	rs.Login.SharedAlias, rs.Login.JWT = t.text("sub") != rs.Login.Alias, text
	return rs, r.bindToConfirmation(rs.Login, t.claims)
}

// bindToConfirmation gives a login the binding in the claim "cnf" (RFC 8705, 3.1), if there is one.
func (r *role) bindToConfirmation(l *engine.Login, c claims) error {
	if c["cnf"] == nil {
		return nil
	}
	methods, _ := c["cnf"].(map[string]any)
	thumbprint, namesCertificate := methods["x5t#S256"]
	if !namesCertificate {
		if r.UnverifiedCNF {
			return nil
		}
		return engine.Invalid("the JWT has the claim cnf, and Grove can verify only the method x5t#S256: "+
			"set %s=true on the role to admit the JWT without proof of its key", unverifiedCNFField)
	}
	if l.Thumbprint, _ = thumbprint.(string); l.Thumbprint == "" {
		return engine.Invalid("the x5t#S256 in the JWT's claim cnf is not the thumbprint of a certificate")
	}
	l.BindCertificate = true
	return nil
}

var errNoRole = engine.Invalid("missing role")

// ResolveRole implements engine.RoleResolver. An OIDC login counts for its role when it starts.
func (*method) ResolveRole(rq *engine.Request) string {
	c, _ := loadConfig(rq) // the login reports an error
	if c == nil || rq.Path == "oidc/callback" {
		return ""
	}
	return requestedRole(rq, c)
}

// requestedRole returns the role name of the request, or else the default role, which may be empty.
func requestedRole(rq *engine.Request, c *config) string {
	return cmp.Or(strings.ToLower(rq.Text("role")), c.DefaultRole)
}

// requireRole loads a role and fails if it does not exist.
func requireRole(rq *engine.Request, name string) (*role, error) {
	r, err := loadRole(rq, name)
	if err == nil && r == nil {
		err = engine.Invalid("role %q could not be found", name)
	}
	return r, err
}

// badRequest converts err to a 400. It returns context errors and errors that already have a code
// unchanged.
func badRequest(prefix string, err error) error {
	var coded *fsm.Error
	if errors.As(err, &coded) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return err
	}
	return engine.Invalid("%s%s", prefix, truncate(err.Error()))
}

// maxQuotedText is the maximum number of bytes of external text in an error message.
const maxQuotedText = 400

func truncate(s string) string {
	if len(s) > maxQuotedText {
		return strings.ToValidUTF8(s[:maxQuotedText], "") + "…"
	}
	return s
}

// loginResponse checks verified claims against the role and builds the login.
func (r *role) loginResponse(ctx context.Context, rq *engine.Request, name string, c claims) (*engine.Response, error) {
	leave, err := rq.AwaitTeamCPU(ctx) // a team chooses the number of patterns and of claims
	if err != nil {
		return nil, err
	}
	defer leave()
	user, err := r.Identity.user(c)
	if err != nil {
		return nil, engine.Invalid("%v", err)
	}
	meta, err := c.toMetadata(r.Identity.Mappings)
	if err != nil {
		return nil, engine.Invalid("%v", err)
	}
	meta[roleMetadata] = name
	groups, err := r.Identity.groups(c)
	if err != nil {
		return nil, engine.Invalid("%v", err)
	}
	if budget := rq.MatchBudget(); r.Bounds.Type == boundGlob && !budget.Unlimited {
		if err := c.spendOnGlobs(budget, r.Bounds.Claims); err != nil {
			return nil, err
		}
	}
	if err := c.checkBound(r.Bounds.Claims, r.Bounds.Type == boundGlob); err != nil {
		return nil, engine.Invalid("error validating claims: %v", err)
	}
	var account string
	if rq.Path == "oidc/callback" { // the roles of one provider may take the alias from different claims
		issuer := strings.TrimPrefix(c.text("iss"), "https://") // Google may omit the scheme
		account = "oidc " + issuer + " " + c.text("sub")
	}
	return &engine.Response{Login: &engine.Login{
		TokenParams: r.TokenParams, Alias: user, AliasData: meta, Groups: groups, GroupSource: r.Identity.groupSource(),
		DisplayName: user, Metadata: meta, Data: name, TrailClaim: c.text(idtoken.TrailClaim), Account: account,
	}}, nil
}

// user returns the user name from the claim that user_claim selects.
func (i *identity) user(c claims) (string, error) {
	v := c[i.User]
	if i.Pointer {
		v = c.lookup(i.User)
	}
	if v == nil {
		return "", fmt.Errorf("claim %q not found in token", i.User)
	}
	name, ok := v.(string)
	switch {
	case !ok:
		return "", fmt.Errorf("claim %q could not be converted to string", i.User)
	case name == "" || len(name) > lockout.MaxAlias:
		return "", fmt.Errorf("claim %q has %d bytes: a user name must have 1 to %d",
			i.User, len(name), lockout.MaxAlias)
	}
	return name, nil
}

// groups returns the names in the role's groups_claim. If the role has one, it must be present.
func (i *identity) groups(c claims) ([]string, error) {
	if i.Groups == "" {
		return nil, nil
	}
	v := c.lookup(i.Groups)
	if v == nil {
		return nil, fmt.Errorf("failed to fetch groups: %q claim not found in token", i.Groups)
	}
	names, ok := asStrings(v)
	if !ok {
		return nil, fmt.Errorf("%q claim could not be converted to string list", i.Groups)
	}
	return names, nil
}

// groupSource returns the role's groups_claim as a JSON pointer, so that both spellings of a claim
// are one source.
func (i *identity) groupSource() string {
	switch {
	case i.Groups == "":
		return engine.NoGroupSource
	case strings.HasPrefix(i.Groups, "/"):
		return i.Groups
	}
	return "/" + strings.ReplaceAll(strings.ReplaceAll(i.Groups, "~", "~0"), "/", "~1")
}

// Renew implements engine.Method. The role must still exist, and its current TTLs apply.
func (m *method) Renew(_ context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	r, err := loadRole(rq, rec.Login.Data)
	if r == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.Invalid("role %s does not exist during renewal", rec.Login.Data))
	}
	return r.RenewalTTLs(), nil
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (m *method) StoredTTLs(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	return m.Renew(ctx, rq, rec)
}
