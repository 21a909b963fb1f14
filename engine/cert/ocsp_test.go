package cert

import (
	"context"
	"crypto"
	"crypto/x509"
	"encoding/base64"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/enginetest"
	"github.com/tokengrove/grove/engine/remote"
	"github.com/tokengrove/grove/fsm"
	"github.com/tokengrove/grove/test/testservices"
)

// responder is a configurable OCSP responder for the mount's CA.
type responder struct {
	*httptest.Server
	requests   atomic.Int32
	status     int
	fails      int32 // the number of initial requests that fail
	thisUpdate time.Time
	nextUpdate time.Time
	serial     *big.Int          // nil means the requested serial number
	signer     *x509.Certificate // nil means the CA
	issuer     *x509.Certificate // the issuer named in the response; nil means the CA
	key        crypto.Signer
}

func (w *testMount) responder() *responder {
	r := &responder{status: ocsp.Good, thisUpdate: w.Now.Time(), nextUpdate: w.Now.Time().Add(time.Hour)}
	r.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, rq *http.Request) {
		b, err := io.ReadAll(rq.Body)
		if err != nil {
			w.Error(err)
		}
		if r.requests.Add(1) <= r.fails {
			http.Error(rw, "busy", http.StatusServiceUnavailable)
			return
		}
		q, err := ocsp.ParseRequest(b)
		if err != nil || rq.Header.Get("Content-Type") != "application/ocsp-request" {
			w.Errorf("invalid OCSP request: %v, %v", rq.Header, err)
			return
		}
		t := ocsp.Response{Status: r.status, SerialNumber: q.SerialNumber, ThisUpdate: r.thisUpdate, NextUpdate: r.nextUpdate, RevokedAt: r.thisUpdate}
		if r.serial != nil {
			t.SerialNumber = r.serial
		}
		signer, key := w.ca.Cert, w.ca.Key()
		if r.signer != nil {
			signer, key, t.Certificate = r.signer, r.key, r.signer
		}
		issuer := w.ca.Cert
		if r.issuer != nil {
			issuer = r.issuer
		}
		a, err := ocsp.CreateResponse(issuer, signer, t, key)
		if err != nil {
			w.Error(err)
		}
		rw.Write(a)
	}))
	w.Cleanup(r.Close)
	return r
}

// signWith makes the responder sign with c instead of the CA.
func (r *responder) signWith(c *x509.Certificate, key crypto.Signer) { r.signer, r.key = c, key }

// TestOCSP checks the result of a login for each kind of OCSP response.
func TestOCSP(t *testing.T) {
	hour := time.Hour
	for name, c := range map[string]struct {
		set    func(w *testMount, r *responder)
		code   fsm.Code // 0 if the login succeeds
		text   string
		closed bool // rejected even with ocsp_fail_open
	}{
		"good":    {set: func(*testMount, *responder) {}},
		"revoked": {func(_ *testMount, r *responder) { r.status = ocsp.Revoked }, fsm.Invalid, noMatch, true},
		"unknown": {func(_ *testMount, r *responder) { r.status = ocsp.Unknown }, fsm.Unavailable, "does not know the certificate", false},
		"old": {func(_ *testMount, r *responder) {
			r.thisUpdate, r.nextUpdate = r.thisUpdate.Add(-2*hour), r.thisUpdate.Add(-hour)
		}, fsm.Unavailable, "a status that is outdated or not yet valid", false},
		"issued in the future":       {func(_ *testMount, r *responder) { r.thisUpdate = r.thisUpdate.Add(hour) }, fsm.Unavailable, "a status that is outdated or not yet valid", false},
		"older than the maximum age": {func(_ *testMount, r *responder) { r.thisUpdate = r.thisUpdate.Add(-3 * hour) }, fsm.Unavailable, "a status that is outdated or not yet valid", false},
		"no next update":             {set: func(_ *testMount, r *responder) { r.nextUpdate = time.Time{} }},
		"other serial number":        {func(_ *testMount, r *responder) { r.serial = big.NewInt(7) }, fsm.Unavailable, "not the status", false},
		"other issuer": {func(w *testMount, r *responder) {
			s := w.authority("another")
			r.issuer = s.Cert
			r.signWith(s.Cert, s.Key())
			w.Write("certs/web", values{"ocsp_ca_certificates": s.PEM()})
		}, fsm.Unavailable, "not the status", false},
		"down": {func(w *testMount, _ *responder) {
			w.Write("certs/web", values{"ocsp_servers_override": []string{"http://" + enginetest.ClosedPort(w)}})
		}, fsm.Unavailable, "refuses connections", false},
		"busy at first": {set: func(_ *testMount, r *responder) { r.fails = 1 }},
		"busy":          {func(_ *testMount, r *responder) { r.fails = 9 }, fsm.Unavailable, "answers with status 503", false},
		"by a delegate": {set: func(w *testMount, r *responder) {
			d := w.ca.Issue("ocsp", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageOCSPSigning} })
			r.signWith(d.Leaf, d.PrivateKey.(crypto.Signer))
		}},
		"by an expired delegate": {func(w *testMount, r *responder) {
			d := w.ca.Issue("ocsp", func(c *x509.Certificate) {
				c.ExtKeyUsage, c.NotAfter = []x509.ExtKeyUsage{x509.ExtKeyUsageOCSPSigning}, w.Now.Time().Add(-time.Second)
			})
			r.signWith(d.Leaf, d.PrivateKey.(crypto.Signer))
		}, fsm.Unavailable, "an unauthorized signer", false},
		"by the client itself": {func(w *testMount, r *responder) {
			d := w.ca.Issue("bob")
			r.signWith(d.Leaf, d.PrivateKey.(crypto.Signer))
		}, fsm.Unavailable, "an unauthorized signer", false},
		"by an unknown CA": {func(w *testMount, r *responder) {
			s := w.authority("root") // same name, different key
			r.signWith(s.Cert, s.Key())
		}, fsm.Unavailable, "an unauthorized signer", false},
		"by a configured signer": {set: func(w *testMount, r *responder) {
			s := w.authority("another")
			r.signWith(s.Cert, s.Key())
			w.Write("certs/web", values{"ocsp_ca_certificates": base64.StdEncoding.EncodeToString([]byte(s.PEM()))})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestMount(t, values{"ocsp_enabled": true, "ocsp_this_update_max_age": 2 * hour, "ocsp_max_retries": int64(1)})
			r := w.responder()
			w.presentCert(w.ca.Issue("bob", func(c *x509.Certificate) { c.OCSPServer = []string{r.URL} }))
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

// TestOCSPServers checks which responders are queried and how many must agree.
func TestOCSPServers(t *testing.T) {
	w := newTestMount(t, values{"ocsp_enabled": true, "ocsp_max_retries": int64(0)})
	good, bad, down := w.responder(), w.responder(), "http://"+enginetest.ClosedPort(t)
	bad.status = ocsp.Revoked
	bob := w.ca.Issue("bob")
	w.wantLogin("", "it names no OCSP responder", bob, nil)
	named := w.ca.Issue("bob", func(c *x509.Certificate) { c.OCSPServer = []string{bad.URL} })
	w.wantLogin("", noMatch, named, nil)
	w.Write("certs/web", values{"ocsp_servers_override": []string{down, good.URL, bad.URL}})
	w.wantLogin("web", "", named, nil) // the first response decides
	w.Write("certs/web", values{"ocsp_query_all_servers": true})
	w.wantLogin("", noMatch, named, nil)
	w.Write("certs/web", values{"ocsp_servers_override": []string{good.URL, down}})
	w.presentCert(named)
	_, err := w.Do(engine.Write, "login", nil)
	w.Fails(fsm.Unavailable, "refuses connections", err)

	w.Write("certs/web", values{"ocsp_servers_override": []string{good.URL}})
	l := w.Login(nil)
	good.status = ocsp.Revoked
	w.RenewalFails(fsm.Invalid, noMatch, l)
	w.Write("certs/web", values{"ocsp_enabled": false})
	if _, err := w.Renew(l); err != nil {
		t.Error(err)
	}
}

// An OCSP query for a pinned certificate needs its issuer, from the client or from the entry.
func TestOCSPWithPinnedCertificate(t *testing.T) {
	w := newTestMount(t, nil)
	w.Must(engine.Delete, "certs/web", nil)
	r := w.responder()
	bob := w.ca.Issue("bob", func(c *x509.Certificate) { c.OCSPServer = []string{r.URL} })
	w.Write("certs/pin", values{"certificate": testservices.PEM(bob.Leaf), "ocsp_enabled": true})
	w.wantLogin("", "send the issuer's certificate", bob, nil)
	w.Write("certs/pin", values{"certificate": testservices.PEM(bob.Leaf, w.ca.Cert)})
	w.wantLogin("pin", "", bob, nil)
	r.status = ocsp.Revoked
	w.wantLogin("", noMatch, bob, nil)
}

// Only a responder that has failed lets a certificate in. A full gate and an answer beyond Grove's limit do not.
func TestOwnBoundsDoNotFailOpen(t *testing.T) {
	w := newTestMount(t, values{"ocsp_enabled": true, "ocsp_fail_open": true, "ocsp_max_retries": int64(0)})
	healthy := w.responder()
	healthy.status = ocsp.Revoked
	w.Write("certs/web", values{"ocsp_servers_override": []string{healthy.URL}})
	bob := w.ca.Issue("bob")

	var entered, left sync.WaitGroup
	answer := make(chan struct{})
	entered.Add(remote.MaxCalls)
	for range remote.MaxCalls {
		left.Go(func() {
			w.Outside.Call(t.Context(), remote.Target{Key: healthy.URL}, func() error { entered.Done(); <-answer; return nil })
		})
	}
	entered.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	w.presentCert(bob)
	_, err := w.DoIn(ctx, engine.Write, "login", nil)
	w.Fails(fsm.Unavailable, "the OCSP responder was not asked", err)
	close(answer)
	left.Wait()
	w.wantLogin("", noMatch, bob, nil)

	wordy := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		rw.Write(make([]byte, maxOCSPResponse+1))
	}))
	defer wordy.Close()
	w.Write("certs/web", values{"ocsp_servers_override": []string{wordy.URL}})
	w.Refused(fsm.Unavailable, "answers with more than", engine.Write, "login", nil)
}
