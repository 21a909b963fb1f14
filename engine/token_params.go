package engine

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// TokenParams are the token settings common to all users and roles. To support them, embed
// TokenParams in the stored type, add TokenGroup to the schema, and call Update and Show.
type TokenParams struct {
	Policies    []string      `json:"token_policies,omitempty"`
	TTL         time.Duration `json:"token_ttl,omitempty"`
	MaxTTL      time.Duration `json:"token_max_ttl,omitempty"`
	ExplicitMax time.Duration `json:"token_explicit_max_ttl,omitempty"`
	Period      time.Duration `json:"token_period,omitempty"`
	NumUses     uint32        `json:"token_num_uses,omitempty"`
	BoundCIDRs  []string      `json:"token_bound_cidrs,omitempty"`
	NoDefault   bool          `json:"token_no_default_policy,omitempty"`
	Type        string        `json:"token_type,omitempty"` // "": default
	// AliasMetadata is added to the custom metadata of the alias by each login.
	AliasMetadata map[string]string `json:"alias_metadata,omitempty"`
	// BindCertificate binds each token to the client certificate of its login.
	BindCertificate bool `json:"token_bind_certificate,omitempty"`
}

// BindCertificateField is the request field of TokenParams.BindCertificate. Vault lacks it, so a read
// shows it only if it is set.
const BindCertificateField = "token_bind_certificate"

// TokenGroup defines the request fields of TokenParams.
var TokenGroup = Group{Title: "Issued tokens", Fields: []Field{
	{Name: "token_policies", Kind: Strings,
		Help: "Policies that each token gets."},
	{Name: "token_ttl", Kind: Seconds,
		Help: "Lifetime of a new or renewed token. Defaults to that of the mount."},
	{Name: "token_max_ttl", Kind: Seconds,
		Help: "Lifetime that renewals cannot exceed. Defaults to that of the mount."},
	{Name: "token_explicit_max_ttl", Kind: Seconds,
		Help: "Hard limit of the lifetime, which also applies to periodic tokens."},
	{Name: "token_period", Kind: Seconds,
		Help: "Makes tokens periodic: they live as long as they are renewed within this time."},
	{Name: "token_num_uses", Kind: Integer,
		Help: "Number of requests that a token can make. Unlimited by default."},
	{Name: "token_bound_cidrs", Kind: Strings,
		Help: "Networks from which tokens can be used, such as 10.0.0.0/8."},
	{Name: BindCertificateField, Kind: Boolean,
		Help: "Each token works only with the key of the client certificate for which it was issued."},
	{Name: "token_no_default_policy", Kind: Boolean,
		Help: "Tokens do not get the default policy automatically."},
	{Name: "token_type", Kind: Text, Default: "default", Choices: []string{"default", "service", "batch"},
		Help: "Batch tokens are not stored, and cannot be renewed or revoked individually."},
}}

// TokenCompat returns the Schema.Compat for TokenParams and the named DeprecatedParams. Each login
// method names those that its Vault counterpart accepts.
func TokenCompat(deprecated ...string) Fields {
	return deprecatedFields.Only(deprecated...).With(Fields{"alias_metadata": Pairs})
}

const maxUses = 1<<31 - 1

// Update applies the fields in v. The order of checks and the error messages match Vault's.
func (p *TokenParams) Update(v Values) error {
	if v.Has("token_bound_cidrs") {
		var err error
		if p.BoundCIDRs, err = ParseCIDRs(v.Strings("token_bound_cidrs")); err != nil {
			return Invalid("%v", err)
		}
	}
	Set(v, "token_explicit_max_ttl", &p.ExplicitMax)
	Set(v, "token_max_ttl", &p.MaxTTL)
	Set(v, "token_period", &p.Period)
	Set(v, "token_ttl", &p.TTL)
	Set(v, "token_no_default_policy", &p.NoDefault)
	Set(v, BindCertificateField, &p.BindCertificate)
	Set(v, "token_policies", &p.Policies)
	Set(v, "alias_metadata", &p.AliasMetadata)
	return p.updateTypeAndUses(v)
}

func (p *TokenParams) updateTypeAndUses(v Values) error {
	if v.Has("token_type") {
		switch t := v.Text("token_type"); t {
		case "", "default":
			p.Type = ""
		case "service", "batch", "default-service", "default-batch":
			p.Type = strings.TrimPrefix(t, "default-") // only mounts have default types
		default:
			return Invalid("invalid 'token_type' value %q: default, service, batch, "+
				"default-service and default-batch are allowed", t)
		}
	}
	if v.Has("token_num_uses") {
		var err error
		if p.NumUses, err = parseNumUses(v, "token_num_uses"); err != nil {
			return err
		}
	}
	switch {
	case p.Type == "batch" && p.Period != 0:
		return Invalid("'token_type' cannot be 'batch' or 'default_batch' when set to generate periodic tokens")
	case p.Type == "batch" && p.NumUses != 0:
		return Invalid(
			"'token_type' cannot be 'batch' or 'default_batch' when set to generate tokens with limited use count")
	}
	return p.CheckTTLs("'token_ttl' cannot be greater than 'token_max_ttl'")
}

// parseNumUses validates a field that limits the uses of a token.
func parseNumUses(v Values, name string) (uint32, error) {
	n := v.Integer(name)
	switch {
	case n < 0:
		return 0, Invalid("'%s' cannot be negative", name)
	case n > maxUses:
		return 0, Invalid("field %s: at most %d uses are allowed", name, maxUses)
	}
	return uint32(n), nil
}

// CheckTTLs returns a 400 error with the given text if TTL exceeds MaxTTL.
func (p *TokenParams) CheckTTLs(text string) error {
	if p.TTL > 0 && p.MaxTTL > 0 && p.TTL > p.MaxTTL {
		return Invalid("%s", text)
	}
	return nil
}

// Show adds the parameters to the data of a read response.
func (p *TokenParams) Show(data map[string]any) {
	kind := cmp.Or(p.Type, "default")
	meta := p.AliasMetadata
	if meta == nil {
		meta = map[string]string{}
	}
	maps.Copy(data, map[string]any{
		"token_policies": OrEmpty(p.Policies), "token_ttl": Whole(p.TTL), "token_max_ttl": Whole(p.MaxTTL),
		"token_explicit_max_ttl": Whole(p.ExplicitMax),
		"token_period":           Whole(p.Period), "token_num_uses": p.NumUses,
		"token_bound_cidrs":       OrEmpty(p.BoundCIDRs),
		"token_no_default_policy": p.NoDefault,
		"token_type":              kind, "alias_metadata": meta,
	})
	if p.BindCertificate {
		data[BindCertificateField] = true
	}
}

// RenewalTTLs returns the TTLs that apply to a renewal.
func (p *TokenParams) RenewalTTLs() RenewalTTLs {
	return RenewalTTLs{TTL: p.TTL, MaxTTL: p.MaxTTL, Period: p.Period, ExplicitMax: p.ExplicitMax}
}

// Whole returns d in whole seconds, the API's unit for durations.
func Whole(d time.Duration) int64 { return int64(d / time.Second) }

// OrEmpty replaces a nil list with an empty one, so that it is encoded as [] instead of null.
func OrEmpty(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

// DeprecatedParams holds parameters that were set under their deprecated names. They are stored
// separately because a read returns those names only if they were used. If a request has both
// names, the current one wins.
type DeprecatedParams struct {
	Policies   []string      `json:"policies,omitempty"`
	TTL        time.Duration `json:"ttl,omitempty"`
	MaxTTL     time.Duration `json:"max_ttl,omitempty"`
	Period     time.Duration `json:"period,omitempty"`
	BoundCIDRs []string      `json:"bound_cidrs,omitempty"`
	NumUses    uint32        `json:"num_uses,omitempty"`
}

// deprecatedFields are the request fields of DeprecatedParams.
var deprecatedFields = Fields{
	"policies": Strings, "ttl": Seconds, "max_ttl": Seconds, "period": Seconds, "bound_cidrs": Strings,
	"num_uses": Integer,
}

// Only returns the subset of f with the given names.
func (f Fields) Only(names ...string) Fields {
	out := Fields{}
	for _, n := range names {
		out[n] = f[n]
	}
	return out
}

// Update applies the deprecated fields in v to both o and p. Call it after p.Update. Some of
// Vault's methods then check the TTLs again with their own message; see TokenParams.CheckTTLs.
func (o *DeprecatedParams) Update(v Values, p *TokenParams) error {
	if useDeprecated(v, "policies", &o.Policies, &p.Policies) {
		o.Policies = ParsePolicies(v.Strings("policies"))
		p.Policies = o.Policies
	}
	if useDeprecated(v, "bound_cidrs", &o.BoundCIDRs, &p.BoundCIDRs) {
		cidrs, err := ParseCIDRs(v.Strings("bound_cidrs"))
		if err != nil {
			return Invalid("%v", err)
		}
		o.BoundCIDRs, p.BoundCIDRs = cidrs, cidrs
	}
	// order: the fields are independent
	for name, to := range map[string][2]*time.Duration{
		"ttl": {&o.TTL, &p.TTL}, "max_ttl": {&o.MaxTTL, &p.MaxTTL}, "period": {&o.Period, &p.Period},
	} {
		if useDeprecated(v, name, to[0], to[1]) {
			*to[0], *to[1] = v.Seconds(name), v.Seconds(name)
		}
	}
	if useDeprecated(v, "num_uses", &o.NumUses, &p.NumUses) {
		n, err := parseNumUses(v, "num_uses")
		if err != nil {
			return err
		}
		o.NumUses, p.NumUses = n, n
	}
	return nil
}

// useDeprecated reports whether a field was sent only under its deprecated name. If both names were
// sent, it copies *current to *old. If only the current name was sent, it clears *old.
func useDeprecated[T any](v Values, name string, old, current *T) bool {
	switch isNew, isOld := v.Has("token_"+name), v.Has(name); {
	case !isNew:
		return isOld
	case isOld:
		*old = *current
	default:
		var zero T
		*old = zero
	}
	return false
}

// Show adds the deprecated parameters that are set to the data of a read response.
func (o *DeprecatedParams) Show(data map[string]any) {
	if len(o.Policies) > 0 {
		data["policies"] = o.Policies
	}
	if len(o.BoundCIDRs) > 0 {
		data["bound_cidrs"] = o.BoundCIDRs
	}
	// order: fills a map
	for name, d := range map[string]time.Duration{"ttl": o.TTL, "max_ttl": o.MaxTTL, "period": o.Period} {
		if d > 0 {
			data[name] = Whole(d)
		}
	}
	if o.NumUses > 0 {
		data["num_uses"] = o.NumUses
	}
}

// ParsePolicies trims, lower-cases, sorts and deduplicates policy names.
func ParsePolicies(names []string) []string {
	out := []string{}
	for _, n := range names {
		if n = strings.ToLower(strings.TrimSpace(n)); n != "" {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// SamePolicies reports whether two lists hold the same policies, ignoring "default".
func SamePolicies(a, b []string) bool {
	plain := func(names []string) []string {
		return slices.DeleteFunc(ParsePolicies(names), func(n string) bool { return n == "default" })
	}
	return slices.Equal(plain(a), plain(b))
}
