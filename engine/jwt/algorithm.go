package jwt

import (
	"crypto"
	"maps"
	"slices"
	"strings"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/engine"
)

// algorithms maps the supported signature algorithms to their hashes. All are asymmetric. "none"
// and HMACs, which an attacker could compute with a public key as the secret, are rejected before
// any key is used, regardless of the headers of the token or key.
var algorithms = map[jose.SignatureAlgorithm]crypto.Hash{
	jose.RS256: crypto.SHA256, jose.RS384: crypto.SHA384, jose.RS512: crypto.SHA512,
	jose.ES256: crypto.SHA256, jose.ES384: crypto.SHA384, jose.ES512: crypto.SHA512,
	jose.PS256: crypto.SHA256, jose.PS384: crypto.SHA384, jose.PS512: crypto.SHA512,
	jose.EdDSA: crypto.SHA512,
}

// allAlgorithms lists the supported algorithms in sorted order.
var allAlgorithms = slices.Sorted(maps.Keys(algorithms))

// checkAlgorithms rejects unsupported algorithm names.
func checkAlgorithms(names []string) error {
	for _, n := range names {
		if _, ok := algorithms[jose.SignatureAlgorithm(n)]; !ok {
			return engine.Invalid("invalid jwt_supported_algs: unsupported signing algorithm %q: %s are allowed",
				n, joinAlgorithms(allAlgorithms))
		}
	}
	return nil
}

func joinAlgorithms(names []jose.SignatureAlgorithm) string {
	var b strings.Builder
	for i, n := range names {
		if i > 0 {
			b.WriteString(", ")
		}
		b.WriteString(string(n))
	}
	return b.String()
}
