package explorer

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/crypto/ocsp"
	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/httpapi/apitest"
)

// certificateTTL outlasts every script. Only the maximum of its token ends a tied certificate earlier.
const certificateTTL = "160h"

// issuerRotations give each mount a new key with which it works from then on.
var issuerRotations = map[string]call{
	"pki":     post("pki/root/rotate/internal", rootFields),
	"ssh":     post("ssh/issuers/import", sshIssuerFields),
	"transit": post("transit/keys/"+transitKey+"/rotate", object{}),
}

var (
	rootFields      = object{"common_name": "root", "key_type": "ec", "ttl": proofLifetime.String()}
	sshIssuerFields = object{"key_type": "ed25519", "set_default": true}
)

// certificateRoute is a way to obtain a certificate with the role plain or tied.
type certificateRoute struct {
	name, mount, verb string
	needs             rights
}

var certificateRoutes = []certificateRoute{
	{"issue a certificate", "pki", "issue", issueCertificates},
	{"sign a CSR", "pki", "sign", signRequests},
	{"sign an SSH key", "ssh", "sign", signSSHKeys},
}

func (f *fixture) setUpAuthorities(s *apitest.Server) {
	write(s, "sys/mounts/pki", object{"type": "pki", "config": object{"max_lease_ttl": proofLifetime.String()}})
	f.rootSerial = write(s, "pki/root/generate/internal", rootFields).Text("data.serial_number")
	f.trustOwnAuthority(s)
	write(s, "pki/config/issuers", object{"default_follows_latest_issuer": true})
	write(s, "sys/mounts/ssh", object{"type": "ssh"})
	write(s, "ssh/issuers/import", sshIssuerFields)
	write(s, "ssh/config/issuers", object{"disable_replacement": false}) // each rotation is the same request
	for _, role := range []string{"plain", "tied"} {
		terms := object{"ttl": certificateTTL, "revoke_with_token": role == "tied"}
		write(s, "pki/roles/"+role, apitest.Merged(terms, object{"allow_any_name": true, "key_type": "ed25519"}))
		write(s, "ssh/roles/"+role, apitest.Merged(terms, object{
			"key_type": "ca", "allow_user_certificates": true, "allowed_users": "shop", "default_user": "shop",
		}))
	}
	private := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, private)
	if err != nil {
		f.t.Fatal(err)
	}
	public, err := ssh.NewPublicKey(private.Public())
	if err != nil {
		f.t.Fatal(err)
	}
	f.certificateRequests = map[rights]object{
		issueCertificates: {"common_name": "shop.example"},
		signRequests: {
			"common_name": "shop.example", "csr": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: csr})),
		},
		signSSHKeys: {"public_key": string(ssh.MarshalAuthorizedKey(public))},
	}
}

// certificate is one that a holder has obtained. No restore takes it back or makes it good again.
type certificate struct {
	name, mount, serial string
	holder              *token // nil unless it is tied
	end                 time.Time
	// revokedFor is the first reason for which it must be revoked.
	revokedFor reason
	// mayBeRevoked is set once the server has lacked the holder, which can be earlier than in the model,
	// or a restore has undone a renewal.
	mayBeRevoked bool
	ocsp         call               // the zero value for SSH
	client       *clientCertificate // nil for SSH
}

func certificateStep(g *generator) step {
	route, role, d := pick(g, certificateRoutes...), pick(g, "tied", "tied", "plain"), g.delivery()
	path := route.mount + "/" + route.verb + "/" + role
	actor := g.actorWith(route.needs, func(t *token) bool { return !t.isLogin || g.percent(60) })
	return holderStep(actor, fmt.Sprint("writes ", path, d), func(w *world, by *key) {
		var holder *token
		if role == "tied" {
			holder = by.token
		}
		w.begin(&action{
			name: route.name, by: by, call: post(path, w.certificateRequests[route.needs]), access: access{needs: route.needs},
			// Nothing could revoke the certificate of a batch token, and a last use leaves no token.
			forbidden: func() reason { return refuseIf(holder != nil && (holder.batch || holder.uses == 1), beyondLimits) },
			effect:    func(envelope) *key { w.addCertificate(route.mount, by.token, holder); return nil },
		}, d)
	})
}

// addCertificate records the new certificate of a mount. It asks the mount, because the response may
// be wrapped. That also finds a certificate that a refused or a repeated request has stored.
func (w *world) addCertificate(mount string, requester, holder *token) {
	serials := w.mustAdminister(call{method: "LIST", path: mount + "/certs"}).envelope().Data.Keys
	if serials = slices.DeleteFunc(serials, func(s string) bool { return w.serials[s] }); len(serials) != 1 {
		w.fail("a request does not store exactly one certificate", "%s has the new serials %q", mount, serials)
		return
	}
	c := &certificate{name: fmt.Sprint("c", w.stepNumber), mount: mount, serial: serials[0], holder: holder}
	c.end = w.endOfCertificate(c.serial)
	if mount == "pki" {
		c.client = w.newClientCertificate(c.serial, requester)
		question, err := ocsp.CreateRequest(w.readX509(c.serial), w.readX509("ca"), nil)
		w.node.check(err)
		c.ocsp = call{path: "pki/ocsp", body: string(question)}.with("Content-Type", "application/ocsp-request")
	}
	w.serials[c.serial], w.certificates = true, append(w.certificates, c)
	w.outcome += " " + c.name
}

func (w *world) endOfCertificate(serial string) time.Time {
	var found struct {
		Data struct {
			Certificates [1]struct {
				End time.Time `json:"expire_time"`
			}
		}
	}
	w.node.check(json.Unmarshal(w.mustAdminister(get("sys/grove/certificates?serial_number="+serial)).body, &found))
	return found.Data.Certificates[0].End
}

func (w *world) readX509(name string) *x509.Certificate {
	block, _ := pem.Decode([]byte(w.mustAdminister(get("pki/cert/" + name)).envelope().Data.Certificate))
	if block == nil {
		w.node.t.Fatalf("pki/cert/%s has no certificate", name)
	}
	c, err := x509.ParseCertificate(block.Bytes)
	w.node.check(err)
	return c
}

func certificateRevocationStep(g *generator) step {
	if len(g.w.certificates) == 0 {
		return step{}
	}
	target := pick(g, g.w.certificates...)
	name, needs := target.name, map[string]rights{"pki": revokeCertificates, "ssh": revokeSSHCertificates}[target.mount]
	return holderStep(g.actor(needs), "revokes "+name, func(w *world, by *key) {
		i := slices.IndexFunc(w.certificates, func(c *certificate) bool { return c.name == name })
		if i < 0 {
			return
		}
		c := w.certificates[i]
		w.begin(&action{
			name: "revoke a certificate", by: by, call: post(c.mount+"/revoke", object{"serial_number": c.serial}),
			access: access{needs: needs, free: true},
			effect: func(envelope) *key { c.revokedFor = isRevoked; return nil },
		}, delivery{})
	})
}

func issuerRotationStep(g *generator) step {
	mount := pick(g, slices.Sorted(maps.Keys(issuerRotations))...)
	return adminStep("rotate the key of a mount", "rotates the key of "+mount, func(w *world) bool {
		w.serials[w.mustAdminister(issuerRotations[mount]).envelope().Data.SerialNumber] = true
		return true
	})
}

// checkCertificates asks for the status of each certificate. One that nothing has ended must be good,
// also while its token is locked or its holder is disabled.
func (w *world) checkCertificates() {
	w.certificates = slices.DeleteFunc(w.certificates, func(c *certificate) bool { return c.holder != nil && !w.now.Before(c.end) })
	for _, c := range w.certificates {
		if c.holder != nil && c.revokedFor == admitted {
			owner := c.holder.owner
			c.revokedFor = cmp.Or(w.endOf(c.holder), refuseIf(owner != nil && owner.deleted, ownerDeleted))
			c.mayBeRevoked = c.mayBeRevoked || !w.isStored(c.holder)
		}
		stored := w.mustAdminister(get(c.mount + "/cert/" + c.serial)).envelope()
		w.judgeStatus("status of a certificate", c, stored.Data.RevocationTime == 0)
		if c.mount == "pki" {
			answer, err := ocsp.ParseResponse(w.mustAdminister(c.ocsp).body, nil)
			w.judgeStatus("OCSP", c, err == nil && answer.Status == ocsp.Good)
			w.checkCertificateLogin(c)
		}
	}
}

func (w *world) judgeStatus(what string, c *certificate, good bool) {
	if c.holder != nil {
		what += ", tied"
	}
	switch {
	case good && c.revokedFor != admitted:
		w.fail(what+": good although "+string(c.revokedFor), "the certificate is %s", c.name)
	case !good && c.revokedFor == admitted && !c.mayBeRevoked:
		w.fail(what+": not good, without a cause", "the certificate is %s", c.name)
	}
	w.tally.count(what, c.revokedFor, good)
}

// changesEndOf reports whether the backup has another deadline for t or one of its ancestors.
func (b *backup) changesEndOf(t *token) bool {
	for ; t != nil; t = t.parent {
		if state, ok := b.tokens[t]; ok && !state.end.Equal(t.end) {
			return true
		}
	}
	return false
}
