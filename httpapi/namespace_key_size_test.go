package httpapi_test

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"testing"
)

func rsaKeyOf(t *testing.T, bits uint) string {
	der, err := x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1), E: 65537})
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

func TestKeysOfATeamAreBounded(t *testing.T) {
	t.Parallel()
	root := newRootTenant(t)
	team := root.child("team").admin()
	for _, method := range []string{"jwt", "cert", "kubernetes", "ldap"} {
		team.set("sys/auth/"+method, obj{"type": method})
	}
	team.set("sys/mounts/db", obj{"type": "database"})
	largest, oversized := rsaKeyOf(t, 8192), rsaKeyOf(t, 8193)
	for path, body := range map[string]obj{
		"auth/jwt/config":        {"jwt_validation_pubkeys": []string{largest, oversized}},
		"auth/cert/certs/a":      {"certificate": oversized},
		"auth/kubernetes/config": {"pem_keys": []string{oversized}},
		"auth/ldap/config":       {"certificate": oversized},
		"db/config/a":            {"plugin_name": "redis-database-plugin", "ca_cert": oversized},
	} {
		team.post(path, body).Refused(400, "at most 8192 bits")
	}
	team.set("auth/jwt/config", obj{"jwt_validation_pubkeys": slices.Repeat([]string{largest}, 33)})
	root.set("sys/auth/jwt", obj{"type": "jwt"})
	root.set("auth/jwt/config", obj{"jwt_validation_pubkeys": []string{oversized}})
}
