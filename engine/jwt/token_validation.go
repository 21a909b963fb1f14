package jwt

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine/idtoken"
)

// maxTime is the largest accepted time claim: the end of the year 9999 in Unix seconds.
const maxTime = 253402300799

// time parses a NumericDate claim. ok reports whether the claim is present.
func (c claims) time(name string) (t time.Time, ok bool, err error) {
	v, ok := c[name]
	if !ok {
		return t, false, nil
	}
	n, isNumber := v.(json.Number)
	if !isNumber {
		return t, false, fmt.Errorf("the %s claim is not a number", name)
	}
	f, err := n.Float64()
	if err != nil || f < 0 || f > maxTime {
		return t, false, fmt.Errorf("the %s claim %s is not a valid time: want seconds since 1970, up to the year 9999",
			name, n)
	}
	return time.Unix(int64(f), 0), true, nil
}

// audience returns the values of the "aud" claim.
func (c claims) audience() ([]string, error) {
	v, ok := c["aud"]
	if !ok {
		return nil, nil
	}
	list, ok := asStrings(v)
	if !ok {
		return nil, errors.New("the aud claim is not a string or list of strings")
	}
	return list, nil
}

// text returns a string claim, or "" if the claim is missing or has another type.
func (c claims) text(name string) string {
	s, _ := c[name].(string)
	return s
}

// validateJWT checks the registered claims of a token sent to the login path.
func (r *role) validateJWT(c claims, issuer string, now time.Time) error {
	if issuer != "" && c.text("iss") != issuer {
		return errors.New("invalid issuer (iss) claim")
	}
	if _, marked := c[idtoken.NoLoginClaim]; marked {
		return errors.New("this identity token cannot log in, because the login would escape the limits of the " +
			"token that has obtained it: request it with the token of a login")
	}
	if r.Bounds.Subject != "" && c.text("sub") != r.Bounds.Subject {
		return errors.New("invalid subject (sub) claim")
	}
	aud, err := c.audience()
	if err != nil {
		return err
	}
	if len(r.Bounds.Audiences) > 0 && !intersect(r.Bounds.Audiences, aud) {
		return errors.New("invalid audience (aud) claim: aud claim does not match any bound audience")
	}
	return r.Leeways.validate(c, now)
}

func intersect(a, b []string) bool {
	sorted := slices.Sorted(slices.Values(b))
	return slices.ContainsFunc(a, func(s string) bool {
		_, found := slices.BinarySearch(sorted, s)
		return found
	})
}

// idTokenValidator holds the values expected in an ID token.
type idTokenValidator struct {
	issuer, client, nonce string
	audiences             []string
	maxAge                time.Duration // the maximum age of auth_time; 0 means no limit
}

// validate checks the registered claims of an ID token (OpenID Connect Core 1.0, 3.1.3.7).
func (t *idTokenValidator) validate(c claims, now time.Time) error {
	const skew = defaultSkew
	switch issuer := c.text("iss"); {
	case issuer == t.issuer:
	// Google may omit the scheme.
	case t.issuer == "https://accounts.google.com" && "https://"+issuer == t.issuer:
	default:
		return fmt.Errorf("the ID token was issued by %q, not by %q", issuer, t.issuer)
	}
	if c.text("sub") == "" {
		return errors.New("the ID token has no sub claim")
	}
	if c.text("nonce") != t.nonce {
		return errors.New("the ID token has another nonce: it is not for this login")
	}
	if err := t.validateAudience(c); err != nil {
		return err
	}
	if _, ok := c["exp"]; !ok {
		return errors.New("the ID token has no exp claim")
	}
	if err := (leeways{}).validate(c, now); err != nil {
		return err
	}
	if t.maxAge == 0 {
		return nil
	}
	switch at, ok, err := c.time("auth_time"); {
	case err != nil:
		return err
	case !ok:
		return errors.New("the ID token has no auth_time claim, which max_age of the role needs")
	case at.Add(t.maxAge + skew).Before(now):
		return fmt.Errorf("the user logged in at the provider more than %s ago, which exceeds the role's max_age",
			t.maxAge)
	}
	return nil
}

// validateAudience checks the bound audiences, and that the client is the only audience or the
// authorized party (azp).
func (t *idTokenValidator) validateAudience(c claims) error {
	aud, err := c.audience()
	if err != nil {
		return err
	}
	party, hasParty := c["azp"]
	switch {
	case len(aud) == 0:
		return errors.New("the ID token has no aud claim")
	case len(t.audiences) > 0 && !intersect(t.audiences, aud):
		return errors.New("aud claim does not match any bound audience")
	case len(aud) > 1 && !slices.Contains(aud, t.client):
		return errors.New("the client is not among the audiences (aud) of the ID token")
	case hasParty && party != any(t.client):
		return errors.New("the ID token was issued to another party (azp), not to the client")
	case !hasParty && (len(aud) > 1 || aud[0] != t.client):
		return errors.New("the ID token is not for the client: its aud claim needs an azp claim that names it")
	}
	return nil
}
