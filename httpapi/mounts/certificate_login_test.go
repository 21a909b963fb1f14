package mounts_test

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"path"
	"testing"
	"time"

	jose "github.com/go-jose/go-jose/v4"

	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/httpapi/apitest"
	"github.com/tokengrove/grove/test/totptest"
)

// clientCA has the mounts of newAuthorities, auth/cert, which trusts their root, and a login of bob.
type clientCA struct {
	*apitest.Server
	serials map[string]string
	bob     string
}

func newClientCA(t *testing.T) *clientCA {
	c := new(clientCA)
	c.Server, c.serials = newAuthorities(t)
	c.Post(rootID, "pki/roles/unstored", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h", "no_store": true}).Want(200)
	c.Post(rootID, "sys/auth/cert", obj{"type": "cert"}).Want(204)
	c.trust(obj{"certificate": c.ca("top")})
	c.Put(rootID, "sys/policies/acl/p", obj{"policy": `path "*" { capabilities = ["read", "update"] }`}).Want(204)
	c.CreateBob("userpass", obj{"token_policies": "p,other"})
	c.bob = c.Login("userpass", "pw").Want(200).Text("auth.client_token")
	return c
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func toPEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

func (c *clientCA) trust(entry obj) { c.Post(rootID, "auth/cert/certs/all", entry).Want(204) }

func (c *clientCA) ca(mount string) string {
	return c.Get(rootID, mount+"/cert/ca").Text("data.certificate")
}

// present makes all further requests show the certificates.
func present(s *apitest.Server, chain ...string) {
	s.TLS = &tls.ConnectionState{}
	for _, text := range chain {
		block, _ := pem.Decode([]byte(text))
		s.TLS.PeerCertificates = append(s.TLS.PeerCertificates, must(x509.ParseCertificate(block.Bytes)))
	}
}

// obtain requests a certificate of the mount pki, and presents it.
func (c *clientCA) obtain(token, route string, body obj) (leaf string) {
	c.Helper()
	leaf = c.Post(token, "pki/"+route, body).Want(200).Text("data.certificate")
	present(c.Server, leaf, c.ca("pki"), c.ca("middle"))
	return leaf
}

func (c *clientCA) logIn() *apitest.Response { return c.Post("", "auth/cert/login", nil) }

func (c *clientCA) revoke(leaf string) {
	c.Post(rootID, "pki/revoke", obj{"certificate": leaf}).Want(200)
}

func TestRevokedCertificateNeitherLogsInNorRenews(t *testing.T) {
	t.Parallel()
	revokeIntermediate := func(c *clientCA, _ string) {
		c.Post(rootID, "top/revoke", obj{"serial_number": c.serials["middle"]}).Want(200)
	}
	revokeRoot := func(c *clientCA, _ string) { c.Post(rootID, "top/issuer/default/revoke", nil).Want(200) }
	for name, tc := range map[string]struct {
		role    string
		revoke  func(c *clientCA, leaf string)
		pinned  bool
		deleted string // after the revocation
	}{
		"stored":                     {role: "plain", revoke: (*clientCA).revoke},
		"not stored":                 {role: "unstored", revoke: (*clientCA).revoke},
		"in a disabled mount":        {role: "plain", revoke: (*clientCA).revoke, deleted: "sys/mounts/pki"},
		"of a deleted issuer":        {role: "plain", revoke: (*clientCA).revoke, deleted: "pki/root"},
		"not stored, deleted issuer": {role: "unstored", revoke: (*clientCA).revoke, deleted: "pki/root"},
		"intermediate":               {role: "unstored", revoke: revokeIntermediate},
		"pinned":                     {role: "plain", revoke: (*clientCA).revoke, pinned: true},
		"deleted root":               {role: "plain", revoke: revokeRoot, deleted: "top/root"},
		"root of a disabled mount":   {role: "plain", revoke: revokeRoot, deleted: "sys/mounts/top"},
		"tied":                       {role: "tied", revoke: func(c *clientCA, _ string) { c.Post(c.bob, "auth/token/revoke-self", nil).Want(204) }},
		"issuer, in its own mount": {role: "plain", deleted: "pki/root", revoke: func(c *clientCA, _ string) {
			c.Post(rootID, "pki/issuer/default/revoke", nil).Want(200)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newClientCA(t)
			leaf := c.obtain(c.bob, "issue/"+tc.role, shopName)
			if tc.pinned {
				c.trust(obj{"certificate": leaf})
			}
			token := c.logIn().Want(200).Text("auth.client_token")
			c.Post(token, "auth/token/renew-self", nil).Want(200)
			c.Store.Lagging = true
			if tc.revoke(c, leaf); tc.deleted != "" {
				c.Delete(rootID, tc.deleted)
			}
			c.Post(token, "auth/token/renew-self", nil).Refused(400, "is revoked")
			c.logIn().Refused(400, "is revoked")
			c.Post(rootID, "auth/cert/config", obj{"disable_binding": true}).Want(204)
			c.TLS = nil
			c.Post(rootID, "auth/token/renew", obj{"token": token}).Refused(400, "is revoked")
		})
	}
}

func TestCleanUpChangesNoVerdict(t *testing.T) {
	t.Parallel()
	mounts := []string{"top", "middle", "pki"}
	for trusted, entry := range []string{"top", "middle", "pki", "leaf"} {
		for _, tc := range []struct {
			revoked int // index in mounts
			route   string
		}{
			{0, "top/issuer/default/revoke"}, {1, "top/revoke"}, {1, "middle/issuer/default/revoke"},
			{2, "middle/revoke"}, {2, "pki/issuer/default/revoke"},
		} {
			t.Run("trusts "+entry+", "+tc.route, func(t *testing.T) {
				c := newClientCA(t)
				chain := []string{c.ca("top"), c.ca("middle"), c.ca("pki"), c.obtain(c.bob, "issue/plain", shopName)}
				c.trust(obj{"certificate": chain[trusted]})
				token := c.logIn().Want(200).Text("auth.client_token")
				wantText(t, c.Post(rootID, tc.route, obj{"certificate": chain[tc.revoked]}).Want(200), "still accepts it", true)
				want := 400
				if tc.revoked < trusted {
					want = 200
				}
				wantVerdict := func() {
					t.Helper()
					c.logIn().Want(want)
					c.Post(token, "auth/token/renew-self", nil).Want(want)
				}
				wantVerdict()
				for _, mount := range mounts {
					c.Delete(rootID, path.Join(mount, "root")).Want(200)
					wantVerdict()
					c.Delete(rootID, "sys/mounts/"+mount).Want(204)
					wantVerdict()
				}
			})
		}
	}
}

func TestRevocationWithALaterKeyOutlastsItsMount(t *testing.T) {
	t.Parallel()
	for _, keyless := range []string{"other/revoke", "other/certs/import"} {
		c := newClientCA(t)
		c.Post(rootID, "sys/mounts/old", obj{"type": "pki"}).Want(204)
		root := c.Post(rootID, "old/root/generate/exported", obj{"common_name": "old", "key_type": "ec"}).Want(200)
		c.Post(rootID, "old/roles/r", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h"}).Want(200)
		leaf := c.Post(rootID, "old/issue/r", shopName).Text("data.certificate")
		present(c.Server, leaf)
		c.trust(obj{"certificate": c.ca("old")})

		c.Post(rootID, "sys/mounts/other", obj{"type": "pki"}).Want(204)
		c.Post(rootID, "other/issuers/import/cert", obj{"pem_bundle": c.ca("old")}).Want(200)
		c.Post(rootID, keyless, obj{"certificate": leaf}).Want(200)
		c.Post(rootID, "other/keys/import", obj{"pem_bundle": root.Text("data.private_key")}).Want(200)
		c.logIn().Want(200)
		c.Post(rootID, "other/revoke", obj{"certificate": leaf}).Want(200)
		c.logIn().Refused(400, "is revoked")
		for _, path := range []string{"other/root", "sys/mounts/other"} {
			c.Delete(rootID, path)
			c.logIn().Refused(400, "is revoked")
		}
	}
}

func TestRevocationStopsTheRenewalOfAnOlderLogin(t *testing.T) {
	t.Parallel()
	c := &clientCA{Server: apitest.NewServer(t, apitest.AllEngines)}
	c.Apply(&fsm.SetClusterVersion{Version: fsm.OriginVersion - 1})
	c.Post(rootID, "sys/mounts/pki", obj{"type": "pki"}).Want(204)
	c.Post(rootID, "pki/root/generate/internal", obj{"common_name": "top", "key_type": "ec"}).Want(200)
	c.Post(rootID, "pki/roles/r", obj{"allow_any_name": true, "key_type": "ec", "ttl": "1h"}).Want(200)
	c.Post(rootID, "sys/auth/cert", obj{"type": "cert"}).Want(204)
	c.Post(rootID, "auth/cert/config", obj{"disable_binding": true}).Want(204)
	c.trust(obj{"certificate": c.ca("pki")})
	leaf := c.Post(rootID, "pki/issue/r", shopName).Text("data.certificate")
	present(c.Server, leaf)
	token := c.logIn().Want(200).Text("auth.client_token")
	c.Post(token, "auth/token/renew-self", nil).Want(200)
	c.revoke(leaf)
	c.Post(token, "auth/token/renew-self", nil).Refused(400, "is revoked")
}

func TestRevocationOvertakesALogin(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	leaf := c.obtain(c.bob, "issue/plain", shopName)
	entity := c.logIn().Want(200).Text("auth.entity_id")
	accessors := c.List(rootID, "auth/token/accessors").At("data.keys")
	c.Store.Lagging, c.Store.BeforePropose = true, func() { c.revoke(leaf) }
	c.logIn().Refused(400, "is revoked")
	c.List(rootID, "auth/token/accessors").Is("data.keys", accessors)

	c.trust(obj{"token_type": "batch"})
	c.revoke(c.obtain(c.bob, "issue/plain", shopName))
	c.logIn().Refused(400, "is revoked")

	c.Store.Lagging = false
	method := c.Post(rootID, "identity/mfa/method/totp", obj{"issuer": "Example"}).Text("data.method_id")
	secret := c.Post(rootID, "identity/mfa/method/totp/admin-generate", obj{"method_id": method, "entity_id": entity})
	c.Post(rootID, "identity/mfa/login-enforcement/e", obj{"mfa_method_ids": method, "auth_method_types": "cert"})
	leaf = c.obtain(c.bob, "issue/plain", shopName)
	pending := c.logIn().Want(200).Text("auth.mfa_requirement.mfa_request_id")
	c.revoke(leaf)
	codes := obj{method: arr{totptest.Scan(t, secret.Text("data.url")).Code(c.Clock)}}
	c.Post("", "sys/mfa/validate", obj{"mfa_request_id": pending, "mfa_payload": codes}).Refused(400, "is revoked")
}

// signedContent is the outer structure of a certificate.
type signedContent struct {
	Content, Algorithm asn1.RawValue
	Signature          asn1.BitString
}

func TestRevocationCoversBothFormsOfASignature(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	leaf := c.obtain(c.bob, "issue/plain", shopName)
	var outer signedContent
	var signature struct{ R, S *big.Int }
	must(asn1.Unmarshal(c.TLS.PeerCertificates[0].Raw, &outer))
	must(asn1.Unmarshal(outer.Signature.Bytes, &signature))
	signature.S.Sub(elliptic.P256().Params().N, signature.S)
	outer.Signature = asn1.BitString{Bytes: must(asn1.Marshal(signature))}
	c.TLS.PeerCertificates[0] = must(x509.ParseCertificate(must(asn1.Marshal(outer))))
	c.logIn().Want(200)
	c.revoke(leaf)
	c.logIn().Refused(400, "is revoked")
}

func TestMountWithoutTheKeyStopsNoLogin(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	leaf := c.obtain(c.bob, "issue/plain", shopName)
	c.Post(rootID, "sys/mounts/other", obj{"type": "pki"}).Want(204)
	c.Post(rootID, "other/issuers/import/cert", obj{"pem_bundle": c.ca("pki") + "\n" + c.ca("middle")}).Want(200)
	c.Post(rootID, "other/revoke", obj{"certificate": leaf}).Want(200)
	c.Post(rootID, "other/certs/import", obj{"certificate": c.ca("pki")}).Want(200)
	for _, id := range c.List(rootID, "other/issuers").At("data.keys").(arr) {
		c.Post(rootID, "other/issuer/"+id.(string)+"/revoke", nil).Want(200)
	}
	c.logIn().Want(200)
	c.Delete(rootID, "other/root")
	c.logIn().Want(200)
	c.Delete(rootID, "sys/mounts/other")
	c.logIn().Want(200)
}

func TestRevokedCopyOfAnotherSignerStopsNoLogin(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	c.obtain(c.bob, "issue/plain", shopName)
	leaf, namesake := c.TLS.PeerCertificates[0], *c.TLS.PeerCertificates[1]
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	namesake.PublicKey = key.Public()
	bundle := toPEM("PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key))) +
		toPEM("CERTIFICATE", must(x509.CreateCertificate(rand.Reader, &namesake, &namesake, key.Public(), key)))
	c.Post(rootID, "sys/mounts/other", obj{"type": "pki"}).Want(204)
	c.Post(rootID, "other/config/ca", obj{"pem_bundle": bundle}).Want(200)
	var outer signedContent
	must(asn1.Unmarshal(leaf.Raw, &outer))
	digest := sha256.Sum256(leaf.RawTBSCertificate)
	outer.Signature = asn1.BitString{Bytes: must(ecdsa.SignASN1(rand.Reader, key, digest[:]))}
	c.Post(rootID, "other/revoke", obj{"certificate": toPEM("CERTIFICATE", must(asn1.Marshal(outer)))}).Want(200)
	c.Post(c.logIn().Want(200).Text("auth.client_token"), "auth/token/renew-self", nil).Want(200)
}

func TestChildInheritsTheAddressesOfARoleAsALimit(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	bound := obj{"token_bound_cidrs": "192.0.2.0/24"}
	c.Post(rootID, "auth/token/roles/bound", bound)
	ofRole := c.Post(c.bob, "auth/token/create/bound", nil).Want(200).Text("auth.client_token")
	for _, kind := range []string{"service", "batch"} {
		child := c.ChildOf(c.ChildOf(ofRole, nil), obj{"type": kind})
		c.obtain(child, "issue/plain", shopName)
		c.logIn().Refused(400, "escape the limits")
		c.Post(child, "auth/userpass/users/bob/password", obj{"password": "new"}).Refused(403, "escape the limits")
	}
	c.Post(rootID, "auth/userpass/users/bob", bound)
	c.obtain(c.ChildOf(c.Login("userpass", "pw").Text("auth.client_token"), nil), "issue/plain", shopName)
	c.logIn().Want(200)
}

func TestSwitchDecidesAsWhomTheCertificateOfAChildLogsIn(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	c.Post(rootID, "identity/entity-alias", obj{
		"name": "bob", "canonical_id": c.Get(c.bob, "auth/token/lookup-self").Text("data.entity_id"),
		"mount_accessor": c.Get(rootID, "sys/auth/cert").Text("data.accessor"),
	}).Want(200)
	for _, tc := range []struct {
		enforce          bool
		child            obj
		asOwner, asOther int
	}{
		{true, obj{"explicit_max_ttl": "1m"}, 400, 200},
		{true, obj{"deny": "secret/*"}, 400, 400},
		{false, obj{"deny": "secret/*"}, 400, 200},
		{false, obj{"policies": "p"}, 400, 200}, // a login as the owner would have the rights of its groups
		{false, obj{"num_uses": 9, "budget_requests": 9}, 200, 200},
	} {
		t.Log(tc)
		c.Post(rootID, "sys/grove/switches/signed-logins", obj{"enforce": tc.enforce}).Want(204)
		child := c.ChildOf(c.bob, tc.child)
		for _, route := range []string{"issue/plain", "issue/unstored"} {
			c.obtain(child, route, obj{"common_name": "bob"})
			c.logIn().Want(tc.asOwner)
			c.obtain(child, route, shopName)
			c.logIn().Want(tc.asOther)
		}
	}
}

func TestCertificateOfALimitedTokenDoesNotLogIn(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	request := &x509.CertificateRequest{Subject: pkix.Name{CommonName: "bob"}}
	csr := obj{"csr": toPEM("CERTIFICATE REQUEST", must(x509.CreateCertificateRequest(rand.Reader, request, key))), "ttl": "1h"}
	for _, limit := range []obj{
		nil, {"deny": "secret/*"}, {"max_depth": 0}, {"bound_cidrs": "192.0.2.0/24"}, {"budget_requests": 9}, {"num_uses": 9},
		{"policies": "p"}, {"policies": "p", "type": "batch"},
	} {
		t.Log("a child with", limit)
		wantVerdict := func() {
			t.Helper()
			if limit == nil {
				c.logIn().Want(200)
			} else {
				c.logIn().Refused(400, "escape the limits")
			}
		}
		child := c.ChildOf(c.bob, limit)
		for route, body := range map[string]obj{"issue/plain": shopName, "issue/unstored": shopName, "sign-verbatim": csr} {
			c.obtain(child, route, body)
			wantVerdict()
		}
		ca := c.obtain(child, "root/sign-intermediate", csr)
		own := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "x"}, NotAfter: c.Clock.Add(time.Hour)}
		leaf := must(x509.CreateCertificate(rand.Reader, own, c.TLS.PeerCertificates[0], key.Public(), key))
		present(c.Server, toPEM("CERTIFICATE", leaf), ca, c.ca("pki"), c.ca("middle"))
		wantVerdict()
		c.trust(obj{"certificate": ca}) // an operator vouches for it
		c.logIn().Want(200)
		c.trust(obj{"certificate": c.ca("top")})
	}
}

func TestOnlyALoginObtainsALoginInItsOwnersName(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	c.Post(rootID, "pki/roles/own", obj{
		"allowed_domains": "{{identity.entity.id}}.example,shop.example", "allowed_domains_template": true,
		"allow_bare_domains": true, "key_type": "ec", "ttl": "1h",
	}).Want(200)
	own := obj{"common_name": c.Get(c.bob, "auth/token/lookup-self").Text("data.entity_id") + ".example"}
	child := c.ChildOf(c.bob, obj{"explicit_max_ttl": "5m"})
	c.obtain(c.bob, "issue/own", own)
	c.logIn().Want(200)
	c.obtain(child, "issue/own", shopName)
	c.logIn().Want(200)
	c.obtain(child, "issue/own", own)
	c.logIn().Refused(400, "escape the limits")
	wantText(t, c.Post(child, "pki/issue/own", own), "cannot log in at Grove", true)

	c.Post(rootID, "identity/oidc/config", obj{"issuer": "https://grove.example"})
	c.Post(rootID, "identity/oidc/key/k", obj{"algorithm": "ES256", "allowed_client_ids": "*"})
	c.Post(rootID, "identity/oidc/role/r", obj{"key": "k", "client_id": "grove"})
	var set jose.JSONWebKeySet
	if err := json.Unmarshal([]byte(c.Get("", "identity/oidc/.well-known/keys").Want(200).Raw), &set); err != nil {
		t.Fatal(err)
	}
	var keys arr
	for _, k := range set.Keys {
		keys = append(keys, toPEM("PUBLIC KEY", must(x509.MarshalPKIXPublicKey(k.Key))))
	}
	c.Post(rootID, "sys/auth/jwt", obj{"type": "jwt"}).Want(204)
	c.Post(rootID, "auth/jwt/config", obj{"jwt_validation_pubkeys": keys, "jwt_supported_algs": "ES256"}).Want(204)
	c.Post(rootID, "auth/jwt/role/r", obj{"role_type": "jwt", "user_claim": "sub", "bound_audiences": "grove"})
	c.Post("", "auth/jwt/login", obj{"role": "r", "jwt": c.IdentityToken(c.bob)}).Want(200)
	for _, token := range []string{child, c.Token(obj{"policies": "p", "budget_requests": 5})} {
		wantText(t, c.Get(token, "identity/oidc/token/r"), "cannot log in at Grove", true)
		c.Post("", "auth/jwt/login", obj{"role": "r", "jwt": c.IdentityToken(token)}).Refused(400, "escape the limits")
	}

	// A login continues the origin of its JWT, and keeps it after the requester has ended.
	stolen := obj{"role": "r", "jwt": c.IdentityToken(c.bob)}
	login := c.Post("", "auth/jwt/login", stolen).Want(200).Text("auth.client_token")
	c.Post(rootID, "auth/token/revoke", obj{"token": c.bob}).Want(204)
	c.Post(rootID, "sys/grove/incidents/leak/end", obj{"method": "userpass"}).Want(200)
	c.Post(rootID, "sys/grove/incidents/leak/release", nil).Want(200)
	c.Get(login, "auth/token/lookup-self").Want(403)
	c.Post("", "auth/jwt/login", stolen).Refused(400, "not active")
}

func TestCertificatesAreFoundByTheAliasOfTheirOwner(t *testing.T) {
	t.Parallel()
	c := newClientCA(t)
	c.obtain(c.bob, "issue/plain", shopName)
	for _, method := range []string{"userpass", "auth/userpass/", c.Get(rootID, "sys/auth/userpass").Text("data.accessor")} {
		c.Get(rootID, "sys/grove/certificates?owner="+method+":bob").Want(200).Is("data.count", 1)
	}
	for _, owner := range []string{"userpass:amy", "userpass:", ":bob", "cert:bob"} {
		c.Get(rootID, "sys/grove/certificates?owner="+owner).Refused(400, "METHOD:NAME")
	}
}
