package pki

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"maps"
	"math/big"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm"
)

// wantCRL reads a CRL of an issuer, which must list exactly the given certificates.
func (m testMount) wantCRL(path string, issuer *x509.Certificate, revoked ...*x509.Certificate) *x509.RevocationList {
	m.Helper()
	crl := must(x509.ParseRevocationList(must(m.Do(engine.Read, path, nil)).Raw.Body))
	var got, want list
	for _, e := range crl.RevokedCertificateEntries {
		got = append(got, engine.SerialOf(e.SerialNumber).String())
	}
	for _, c := range revoked {
		want = append(want, serialOf(c))
	}
	if err := crl.CheckSignatureFrom(issuer); err != nil || !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		m.Errorf("%s: got %q and %v, want %q", path, got, err, want)
	}
	return crl
}

func (m testMount) askOCSP(c, issuer *x509.Certificate) *engine.Response {
	request := base64.StdEncoding.EncodeToString(must(ocsp.CreateRequest(c, issuer, nil)))
	return must(m.Do(engine.Read, "ocsp/"+request, nil))
}

func (m testMount) wantOCSP(c, issuer *x509.Certificate, want int) {
	m.Helper()
	if got := must(ocsp.ParseResponseForCert(m.askOCSP(c, issuer).Raw.Body, c, issuer)).Status; got != want {
		m.Errorf("got the OCSP status %d, want %d", got, want)
	}
}

func TestCachesNeverHideARevocation(t *testing.T) {
	m := newMount(t)
	m.setRole(values{"revoke_with_token": true})
	c := m.certify("issue/r", values{"common_name": "localhost"})
	first, good := m.wantCRL("crl", m.root), m.askOCSP(c, m.root).Raw.Body
	m.Now = m.Now.Add(time.Second)
	if !bytes.Equal(m.wantCRL("crl", m.root).Raw, first.Raw) || !bytes.Equal(m.askOCSP(c, m.root).Raw.Body, good) {
		t.Error("an unchanged CRL or OCSP response was signed again")
	}
	m.wantOCSP(c, m.root, ocsp.Good)

	m.Certificates.EndToken()
	m.wantOCSP(c, m.root, ocsp.Revoked)
	second := m.wantCRL("crl", m.root, c)
	m.Now = m.Now.Add(2 * time.Hour)
	third := m.wantCRL("crl", m.root)
	m.Now = m.Now.Add(maxCRLAge)
	fourth := m.wantCRL("crl", m.root)
	numbers := []*big.Int{first.Number, second.Number, third.Number, fourth.Number}
	if !slices.IsSortedFunc(numbers, (*big.Int).Cmp) || !fourth.ThisUpdate.Add(statusBackdating).Equal(m.Now.Time()) {
		t.Errorf("got the numbers %v and the last date %v, want rising numbers and a minute before %v", numbers, fourth.ThisUpdate, m.Now.Time())
	}
}

func TestOCSPOfCertificatesThatAreNotStored(t *testing.T) {
	m := newMount(t)
	sub := m.addIntermediate(nil)
	m.setRole(values{"no_store": true})
	c := m.certify("issue/r", values{"common_name": "localhost"})
	m.wantOCSP(c, m.root, ocsp.Good)
	m.Refused(fsm.Invalid, "not found", engine.Write, "revoke", values{"serial_number": serialOf(c)})
	m.Write("revoke", values{"certificate": pemOf(c)})
	m.wantOCSP(c, m.root, ocsp.Revoked)
	m.wantOCSP(c, sub, ocsp.Unknown)
	m.wantOCSP(&x509.Certificate{SerialNumber: big.NewInt(7)}, m.root, ocsp.Unknown)
	if got := m.askOCSP(c, c).Status; got != http.StatusUnauthorized {
		t.Errorf("got status %d for another issuer, want 401", got)
	}
	if got := must(m.Do(engine.Write, "ocsp", values{"body": "AAAA"})).Status; got != http.StatusBadRequest {
		t.Errorf("got status %d for a malformed request, want 400", got)
	}
}

func TestOCSPCallsTheCertificatesOfARevokedIssuerRevoked(t *testing.T) {
	m := newMount(t)
	sub := m.addIntermediate(nil)
	m.setRole(nil)
	c, other := m.certify("issuer/sub/issue/r", values{"common_name": "localhost"}), m.certify("issue/r", values{"common_name": "localhost"})
	m.wantOCSP(c, sub, ocsp.Good)
	m.Write("issuer/sub/revoke", nil)
	m.wantOCSP(c, sub, ocsp.Revoked)

	// Another certificate of the same subject and key keeps the chain valid.
	m.certify("root/generate/existing", values{"common_name": "Root", "issuer_name": "again"})
	m.Write("issuer/default/revoke", nil)
	m.wantOCSP(other, m.root, ocsp.Good)
}

func TestNoticesWatchTheDefaultIssuerOfARenewedCA(t *testing.T) {
	m := newMount(t)
	wantWatched := func(c *x509.Certificate) {
		t.Helper()
		watched := slices.Collect(maps.Values(m.Certificates.Issuers))
		if len(watched) != 1 || watched[0].Serial != engine.SerialOf(c.SerialNumber) {
			t.Errorf("got %d watched issuers, want only %s", len(watched), serialOf(c))
		}
	}
	short := m.certify("root/generate/existing", values{"common_name": "Root", "issuer_name": "short", "ttl": "1h"})
	wantWatched(m.root)
	m.Write("config/issuers", values{"default": "short"})
	wantWatched(short)
}

func TestRoleWriteKeepsRevokeWithToken(t *testing.T) {
	m := newMount(t)
	for _, want := range []bool{true, false} {
		m.setRole(values{"revoke_with_token": want})
		m.setRole(nil)
		if got := string(must(json.Marshal(m.Must(engine.Read, "roles/r", nil)["revoke_with_token"]))); got != strconv.FormatBool(want) {
			t.Errorf("got revoke_with_token %s, want %t", got, want)
		}
	}
}

func TestRevocationsOutlastTheirIssuer(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	c := m.certify("issue/r", values{"common_name": "localhost"})
	m.Write("revoke", values{"serial_number": serialOf(c)})
	reissued := m.certify("root/generate/existing", values{"common_name": "Root", "issuer_name": "again"})
	m.Must(engine.Delete, "issuer/default", nil)
	m.wantCRL("issuer/again/crl/der", reissued, c)
	m.Must(engine.Delete, "issuer/again", nil)
	m.Write("issuers/import/cert", values{"pem_bundle": pemOf(m.root)})
	m.wantCRL("crl", m.root, c)
}

func TestRevocationNeedsProof(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	mine, other := m.Write("issue/r", values{"common_name": "localhost"}), m.Write("issue/r", values{"common_name": "localhost"})
	m.Refused(fsm.Invalid, "does not belong", engine.Write, "revoke-with-key",
		values{"serial_number": other["serial_number"], "private_key": mine["private_key"]})
	m.Refused(fsm.Invalid, "PEM block", engine.Write, "revoke-with-key", values{"serial_number": other["serial_number"]})

	serial := must(engine.ParseSerial(other["serial_number"].(string))).Int()
	forged := &x509.Certificate{SerialNumber: serial, RawSubject: m.root.RawSubject, NotAfter: m.root.NotAfter}
	der := must(x509.CreateCertificate(m.Request(0, "", nil).Rand, forged, forged, testKey.Public(), testKey))
	m.Refused(fsm.Invalid, "no issuer", engine.Write, "revoke", values{"certificate": toPEM(pemCertificate, der)})

	m.Write("revoke-with-key", values{"serial_number": mine["serial_number"], "private_key": mine["private_key"]})
	m.Lists("certs/revoked", mine["serial_number"].(string))
}

func TestRevokedIssuerStaysRevokedAfterItsDeletion(t *testing.T) {
	m := newMount(t)
	m.setRole(nil)
	backup := m.Store
	m.Write("issuer/default/revoke", nil)
	m.Must(engine.Delete, "issuer/default", nil)
	m.Restore(backup)
	m.Refused(fsm.Invalid, "is revoked", engine.Write, "issue/r", values{"common_name": "localhost"})

	m.Must(engine.Delete, "issuer/default", nil)
	m.Write("issuers/import/cert", values{"pem_bundle": pemOf(m.root)})
	m.Refused(fsm.Invalid, "is revoked", engine.Write, "issue/r", values{"common_name": "localhost"})
}
