package kubernetes

import (
	"cmp"
	"context"
	"maps"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// dummyRole stands in for an unknown role. It matches no service account.
var dummyRole = new(role)

// login has Kubernetes review the token, and only then checks the service account against the role.
// The review also runs for an unknown role, so that failures reveal nothing about roles.
func (m *method) login(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	name, text := rq.Text("role"), rq.Text("jwt")
	switch {
	case name == "":
		return nil, engine.Invalid("missing role")
	case text == "":
		return nil, engine.Invalid("missing jwt")
	}
	c, err := loadConfig(rq)
	if c == nil {
		return nil, cmp.Or(err, engine.Invalid("could not load backend configuration: write config first"))
	}
	keys, err := c.publicKeys()
	if err != nil {
		return nil, err
	}
	leave, err := rq.AwaitTeamCPU(ctx)
	if err != nil {
		return nil, err
	}
	tokenClaims, err := func() (*claims, error) {
		defer leave()
		return c.parseToken(text, keys, rq.RealNow())
	}()
	if err != nil {
		return nil, engine.ErrForbidden
	}
	return m.loginWithRole(ctx, rq, c, name, text, tokenClaims)
}

// ResolveRole implements engine.RoleResolver.
func (*method) ResolveRole(rq *engine.Request) string { return rq.Text("role") }

// loginWithRole reviews a parsed token and checks its service account against the named role.
func (m *method) loginWithRole(
	ctx context.Context, rq *engine.Request, c *config, name, text string, tokenClaims *claims,
) (*engine.Response, error) {
	r, err := loadRole(rq.Storage, name)
	if err != nil {
		return nil, err
	}
	r = cmp.Or(r, dummyRole)
	sa, err := m.authenticate(ctx, rq, c, r, text, tokenClaims)
	if err == nil && sa != nil {
		err = r.spendOnNames(rq.MatchBudget(), sa)
	}
	switch {
	case err != nil:
		return nil, err
	case sa == nil, !r.allows(sa.Name, tokenClaims.Audience), !engine.AddressAllowed(r.BoundCIDRs, rq.Client.Address):
		return nil, engine.ErrForbidden
	}
	switch ok, err := m.allowsNamespace(ctx, rq, c, r, sa.Namespace); {
	case err != nil:
		return nil, err
	case !ok:
		return nil, engine.ErrForbidden
	}
	l := r.newLogin(sa, name)
	l.JWT = text
	return &engine.Response{Login: l}, nil
}

// authenticate returns the service account of a token. It returns nil if the review rejects the
// token or names a different account than the token's claims.
func (m *method) authenticate(
	ctx context.Context, rq *engine.Request, c *config, r *role, text string, tokenClaims *claims,
) (*account, error) {
	s, reviewer, err := m.apiServer(ctx, rq, c)
	if err != nil {
		return nil, err
	}
	audiences := []string(tokenClaims.Audience)
	if r.Audience != "" {
		audiences = []string{r.Audience}
	}
	sa, err := reviewToken(ctx, s, reviewer, text, audiences)
	if err != nil || sa == nil {
		return nil, err
	}
	claimed := tokenClaims.account()
	sa.Secret = claimed.Secret
	if *sa != claimed {
		return nil, nil
	}
	return sa, nil
}

func (r *role) newLogin(a *account, name string) *engine.Login {
	alias := a.UID
	if r.AliasName == aliasName {
		alias = a.Namespace + "/" + a.Name
	}
	ofAccount := map[string]string{
		"service_account_uid": a.UID, "service_account_name": a.Name, "service_account_namespace": a.Namespace,
		"service_account_secret_name": a.Secret,
	}
	meta := maps.Clone(ofAccount)
	meta["role"] = name
	return &engine.Login{
		TokenParams: r.TokenParams, Alias: alias, AliasData: ofAccount,
		DisplayName: a.Namespace + "-" + a.Name, Metadata: meta, Data: name,
	}
}

// Renew implements engine.Method. The role must still exist, and its current TTLs apply.
func (m *method) Renew(_ context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	r, err := loadRole(rq.Storage, rec.Login.Data)
	if r == nil {
		return engine.RenewalTTLs{}, cmp.Or(err, engine.Invalid("role %q does not exist during renewal", rec.Login.Data))
	}
	return r.RenewalTTLs(), nil
}

// StoredTTLs returns the TTLs that a renewal would have, without asking another system.
func (m *method) StoredTTLs(ctx context.Context, rq *engine.Request, rec *token.Record) (engine.RenewalTTLs, error) {
	return m.Renew(ctx, rq, rec)
}

// spendOnNames precedes the matching of an account. A team's server may report names of any length.
func (r *role) spendOnNames(budget *engine.MatchBudget, sa *account) error {
	return cmp.Or(budget.Spend("bound_service_account_names", r.Names, []string{sa.Name}),
		budget.Spend("bound_service_account_namespaces", r.Namespaces, []string{sa.Namespace}))
}
