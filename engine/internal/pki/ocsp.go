package pki

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"
	"weak"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/crypto/ocsp"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/cache"
	"github.com/tokengrove/grove/fsm/token"
)

const (
	maxOCSPRequestBytes = 4 << 10 // in base64
	// maxOCSPAge is the longest time for which a node repeats a response whose status has not changed.
	maxOCSPAge = time.Minute
)

// ocspStatement is the content of a response, apart from its dates.
type ocspStatement struct {
	issuer    weak.Pointer[issuer] // changes with the authority, and keeps no private key in memory
	hash      crypto.Hash
	serial    engine.Serial
	status    int
	revokedAt int64 // in Unix seconds
}

type signedOCSP struct {
	der    []byte
	signed token.Instant
}

func ocspResponse(status int, der []byte) *engine.Response {
	rs := rawResponse("application/ocsp-response", der)
	rs.Status = status
	return rs
}

// answerOCSP reads the status of a certificate anew for each request, and saves only the signing.
func (e *Engine) answerOCSP(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	request := parseOCSPRequest(cmp.Or(rq.Text("request"), rq.Text(engine.BodyField)))
	if request == nil {
		return ocspResponse(http.StatusBadRequest, ocsp.MalformedRequestErrorResponse), nil
	}
	a, err := e.authority(rq)
	if err != nil {
		return nil, err
	}
	i := find(a.Issuers, func(i *issuer) bool { return i.answers(request) })
	if i == nil || a.CRL.OCSPDisabled {
		return ocspResponse(http.StatusUnauthorized, ocsp.UnauthorizedErrorResponse), nil
	}
	der, err := e.currentOCSP(ctx, a, i, rq, request)
	if errors.Is(err, errBusy) {
		return ocspResponse(http.StatusTooManyRequests, ocsp.TryLaterErrorResponse), nil
	}
	return ocspResponse(http.StatusOK, der), err
}

// parseOCSPRequest returns nil for a request that is not valid.
func parseOCSPRequest(text string) *ocsp.Request {
	if len(text) > maxOCSPRequestBytes {
		return nil
	}
	der, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil
	}
	request, err := ocsp.ParseRequest(der)
	if err != nil || request.SerialNumber.Sign() < 0 || request.SerialNumber.BitLen() > 512 {
		return nil
	}
	return request
}

// answers reports whether a request names the issuer, and the issuer can sign the response. Package
// ocsp cannot sign with Ed25519.
func (i *issuer) answers(request *ocsp.Request) bool {
	hasHash := func(b, want []byte) bool {
		h := request.HashAlgorithm.New()
		h.Write(b)
		return bytes.Equal(h.Sum(nil), want)
	}
	if !i.can(usageOCSP) || i.key.Spec.Type == keyEd25519 || !hasHash(i.cert.RawSubject, request.IssuerNameHash) {
		return false
	}
	bits, err := publicKeyBits(i.cert.RawSubjectPublicKeyInfo)
	return err == nil && hasHash(bits, request.IssuerKeyHash)
}

func (e *Engine) currentOCSP(
	ctx context.Context, a *authority, i *issuer, rq *engine.Request, request *ocsp.Request,
) (der []byte, err error) {
	_, lifetime, err := a.CRL.lifetimes()
	if err != nil {
		return nil, err
	}
	s := ocspStatement{
		issuer: weak.Make(i), hash: request.HashAlgorithm, serial: engine.SerialOf(request.SerialNumber),
		status: ocsp.Unknown,
	}
	stored, found := rq.Certificates.Find(s.serial)
	lane := e.unknownOCSP // anybody can invent serial numbers, which must not delay the real ones
	switch {
	case found && stored.Issuer == string(i.signer):
		if lane, s.status = e.storedOCSP, ocsp.Good; stored.RevokedAt != 0 {
			s.status, s.revokedAt = ocsp.Revoked, rq.Time(stored.RevokedAt).Unix()
		}
	case !found && len(s.serial) == unstoredSerialBytes:
		s.status = ocsp.Good
	}
	if s.status == ocsp.Good && i.RevokedAt != 0 && a.latestCertificates()[i.signer] == nil {
		s.status, s.revokedAt = ocsp.Revoked, i.RevokedAt // no valid certificate of the issuer is left
	}
	maxAge := min(maxOCSPAge, cmp.Or(lifetime/10, time.Second))
	if r, ok := lane.responses.Get(s); ok && rq.NowDate().Sub(r.signed).Abs() < maxAge {
		return r.der, nil
	}
	leave, err := rq.AwaitCPU(ctx, lane.work)
	if err != nil {
		return nil, errBusy
	}
	defer leave()
	if der, err = i.signOCSP(rq, s, lifetime); err == nil {
		lane.responses.Add(s, signedOCSP{der, rq.NowDate()})
	}
	return der, err
}

var errBusy = engine.Unreachable("too many requests wait for a signature: try again")

// ocspLane signs and keeps the responses for one class of serial numbers.
type ocspLane struct {
	work      engine.Work
	responses *lru.Cache[ocspStatement, signedOCSP]
}

func newOCSPLane(work engine.Work, responses int) ocspLane {
	return ocspLane{work, cache.NewLRU[ocspStatement, signedOCSP](responses)}
}

func (i *issuer) signOCSP(rq *engine.Request, s ocspStatement, lifetime time.Duration) ([]byte, error) {
	private, err := i.key.open(rq)
	if err != nil {
		return nil, err
	}
	thisUpdate, nextUpdate := statusPeriod(rq.RealNow(), lifetime)
	template := ocsp.Response{
		Status: s.status, SerialNumber: s.serial.Int(), IssuerHash: s.hash, ThisUpdate: thisUpdate,
		RevokedAt: time.Unix(s.revokedAt, 0),
	}
	if lifetime > 0 {
		template.NextUpdate = nextUpdate
	}
	der, err := ocsp.CreateResponse(i.cert, i.cert, template, private)
	if err != nil {
		return nil, fmt.Errorf("signing an OCSP response of issuer %s: %w", i.ID, err)
	}
	return der, nil
}
