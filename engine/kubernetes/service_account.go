package kubernetes

import (
	"cmp"
	"crypto"
	"errors"
	"time"

	jose "github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// algorithms lists the signature algorithms of Kubernetes tokens. All are asymmetric.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512, jose.PS256, jose.PS384, jose.PS512,
}

// account is a service account.
type account struct {
	Namespace, Name, UID string
	Secret               string // the Secret that holds the token; empty for projected tokens
}

// claims is the payload of a service account token. Legacy tokens use long top-level names, and
// projected tokens use a nested object.
type claims struct {
	jwt.Claims
	Namespace string `json:"kubernetes.io/serviceaccount/namespace"`
	Name      string `json:"kubernetes.io/serviceaccount/service-account.name"`
	UID       string `json:"kubernetes.io/serviceaccount/service-account.uid"`
	Secret    string `json:"kubernetes.io/serviceaccount/secret.name"`
	Projected *struct {
		Namespace string `json:"namespace"`
		Account   struct {
			Name string `json:"name"`
			UID  string `json:"uid"`
		} `json:"serviceaccount"`
	} `json:"kubernetes.io"`
}

func (c *claims) account() account {
	if p := c.Projected; p != nil {
		return account{Namespace: p.Namespace, Name: p.Account.Name, UID: p.Account.UID}
	}
	return account{Namespace: c.Namespace, Name: c.Name, UID: c.UID, Secret: c.Secret}
}

// parseToken parses a token and checks its validity period, issuer and signature. Without keys the
// signature is not checked, and the claims cannot be trusted before the review.
func (cfg *config) parseToken(text string, keys []crypto.PublicKey, now time.Time) (*claims, error) {
	if len(text) > maxToken {
		return nil, errors.New("too long")
	}
	parsed, err := jwt.ParseSigned(text, algorithms)
	if err != nil {
		return nil, err
	}
	c := new(claims)
	if err := decodeClaims(parsed, keys, c); err != nil {
		return nil, err
	}
	want := jwt.Expected{Time: now}
	if cfg.CheckIssuer {
		want.Issuer = cmp.Or(cfg.Issuer, defaultIssuer)
	}
	if err := c.Validate(want); err != nil {
		return nil, err
	}
	if a := c.account(); a.Namespace == "" || a.Name == "" || a.UID == "" {
		return nil, errors.New("not the token of a service account")
	}
	return c, nil
}

// decodeClaims decodes the claims into c. If there are keys, one of them must have signed the
// token.
func decodeClaims(parsed *jwt.JSONWebToken, keys []crypto.PublicKey, c *claims) error {
	if len(keys) == 0 {
		return parsed.UnsafeClaimsWithoutVerification(c)
	}
	for _, k := range keys {
		if parsed.Claims(k, c) == nil {
			return nil
		}
	}
	return errors.New("signed by none of pem_keys")
}
