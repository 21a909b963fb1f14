package operator

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"time"
)

const (
	shortTTL = 3 * time.Second
	// timeTolerance covers the rounding to seconds, and the error with which nodes know each other's time.
	timeTolerance = 1500 * time.Millisecond
)

// shortToken is a token whose end the run watches. The bounds come from the times of the request and of its
// answer, so a busy machine only widens them.
type shortToken struct {
	secret                 string
	earliestEnd, latestEnd time.Time
}

func (r *run) createShortToken() (token shortToken) {
	m := r.pick(r.running())
	r.await(serviceTime, m.String()+" creates a short token", func() error {
		token.earliestEnd = time.Now().Add(shortTTL - timeTolerance)
		response := m.addr.call(requestTimeout, http.MethodPost, "auth/token/create", r.root,
			map[string]any{"policies": "default", "ttl": shortTTL.String()})
		token.secret, token.latestEnd = response.Text("auth", "client_token"), time.Now().Add(shortTTL+timeTolerance)
		return wantOK(m, response)
	})
	r.logf("%s has created a token of %s", m, shortTTL)
	return token
}

// awaitEnd checks that every running member ends a token on time.
func (r *run) awaitEnd(token shortToken) {
	r.await(serviceTime+shortTTL, "every running member refuses the token of "+shortTTL.String(), func() error {
		return r.lookUpShortToken(token)
	})
	r.ledger.markEnded(token.secret)
}

// lookUpShortToken reports an answer that is early or late as a fault. It returns nil if all members refuse the token.
func (r *run) lookUpShortToken(token shortToken) error {
	var pending []error
	for _, m := range r.running() {
		sent := time.Now()
		switch response := lookUp(m, token.secret, requestTimeout); {
		case response.Status == http.StatusOK && sent.After(token.latestEnd):
			r.failf("%s accepts a token of %s after %s", m, shortTTL, sent.Sub(token.latestEnd)+shortTTL+timeTolerance)
		case response.Status != http.StatusForbidden:
			pending = append(pending, fmt.Errorf("%s answers %s", m, describe(response)))
		case time.Now().Before(token.earliestEnd):
			r.failf("%s refuses a token of %s at least %s early", m, shortTTL, time.Until(token.earliestEnd)+timeTolerance)
		}
	}
	return errors.Join(pending...)
}

// checkWithWrongClocks checks that the members write, that time runs, and that no token ends without a leap or
// returns. A member may be unhealthy meanwhile, and may answer a lookup with 503.
func (r *run) checkWithWrongClocks() {
	r.await(serviceTime, "every running member writes, whatever the clocks read", r.allWrite)
	token := r.createShortToken()
	if r.ledger.possibleLeap() > 0 {
		token.earliestEnd = time.Time{}
	}
	for late := false; !late; time.Sleep(pollInterval) {
		late = time.Now().After(token.latestEnd)
		if r.checkProcesses(); r.lookUpShortToken(token) == nil {
			break
		}
	}
	r.ledger.markEnded(token.secret)
	valid, _, ended := r.ledger.tokens()
	err := inParallel(r.running(), func(m *machine) error {
		return errors.Join(r.checkNoneRefused(m, valid), checkNoneWorks(m, ended))
	})
	if err != nil {
		r.failf("%v", err)
	}
	r.findEndedTokens()
}

// checkNoneRefused checks tokens that were valid a moment ago. The client may have revoked some since.
func (r *run) checkNoneRefused(m *machine, tokens []string) error {
	for _, token := range tokens {
		response := lookUp(m, token, time.Second)
		if response.Status == 0 {
			break
		}
		if response.Status == http.StatusForbidden && r.ledger.has(token) {
			return fmt.Errorf("%s refuses a token that no majority of the clocks can have ended", m)
		}
	}
	return nil
}

// findEndedTokens asks for the tokens that a leap may have ended. One that is refused must never work again.
func (r *run) findEndedTokens() {
	_, doubtful, _ := r.ledger.tokens()
	for _, token := range doubtful {
		switch lookUp(r.running()[0], token, time.Second).Status {
		case http.StatusForbidden:
			r.ledger.markEnded(token)
		case 0:
			return
		}
	}
}

// awaitRealTime waits until the answers and a new certificate carry the real time.
func (r *run) awaitRealTime() {
	issuer := r.pick(r.running())
	r.await(serviceTime, "answers and certificates carry the real time", func() error {
		if err := inParallel(r.running(), r.checkTimesInAnswers); err != nil {
			return err
		}
		return r.checkTimesInCertificate(issuer)
	})
}

// wantPresent checks that got lies between the start of a request and now.
func wantPresent(m *machine, what string, got, sent time.Time) error {
	if got.Before(sent.Add(-timeTolerance)) || got.After(time.Now().Add(timeTolerance)) {
		return fmt.Errorf("%s answers with %s that is off by %s", m, what, got.Sub(sent).Round(time.Second))
	}
	return nil
}

func (r *run) checkTimesInAnswers(m *machine) error {
	const ttl = time.Hour
	sent := time.Now()
	created := m.addr.call(requestTimeout, http.MethodPost, "auth/token/create", r.root,
		map[string]any{"policies": "default", "ttl": ttl.String()})
	token := lookUp(m, created.Text("auth", "client_token"), requestTimeout)
	if err := errors.Join(wantOK(m, created), wantOK(m, token)); err != nil {
		return err
	}
	issued, issueErr := time.Parse(time.RFC3339, token.Text("data", "issue_time"))
	expires, expiryErr := time.Parse(time.RFC3339, token.Text("data", "expire_time"))
	serverTime, _ := m.health().Body["server_time_utc"].(float64)
	return errors.Join(issueErr, expiryErr,
		wantPresent(m, "an issue_time", issued, sent),
		wantPresent(m, "an expire_time", expires.Add(-ttl), sent),
		wantPresent(m, "a server_time_utc", time.Unix(int64(serverTime), 0), sent))
}

func (r *run) checkTimesInCertificate(m *machine) error {
	const ttl = time.Hour
	// The mount may exist from an earlier step. Any other error shows in the last request.
	m.addr.call(requestTimeout, http.MethodPost, "sys/mounts/pki", r.root, map[string]any{"type": "pki"})
	m.addr.call(requestTimeout, http.MethodDelete, "pki/root", r.root, nil)
	sent := time.Now()
	response := m.addr.call(requestTimeout, http.MethodPost, "pki/root/generate/internal", r.root,
		map[string]any{"common_name": "explorer", "key_type": "ec", "ttl": ttl.String()})
	block, _ := pem.Decode([]byte(response.Text("data", "certificate")))
	if block == nil {
		return fmt.Errorf("%s makes no certificate: %s", m, describe(response))
	}
	certificate, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return err
	}
	if certificate.NotBefore.After(time.Now()) {
		return fmt.Errorf("%s makes a certificate that is not valid before %s", m, certificate.NotBefore)
	}
	return wantPresent(m, "an end of a certificate", certificate.NotAfter.Add(-ttl), sent)
}
