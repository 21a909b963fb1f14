package idtoken

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/selector"
	"github.com/tokengrove/grove/fsm/filter"
	"github.com/tokengrove/grove/fsm/token"
)

// maxClaimBytes bounds the sum of the values that a template inserts, because it can repeat a large one. It is
// enough for the IDs and names of some 10,000 groups.
const maxClaimBytes = 1 << 20

// Role defines the audience, lifetime and additional claims of identity tokens.
type Role struct {
	Key      string        `json:"key"`
	ClientID string        `json:"client_id"`
	Template string        `json:"template"`
	TTL      time.Duration `json:"ttl"`
	// EntitySelectors says that identity.entity.id, name and metadata stand for fields of the entity.
	// Otherwise they stand for fields of the token, as in the releases without entities.
	EntitySelectors bool `json:"entity_selectors,omitempty"`
}

var (
	reservedClaims = []string{
		"iat", "aud", "exp", "iss", "sub", "namespace", "nonce", "auth_time", "at_hash", "c_hash",
		AccessorClaim, OriginClaim, BatchClaim, TrailClaim,
	}
	placeholder = regexp.MustCompile(`\{\{[^{}"]*\}\}`)
	// entityParameters maps Vault's parameters to the fields of the token.
	entityParameters = map[string]string{
		"identity.entity.id": "token.accessor", "identity.entity.name": "token.display_name",
		"identity.entity.metadata": "token.meta",
	}
)

func invalidClientID(id string) bool {
	return id == "" || strings.ContainsFunc(id, func(r rune) bool { return r < ' ' || r > '~' })
}

// Validate checks the role against its key.
func (r *Role) Validate(k *Key) error {
	switch {
	case invalidClientID(r.ClientID):
		return engine.Invalid("client_id needs printable ASCII characters")
	case r.TTL <= 0:
		return engine.Invalid("ttl must be at least one second")
	case r.TTL > k.VerificationTTL:
		return engine.Invalid("a role's token ttl cannot be longer than the verification_ttl of the key it references")
	}
	return r.validateTemplate(reservedClaims)
}

// validateTemplate checks the syntax and the parameters of the template, and that it sets no reserved claim.
func (r *Role) validateTemplate(reserved []string) error {
	names, err := claimNames(r.Template)
	if err != nil {
		return err
	}
	for _, name := range names {
		// Some JSON decoders ignore case.
		if slices.ContainsFunc(reserved, func(other string) bool { return strings.EqualFold(name, other) }) {
			return engine.Invalid("top level key %q not allowed. Restricted keys: %s",
				name, strings.Join(reserved, ", "))
		}
	}
	_, err = r.render(&token.Record{}, noEntity{}, time.Time{})
	return err
}

// claimNames returns the sorted names of the claims that a template sets.
func claimNames(template string) ([]string, error) {
	// Each parameter is replaced by [""], which does not parse inside a string, as a key, or as the
	// whole template. The fields of a token therefore cannot change the structure of the claims.
	claims, err := parseClaims(placeholder.ReplaceAllLiteralString(template, `[""]`))
	return slices.Sorted(maps.Keys(claims)), err
}

// Claims returns the claims of an identity token for a token without an entity.
func (r *Role) Claims(rec *token.Record, issuer string, now, expiry token.Instant) (map[string]any, error) {
	return r.ClaimsWithEntity(token.Calendar{}, rec, noEntity{}, issuer, now, expiry)
}

// ClaimsWithEntity returns the claims of an identity token for rec, whose entity is e.
func (r *Role) ClaimsWithEntity(
	calendar token.Calendar, rec *token.Record, e Entity, issuer string, now, expiry token.Instant,
) (map[string]any, error) {
	custom, err := r.render(rec, e, calendar.Time(now))
	if err != nil {
		return nil, err
	}
	claims := map[string]any{
		"iss": issuer, "sub": rec.Accessor, "aud": r.ClientID, "namespace": "root",
		"iat": calendar.Time(now).Unix(), "exp": calendar.Time(expiry).Unix(),
	}
	for name, value := range custom { // order: a copy
		claims[name] = value
	}
	delete(claims, AccessorClaim) // a stored template may be older than these names
	delete(claims, OriginClaim)
	delete(claims, BatchClaim)
	delete(claims, TrailClaim)
	return claims, nil
}

// render returns the claims of the template.
func (r *Role) render(rec *token.Record, e Entity, now time.Time) (map[string]json.RawMessage, error) {
	var failure error
	size := 0
	text := placeholder.ReplaceAllStringFunc(r.Template, func(p string) string {
		if failure != nil {
			return ""
		}
		value, err := r.parameter(strings.Trim(p, "{} "), rec, e, now)
		encoded, _ := json.Marshal(value) // strings and numbers cannot fail
		if failure, size = err, size+len(encoded); size > maxClaimBytes {
			failure = engine.Invalid("the template inserts more than %d bytes: "+
				"select fewer fields of the token and its entity", maxClaimBytes)
		}
		return string(encoded)
	})
	if failure != nil {
		return nil, failure
	}
	return parseClaims(text)
}

func parseClaims(text string) (claims map[string]json.RawMessage, err error) {
	if err := json.Unmarshal([]byte(cmp.Or(text, "{}")), &claims); err != nil {
		return nil, engine.Invalid(`error parsing template JSON: want an object with unquoted parameters as values, ` +
			`such as {"team": {{token.meta.team}}}`)
	}
	return claims, nil
}

// parameter returns the value of a template parameter. Missing values are empty, never null.
func (r *Role) parameter(name string, rec *token.Record, e Entity, now time.Time) (any, error) {
	if s, ok := selector.Parse(name); ok && (r.EntitySelectors || !hasTokenMeaning(&s)) {
		return entityValue(e, &s), nil
	}
	switch cmp.Or(entityParameters[name], name) {
	case "token.accessor":
		return rec.Accessor, nil
	case "token.display_name":
		return rec.DisplayName, nil
	case "token.path":
		return rec.Path, nil
	case "token.role":
		return rec.Role, nil
	case "token.policies":
		return append([]string{}, rec.Policies...), nil
	case "token.meta":
		return maps.Collect(maps.All(rec.Meta)), nil
	case "time.now":
		return now.Unix(), nil
	}
	for _, prefix := range []string{"token.meta.", "identity.entity.metadata."} {
		if key, ok := strings.CutPrefix(name, prefix); ok {
			return rec.Meta[key], nil
		}
	}
	if offset, ok := strings.CutPrefix(name, "time.now."); ok {
		if d, err := parseOffset(offset); err == nil {
			return now.Add(d).Unix(), nil
		}
	}
	return nil, engine.Invalid("unknown template parameter %q: use token.accessor, token.display_name, "+
		"token.path, token.role, "+
		"token.policies, token.meta, token.meta.KEY, time.now, time.now.plus.DURATION, time.now.minus.DURATION, "+
		"identity.entity.groups.ids, identity.entity.groups.names, or id, name, "+
		"metadata or metadata.KEY after identity.entity, "+
		"identity.entity.aliases.MOUNT, identity.groups.ids.ID or identity.groups.names.NAME", name)
}

// parseOffset parses "plus.DURATION" or "minus.DURATION". A duration is in Go's syntax, or in that of
// filters, which has days and takes a bare number for seconds.
func parseOffset(text string) (time.Duration, error) {
	if amount, ok := strings.CutPrefix(text, "minus."); ok {
		d, err := parseAmount(amount)
		return -d, err
	}
	return parseAmount(strings.TrimPrefix(text, "plus."))
}

func parseAmount(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil || text == "" {
		return d, err
	}
	return filter.ParseDuration(text)
}
