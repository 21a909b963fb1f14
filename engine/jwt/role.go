package jwt

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
)

// role is the stored form of a role.
type role struct {
	engine.TokenParams
	Deprecated engine.DeprecatedParams `json:"old,omitzero"`
	Type       string                  `json:"role_type"`
	Bounds     bounds                  `json:"bounds"`
	Leeways    leeways                 `json:"leeways,omitzero"`
	Identity   identity                `json:"identity"`
	Browser    browserConfig           `json:"browser"`
	// UnverifiedCNF admits a JWT whose claim cnf has only methods that Grove cannot verify.
	UnverifiedCNF bool `json:"allow_unverified_cnf,omitempty"`
}

const (
	// unverifiedCNFField is the request field of role.UnverifiedCNF. Vault lacks it, so a read shows it
	// only if it is set.
	unverifiedCNFField = "allow_unverified_cnf"
	// unverifiedCNFVersion is the cluster version from which all nodes know that field. An earlier node
	// would refuse the logins, and drop the field when it changes the role.
	unverifiedCNFVersion = 10
)

// Values of role_type.
const (
	typeJWT  = "jwt"
	typeOIDC = "oidc"
)

// bounds holds the claim values that a role requires.
type bounds struct {
	Audiences []string `json:"bound_audiences"`
	Subject   string   `json:"bound_subject,omitempty"`
	Type      string   `json:"bound_claims_type"` // boundString or boundGlob
	Claims    claims   `json:"bound_claims"`
}

// Values of bound_claims_type.
const (
	boundString = "string"
	boundGlob   = "glob"
)

// identity selects the claims that provide the user name, the groups and the metadata.
type identity struct {
	User     string            `json:"user_claim"`
	Pointer  bool              `json:"user_claim_json_pointer,omitempty"`
	Groups   string            `json:"groups_claim,omitempty"`
	Mappings map[string]string `json:"claim_mappings"`
}

// browserConfig holds a role's settings for OIDC browser logins.
type browserConfig struct {
	Scopes    []string      `json:"oidc_scopes"`
	Redirects []string      `json:"allowed_redirect_uris"`
	Verbose   bool          `json:"verbose_oidc_logging,omitempty"`
	MaxAge    time.Duration `json:"max_age,omitempty"`
}

func roleName(rq *engine.Request) string { return strings.ToLower(rq.Text("name")) }

// loadRole returns the named role, or nil if it does not exist.
func loadRole(rq *engine.Request, name string) (*role, error) {
	return engine.LoadOrNil(rq.Storage, "role/"+name, new(role))
}

func readRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq, roleName(rq))
	if r == nil {
		return nil, cmp.Or(err, engine.ErrNotFound)
	}
	data := map[string]any{
		"role_type": r.Type, "expiration_leeway": engine.Whole(r.Leeways.Expiration),
		"not_before_leeway": engine.Whole(r.Leeways.NotBefore),
		"clock_skew_leeway": engine.Whole(r.Leeways.Skew), "bound_audiences": r.Bounds.Audiences,
		"bound_subject":     r.Bounds.Subject,
		"bound_claims_type": r.Bounds.Type, "bound_claims": r.Bounds.Claims, "claim_mappings": r.Identity.Mappings,
		"user_claim":              r.Identity.User,
		"user_claim_json_pointer": r.Identity.Pointer, "groups_claim": r.Identity.Groups,
		"allowed_redirect_uris": r.Browser.Redirects,
		"oidc_scopes":           r.Browser.Scopes, "verbose_oidc_logging": r.Browser.Verbose,
		"max_age": engine.Whole(r.Browser.MaxAge),
	}
	if r.UnverifiedCNF {
		data[unverifiedCNFField] = true
	}
	r.Show(data)
	r.Deprecated.Show(data)
	return &engine.Response{Data: data}, nil
}

// writeRole creates or updates a role. Unlike other fields, role_type and bound_claims_type revert
// to their defaults if they are omitted.
func writeRole(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := loadRole(rq, roleName(rq))
	if err != nil {
		return nil, err
	}
	if r == nil {
		r = new(role)
	}
	for _, applyFields := range []func(engine.Values) error{
		r.applyType, r.Update, func(v engine.Values) error { return r.Deprecated.Update(v, &r.TokenParams) },
		r.applyLeeways, r.Bounds.applyFields, r.Identity.applyFields, r.Browser.applyFields, r.validate,
	} {
		if err := applyFields(rq.Values); err != nil {
			return nil, err
		}
	}
	engine.Set(rq.Values, unverifiedCNFField, &r.UnverifiedCNF)
	if rq.Boolean(unverifiedCNFField) && rq.SupportsVersion != nil && !rq.SupportsVersion(unverifiedCNFVersion) {
		return nil, engine.Invalid("%s needs cluster version %d: finish the upgrade of all servers first",
			unverifiedCNFField, unverifiedCNFVersion)
	}
	if err := r.CheckTTLs("ttl should not be greater than max ttl"); err != nil {
		return nil, err
	}
	if limit := rq.Mount.MaxTTL; r.Period > limit {
		return nil, engine.Invalid("'period' of %q is greater than the backend's maximum lease TTL of %q",
			r.Period, limit)
	}
	rs := &engine.Response{}
	if r.MaxTTL > rq.Mount.MaxTTL {
		rs.Warnings = append(rs.Warnings,
			"token max ttl is greater than the system or backend mount's maximum TTL value; "+
				"issued tokens' max TTL value will be truncated")
	}
	if r.Browser.Verbose {
		rs.Warnings = append(rs.Warnings,
			"verbose_oidc_logging is stored but has no effect: this server never logs tokens or their claims")
	}
	return rs, rq.Storage.Save("role/"+roleName(rq), r)
}

func (r *role) applyType(v engine.Values) error {
	r.Type = cmp.Or(v.Text("role_type"), typeOIDC)
	if r.Type != typeJWT && r.Type != typeOIDC {
		return engine.Invalid("invalid 'role_type': %s: 'jwt' and 'oidc' are allowed", r.Type)
	}
	return nil
}

func (r *role) applyLeeways(v engine.Values) error {
	engine.Set(v, "expiration_leeway", &r.Leeways.Expiration)
	engine.Set(v, "not_before_leeway", &r.Leeways.NotBefore)
	engine.Set(v, "clock_skew_leeway", &r.Leeways.Skew)
	return nil
}

func (b *bounds) applyFields(v engine.Values) error {
	engine.Set(v, "bound_audiences", &b.Audiences)
	engine.Set(v, "bound_subject", &b.Subject)
	b.Type = cmp.Or(v.Text("bound_claims_type"), boundString)
	if b.Type != boundString && b.Type != boundGlob {
		return engine.Invalid("invalid 'bound_claims_type': %s: 'string' and 'glob' are allowed", b.Type)
	}
	if v.Has("bound_claims") {
		b.Claims = v.Object("bound_claims")
	}
	return b.validate()
}

// validate rejects bound values that can never match a claim.
func (b *bounds) validate() error {
	for _, name := range sortedNames(b.Claims) {
		values, ok := asList(b.Claims[name])
		if !ok {
			return engine.Invalid("claim is not a string or list: %v", b.Claims[name])
		}
		for _, v := range values {
			if _, isText := v.(string); !isText && b.Type == boundGlob {
				return engine.Invalid("claim is not a string: %v", v)
			}
		}
	}
	return nil
}

func (i *identity) applyFields(v engine.Values) error {
	if v.Has("claim_mappings") {
		i.Mappings = v.Pairs("claim_mappings")
		if err := checkMappings(i.Mappings); err != nil {
			return err
		}
	}
	engine.Set(v, "user_claim", &i.User)
	engine.Set(v, "user_claim_json_pointer", &i.Pointer)
	engine.Set(v, "groups_claim", &i.Groups)
	if i.User == "" {
		return engine.Invalid("a user claim must be defined on the role")
	}
	return nil
}

// roleMetadata is the key under which a token's metadata names the role.
const roleMetadata = "role"

func checkMappings(mappings map[string]string) error {
	targets := slices.Sorted(maps.Values(mappings))
	for i, t := range targets {
		switch {
		case t == roleMetadata:
			return engine.Invalid("metadata key %q is reserved and may not be a mapping destination", t)
		case i > 0 && targets[i-1] == t:
			return engine.Invalid("multiple keys are mapped to metadata key %q", t)
		}
	}
	return nil
}

func (b *browserConfig) applyFields(v engine.Values) error {
	engine.Set(v, "oidc_scopes", &b.Scopes)
	engine.Set(v, "allowed_redirect_uris", &b.Redirects)
	engine.Set(v, "verbose_oidc_logging", &b.Verbose)
	engine.Set(v, "max_age", &b.MaxAge)
	return nil
}

// validate rejects a role without restrictions. A JWT role needs a bound constraint. An OIDC role
// needs only redirect URIs, because ID tokens are already bound to the client ID.
func (r *role) validate(engine.Values) error {
	switch {
	case r.Type == typeOIDC && len(r.Browser.Redirects) == 0:
		return engine.Invalid("'allowed_redirect_uris' must be set if 'role_type' is 'oidc' or unspecified.")
	case r.Type == typeJWT && len(r.Bounds.Audiences) == 0 && len(r.BoundCIDRs) == 0 && r.Bounds.Subject == "" &&
		len(r.Bounds.Claims) == 0:
		return engine.Invalid("must have at least one bound constraint when creating/updating a role")
	}
	return nil
}

func sortedNames(m claims) []string { return slices.Sorted(maps.Keys(m)) }
