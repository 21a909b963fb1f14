package jwt

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

var testNow = time.Unix(1_000_000, 0)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// The current time is 1,000,000. The expiration and not-before leeways apply only if the token
// lacks the corresponding claim.
func TestTimeClaims(t *testing.T) {
	t.Parallel()
	const (
		expired = "token is expired"
		early   = "not yet valid"
		future  = "issued in the future"
	)
	for _, c := range []struct {
		name, claims string
		l            leeways
		want         string
	}{
		{"none", `{}`, leeways{}, "no issued at (iat), not before (nbf), or expiration time (exp)"},
		{"good", `{"iat":999990,"nbf":999990,"exp":1000100}`, leeways{}, ""},
		{"expired within the skew", `{"iat":999000,"exp":999940}`, leeways{}, ""},
		{"expired beyond the skew", `{"iat":999000,"exp":999939}`, leeways{}, expired},
		{"expired, no skew", `{"iat":999000,"exp":999999}`, leeways{Skew: -time.Second}, expired},
		{"expires now, no skew", `{"iat":999000,"exp":1000000}`, leeways{Skew: -time.Second}, ""},
		{"expired, long skew", `{"iat":999000,"exp":999800}`, leeways{Skew: 200 * time.Second}, ""},
		{"expiration leeway does not apply with exp", `{"iat":999000,"exp":999800}`, leeways{Expiration: time.Hour}, expired},
		{"early within the skew", `{"nbf":1000060,"exp":1000100}`, leeways{}, ""},
		{"early beyond the skew", `{"nbf":1000061,"exp":1000100}`, leeways{}, early},
		{"early, no skew", `{"nbf":1000001,"exp":1000100}`, leeways{Skew: -1}, early},
		{"from the future", `{"iat":1000061,"nbf":999990,"exp":1000100}`, leeways{}, future},
		{"from the future within the skew", `{"iat":1000060,"nbf":999990,"exp":1000100}`, leeways{}, ""},
		{"no exp: iat and the default", `{"iat":999790}`, leeways{}, ""},
		{"no exp: too long ago", `{"iat":999789}`, leeways{}, expired},
		{"no exp: the later of two", `{"iat":999000,"nbf":999800}`, leeways{}, ""},
		{"no exp: a leeway", `{"iat":999000}`, leeways{Expiration: 1000 * time.Second}, ""},
		{"no exp: no leeway", `{"iat":999939}`, leeways{Expiration: -1}, expired},
		{"no nbf: iat", `{"iat":1000050,"exp":1000100}`, leeways{}, ""},
		{"no nbf, no iat: before exp", `{"exp":1000210}`, leeways{}, ""},
		{"no nbf, no iat: too long before exp", `{"exp":1000211}`, leeways{}, early},
		{"no nbf, no iat: a leeway", `{"exp":1001000}`, leeways{NotBefore: 1000 * time.Second}, ""},
		{"no nbf, no iat: no leeway", `{"exp":1000061}`, leeways{NotBefore: -1}, early},
		{"a fraction", `{"iat":999990.7,"exp":1000100.5}`, leeways{}, ""},
		{"exp of zero is a time", `{"iat":999990,"exp":0}`, leeways{}, expired},
		{"no number", `{"exp":"1000100"}`, leeways{}, "the exp claim is not a number"},
		{"null", `{"exp":null}`, leeways{}, "the exp claim is not a number"},
		{"negative", `{"exp":-1}`, leeways{}, "is not a valid time"},
		{"after the year 9999", `{"exp":1e300,"iat":999990}`, leeways{}, "is not a valid time"},
		{"float overflow", `{"nbf":1e999}`, leeways{}, "is not a valid time"},
		{"names are case-sensitive", `{"EXP":1000100,"Iat":1000000}`, leeways{}, "no issued at"},
	} {
		t.Run(c.name, func(t *testing.T) { wantError(t, c.l.validate(mustParseClaims(t, c.claims), testNow), c.want) })
	}
}

func TestValidateJWT(t *testing.T) {
	t.Parallel()
	const times = `"iat":1000000,"exp":1000100`
	for _, c := range []struct {
		claims, issuer string
		bounds         bounds
		want           string
	}{
		{`{"iss":"i","sub":"s","aud":"a",` + times + `}`, "i", bounds{Subject: "s", Audiences: []string{"b", "a"}}, ""},
		{`{` + times + `}`, "", bounds{}, ""},
		{`{"iss":"j",` + times + `}`, "i", bounds{}, "invalid issuer (iss)"},
		{`{` + times + `}`, "i", bounds{}, "invalid issuer (iss)"},
		{`{"iss":["i"],` + times + `}`, "i", bounds{}, "invalid issuer (iss)"},
		{`{"ISS":"i",` + times + `}`, "i", bounds{}, "invalid issuer (iss)"},
		{`{"ſub":"s","sub":"x",` + times + `}`, "", bounds{Subject: "s"}, "invalid subject (sub)"},
		{`{"sub":"t",` + times + `}`, "", bounds{Subject: "s"}, "invalid subject (sub)"},
		{`{"aud":["x","a"],` + times + `}`, "", bounds{Audiences: []string{"a"}}, ""},
		{`{"aud":["x"],` + times + `}`, "", bounds{Audiences: []string{"a"}}, "does not match any bound audience"},
		{`{` + times + `}`, "", bounds{Audiences: []string{"a"}}, "does not match any bound audience"},
		{`{"aud":7,` + times + `}`, "", bounds{Audiences: []string{"a"}}, "not a string or list of strings"},
		{`{"aud":["a",7],` + times + `}`, "", bounds{Audiences: []string{"a"}}, "not a string or list of strings"},
	} {
		r := role{Bounds: c.bounds}
		wantError(t, r.validateJWT(mustParseClaims(t, c.claims), c.issuer, testNow), c.want)
	}
}

func TestValidateIDToken(t *testing.T) {
	t.Parallel()
	good := claims{"iss": "https://i", "sub": "s", "aud": "c", "nonce": "n"}
	for _, c := range []struct {
		name    string
		changes claims
		want    idTokenValidator
		err     string
	}{
		{"good", nil, idTokenValidator{}, ""},
		{"other issuer", claims{"iss": "https://j"}, idTokenValidator{}, "issued by"},
		{"no issuer", claims{"iss": nil}, idTokenValidator{}, "issued by"},
		{"Google", claims{"iss": "accounts.google.com"}, idTokenValidator{issuer: "https://accounts.google.com"}, ""},
		{"without scheme, not Google", claims{"iss": "i"}, idTokenValidator{}, "issued by"},
		{"no subject", claims{"sub": nil}, idTokenValidator{}, "no sub claim"},
		{"other nonce", claims{"nonce": "m"}, idTokenValidator{}, "another nonce"},
		{"no nonce", claims{"nonce": nil}, idTokenValidator{}, "another nonce"},
		{"no audience", claims{"aud": nil}, idTokenValidator{}, "no aud claim"},
		{"no audience in the list", claims{"aud": []any{}}, idTokenValidator{}, "no aud claim"},
		{"other audience", claims{"aud": "d"}, idTokenValidator{}, "is not for the client"},
		{"other audience, for the client", claims{"aud": "d", "azp": "c"}, idTokenValidator{}, ""},
		{"other party", claims{"azp": "d"}, idTokenValidator{}, "another party"},
		{"azp is not a string", claims{"azp": 7}, idTokenValidator{}, "another party"},
		{"several audiences", claims{"aud": []any{"c", "d"}, "azp": "c"}, idTokenValidator{}, ""},
		{"several audiences, no party", claims{"aud": []any{"c", "d"}}, idTokenValidator{}, "needs an azp"},
		{"several others", claims{"aud": []any{"d", "e"}, "azp": "c"}, idTokenValidator{}, "not among the"},
		{"bound audience", nil, idTokenValidator{audiences: []string{"x", "c"}}, ""},
		{"unbound audience", nil, idTokenValidator{audiences: []string{"x"}}, "does not match any bound audience"},
		{"expired", claims{"exp": 999900}, idTokenValidator{}, "expired"},
		{"never expires", claims{"exp": nil}, idTokenValidator{}, "no exp claim"},
		{"recent", claims{"auth_time": 999900}, idTokenValidator{maxAge: 100 * time.Second}, ""},
		{"long ago", claims{"auth_time": 999800}, idTokenValidator{maxAge: 100 * time.Second}, "more than 1m40s ago"},
		{"missing auth_time", nil, idTokenValidator{maxAge: 100 * time.Second}, "no auth_time"},
	} {
		t.Run(c.name, func(t *testing.T) {
			all := good.with(claims{"iat": 1000000, "exp": 1000100}).with(c.changes)
			want := c.want
			want.client, want.nonce = "c", "n"
			if want.issuer == "" {
				want.issuer = "https://i"
			}
			wantError(t, want.validate(mustParseClaims(t, string(must(json.Marshal(all)))), testNow), c.err)
		})
	}
}
