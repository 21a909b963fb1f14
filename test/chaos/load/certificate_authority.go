package load

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/test/chaos/history"
)

const (
	pkiMount, sshMount = "chaos-pki", "chaos-ssh"
	certificatePolicy  = "chaos-certificates"
	sshPublicKey       = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDtqJ7zOtqQtYqOo0CpvDXNlMhV3HeJDpjrASKGLWdop"
	// crlServer stands for any node in the address of a certificate's CRL.
	crlServer = "http://grove.example/v1/"
	// calledRevoked is the error in the history when an answer says that a certificate is revoked.
	calledRevoked = "the certificate is revoked"
)

var pkiAuthority = authority{
	mount: pkiMount, issuePath: "/issue/", issueBody: map[string]any{"common_name": "chaos.example.com", "format": "der"},
	rotation: post(path.Join(pkiMount, "root/rotate/internal"),
		map[string]any{"common_name": "chaos", "key_type": "ec", "ttl": "720h"}),
	inspect: inspectX509,
}

var sshAuthority = authority{
	mount: sshMount, issuePath: "/sign/", issueBody: map[string]any{"public_key": sshPublicKey},
	rotation: post(sshMount+"/issuers/import", map[string]any{"key_type": "ed25519", "set_default": true}),
	inspect:  inspectSSH,
}

func certificateSetup(keyPrefix string) []request {
	mount := func(path, kind string) request {
		return request{method: "POST", path: "sys/mounts/" + path, key: keyPrefix + kind, body: map[string]any{"type": kind}}
	}
	requests := []request{
		post("sys/policies/acl/"+certificatePolicy, map[string]any{"policy": `
path "auth/token/create" { capabilities = ["update"] }
path "+/+/tied"          { capabilities = ["update"] }`}),
		mount(pkiMount, "pki"), pkiAuthority.rotation, mount(sshMount, "ssh"),
		post(sshMount+"/config/issuers", map[string]any{"disable_replacement": false}), // each rotation is the same request
		sshAuthority.rotation,
		post(pkiMount+"/config/issuers", map[string]any{"default_follows_latest_issuer": true}),
		post(pkiMount+"/config/urls", map[string]any{
			"enable_templating": true, "crl_distribution_points": crlServer + pkiMount + "/issuer/{{issuer_id}}/crl/der",
		}),
	}
	for path, fields := range map[string]map[string]any{
		pkiMount: {"allow_any_name": true, "key_type": "ec", "ttl": "240h"},
		sshMount: {
			"key_type": "ca", "allow_user_certificates": true, "allowed_users": "*", "default_user": "chaos", "ttl": "240h",
		},
	} {
		tied := maps.Clone(fields)
		tied["revoke_with_token"] = true
		requests = append(requests, post(path+"/roles/plain", fields), post(path+"/roles/tied", tied))
	}
	for _, a := range []authority{pkiAuthority, sshAuthority} { // a mount that refuses would test nothing
		requests = append(requests, post(a.mount+a.issuePath+"plain", a.issueBody))
	}
	return requests
}

// inspectX509 prepares cert/SERIAL, OCSP and the CRL. It verifies their signatures with the issuer.
func inspectX509(b *body) (status []inquiry, list inquiry, err error) {
	leaf, leafErr := parseCertificate(b.Data.Certificate)
	issuer, issuerErr := parseCertificate(b.Data.IssuingCA)
	if err := cmp.Or(leafErr, issuerErr); err != nil {
		return nil, list, err
	}
	question, err := ocsp.CreateRequest(leaf, issuer, nil)
	askOCSP := inquiry{history.OCSP, request{
		method: "POST", path: pkiMount + "/ocsp", file: question,
		header: http.Header{"Content-Type": {"application/ocsp-request"}},
		interpret: judgeFile(func(der []byte) (bool, error) {
			r, err := ocsp.ParseResponseForCert(der, leaf, issuer)
			return err == nil && r.Status != ocsp.Good, err
		}),
	}}
	list = inquiry{history.RevocationList, request{
		method: "GET", path: strings.TrimPrefix(strings.Join(leaf.CRLDistributionPoints, ""), crlServer),
		interpret: judgeFile(func(der []byte) (bool, error) {
			crl, err := x509.ParseRevocationList(der)
			if err != nil {
				return false, err
			}
			return slices.ContainsFunc(crl.RevokedCertificateEntries, func(e x509.RevocationListEntry) bool {
				return e.SerialNumber.Cmp(leaf.SerialNumber) == 0
			}), crl.CheckSignatureFrom(issuer)
		}),
	}}
	return []inquiry{askOCSP, storedStatus(pkiMount, b.Data.SerialNumber)}, list, err
}

func parseCertificate(text string) (*x509.Certificate, error) {
	der, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// inspectSSH prepares cert/SERIAL and the KRL, which has the eight random bytes of each revoked serial.
func inspectSSH(b *body) (status []inquiry, list inquiry, err error) {
	serial, err := hex.DecodeString(b.Data.SerialNumber)
	list = inquiry{history.RevocationList, request{
		method: "GET", path: sshMount + "/krl",
		interpret: judgeFile(func(krl []byte) (bool, error) { return bytes.Contains(krl, serial), nil }),
	}}
	return []inquiry{storedStatus(sshMount, b.Data.SerialNumber)}, list, err
}

func storedStatus(mount, serial string) inquiry {
	return inquiry{history.StoredStatus, request{
		method: "GET", path: mount + "/cert/" + serial,
		interpret: func(r *response) { r.refuseUnless(r.body.Data.RevocationTime == 0, calledRevoked) },
	}}
}

// judgeFile turns a file that calls the certificate revoked into a refusal.
func judgeFile(isRevoked func(file []byte) (bool, error)) func(*response) {
	return func(r *response) {
		if r.outcome != history.Applied {
			return
		}
		revoked, err := isRevoked(r.raw)
		r.refuseUnless(!revoked, calledRevoked)
		r.failIfInvalid(err)
	}
}
