package cert

import (
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// responder answers for an authority, by what a test sets.
type responder struct {
	*httptest.Server
	asked  atomic.Int32
	status int
	fails  int32 // so many of the first requests
	this   time.Time
	next   time.Time
	serial *big.Int          // "": the one that is asked for
	by     *x509.Certificate // who signs; nil: the authority
	issuer *x509.Certificate // of whose certificate it tells; nil: the authority
	key    crypto.Signer
}

func (w *testMount) responder() *responder {
	r := &responder{status: ocsp.Good, this: w.Now.Time(), next: w.Now.Time().Add(time.Hour)}
	r.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, rq *http.Request) {
		b, err := io.ReadAll(rq.Body)
		if err != nil {
			w.Error(err)
		}
		if r.asked.Add(1) <= r.fails {
			http.Error(rw, "busy", http.StatusServiceUnavailable)
			return
		}
		q, err := ocsp.ParseRequest(b)
		if err != nil || rq.Header.Get("Content-Type") != "application/ocsp-request" {
			w.Errorf("the question: %v, %v", rq.Header, err)
			return
		}
		t := ocsp.Response{Status: r.status, SerialNumber: q.SerialNumber, ThisUpdate: r.this, NextUpdate: r.next, RevokedAt: r.this}
		if r.serial != nil {
			t.SerialNumber = r.serial
		}
		by, key := w.ca.Cert, w.ca.Key()
		if r.by != nil {
			by, key, t.Certificate = r.by, r.key, r.by
		}
		issuer := w.ca.Cert
		if r.issuer != nil {
			issuer = r.issuer
		}
		a, err := ocsp.CreateResponse(issuer, by, t, key)
		if err != nil {
			w.Error(err)
		}
		rw.Write(a)
	}))
	w.Cleanup(r.Close)
	return r
}

// signer has answers signed by another one than the authority.
func (r *responder) signer(c *x509.Certificate, key crypto.Signer) { r.by, r.key = c, key }

// TestOCSP: what a responder may say, and what becomes of the login.
func TestOCSP(t *testing.T) {
	hour := time.Hour
	for name, c := range map[string]struct {
		set    func(w *testMount, r *responder)
		code   fsm.Code // 0: logs in
		text   string
		closed bool // also with ocsp_fail_open
	}{
		"good":            {set: func(*testMount, *responder) {}},
		"revoked":         {func(_ *testMount, r *responder) { r.status = ocsp.Revoked }, fsm.Invalid, unfit, true},
		"unknown":         {func(_ *testMount, r *responder) { r.status = ocsp.Unknown }, fsm.Unavailable, "does not know the certificate", false},
		"old":             {func(_ *testMount, r *responder) { r.this, r.next = r.this.Add(-2*hour), r.this.Add(-hour) }, fsm.Unavailable, "a status that is outdated or not yet valid", false},
		"of the future":   {func(_ *testMount, r *responder) { r.this = r.this.Add(hour) }, fsm.Unavailable, "a status that is outdated or not yet valid", false},
		"older than said": {func(_ *testMount, r *responder) { r.this = r.this.Add(-3 * hour) }, fsm.Unavailable, "a status that is outdated or not yet valid", false},
		"without an end":  {set: func(_ *testMount, r *responder) { r.next = time.Time{} }},
		"of another one":  {func(_ *testMount, r *responder) { r.serial = big.NewInt(7) }, fsm.Unavailable, "something other than the status", false},
		"of another authority's": {func(w *testMount, r *responder) {
			s := w.authority("another")
			r.issuer = s.Cert
			r.signer(s.Cert, s.Key())
			w.Write("certs/web", values{"ocsp_ca_certificates": s.PEM()})
		}, fsm.Unavailable, "something other than the status", false},
		"down": {func(w *testMount, _ *responder) {
			w.Write("certs/web", values{"ocsp_servers_override": []string{"http://" + enginetest.ClosedPort(w)}})
		}, fsm.Unavailable, "refuses connections", false},
		"busy at first": {set: func(_ *testMount, r *responder) { r.fails = 1 }},
		"busy":          {func(_ *testMount, r *responder) { r.fails = 9 }, fsm.Unavailable, "answers with status 503", false},
		"by a deputy": {set: func(w *testMount, r *responder) {
			d := w.ca.Issue("ocsp", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageOCSPSigning} })
			r.signer(d.Leaf, d.PrivateKey.(crypto.Signer))
		}},
		"by an expired deputy": {func(w *testMount, r *responder) {
			d := w.ca.Issue("ocsp", func(c *x509.Certificate) {
				c.ExtKeyUsage, c.NotAfter = []x509.ExtKeyUsage{x509.ExtKeyUsageOCSPSigning}, w.Now.Time().Add(-time.Second)
			})
			r.signer(d.Leaf, d.PrivateKey.(crypto.Signer))
		}, fsm.Unavailable, "an unauthorized signer", false},
		"by the client itself": {func(w *testMount, r *responder) {
			d := w.ca.Issue("bob")
			r.signer(d.Leaf, d.PrivateKey.(crypto.Signer))
		}, fsm.Unavailable, "an unauthorized signer", false},
		"by a stranger": {func(w *testMount, r *responder) {
			s := w.authority("root") // of the same name
			r.signer(s.Cert, s.Key())
		}, fsm.Unavailable, "an unauthorized signer", false},
		"by who the entry names": {set: func(w *testMount, r *responder) {
			s := w.authority("another")
			r.signer(s.Cert, s.Key())
			w.Write("certs/web", values{"ocsp_ca_certificates": base64.StdEncoding.EncodeToString([]byte(s.PEM()))})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t, values{"ocsp_enabled": true, "ocsp_this_update_max_age": 2 * hour, "ocsp_max_retries": int64(1)})
			r := w.responder()
			w.show(w.ca.Issue("bob", func(c *x509.Certificate) { c.OCSPServer = []string{r.URL} }))
			c.set(w, r)
			rs, err := w.Do(engine.Write, "login", nil)
			if c.text == "" {
				if err != nil || rs.Login == nil {
					t.Fatalf("got %+v, %v, want a login", rs, err)
				}
				return
			}
			w.Fails(c.code, c.text, err)
			w.Write("certs/web", values{"ocsp_fail_open": true})
			rs, err = w.Do(engine.Write, "login", nil)
			if (err != nil) != c.closed {
				t.Fatalf("with ocsp_fail_open: %v, want a refusal: %v", err, c.closed)
			}
			if !c.closed && (len(rs.Warnings) != 1 || !strings.Contains(rs.Warnings[0], c.text)) {
				t.Errorf("with ocsp_fail_open the warnings are %q, want one with %q", rs.Warnings, c.text)
			}
		})
	}
}

// TestOCSPServers: which responders are asked, and how many must agree.
func TestOCSPServers(t *testing.T) {
	w := newTestMount(t, values{"ocsp_enabled": true, "ocsp_max_retries": int64(0)})
	good, bad, down := w.responder(), w.responder(), "http://"+enginetest.ClosedPort(t)
	bad.status = ocsp.Revoked
	bob := w.ca.Issue("bob")
	w.by("", "it names no OCSP responder", bob, nil)
	named := w.ca.Issue("bob", func(c *x509.Certificate) { c.OCSPServer = []string{bad.URL} })
	w.by("", unfit, named, nil)
	w.Write("certs/web", values{"ocsp_servers_override": []string{down, good.URL, bad.URL}})
	w.by("web", "", named, nil) // the first that answers
	w.Write("certs/web", values{"ocsp_query_all_servers": true})
	w.by("", unfit, named, nil)
	w.Write("certs/web", values{"ocsp_servers_override": []string{good.URL, down}})
	w.show(named)
	_, err := w.Do(engine.Write, "login", nil)
	w.Fails(fsm.Unavailable, "refuses connections", err)

	w.Write("certs/web", values{"ocsp_servers_override": []string{good.URL}})
	l := w.Login(nil)
	good.status = ocsp.Revoked
	_, err = w.Renew(l)
	w.Fails(fsm.Invalid, unfit, err)
	w.Write("certs/web", values{"ocsp_enabled": false})
	if _, err := w.Renew(l); err != nil {
		t.Error(err)
	}
}

// TestOCSPOfPinned: the issuer is not trusted, and must be shown to be asked: by the client, or in
// the entry.
func TestOCSPOfPinned(t *testing.T) {
	w := newTestMount(t, nil)
	w.Must(engine.Delete, "certs/web", nil)
	r := w.responder()
	bob := w.ca.Issue("bob", func(c *x509.Certificate) { c.OCSPServer = []string{r.URL} })
	w.Write("certs/pin", values{"certificate": testservices.PEM(bob.Leaf), "ocsp_enabled": true})
	w.by("", "send the issuer's certificate", bob, nil)
	w.Write("certs/pin", values{"certificate": testservices.PEM(bob.Leaf, w.ca.Cert)})
	w.by("pin", "", bob, nil)
	r.status = ocsp.Revoked
	w.by("", unfit, bob, nil)
}
