package sshca

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

func listCertificates(_ context.Context, rq *engine.Request) (rs *engine.Response, err error) {
	var after engine.Serial
	if text := rq.Text("after"); text != "" {
		if after, err = engine.ParseSerial(text); err != nil {
			return nil, err
		}
	}
	rs = &engine.Response{}
	for _, serial := range rq.Certificates.Serials(after, int(min(rq.Integer("limit"), math.MaxInt32))) {
		rs.Keys = append(rs.Keys, formatSerial(serial))
	}
	return rs, nil
}

func readCertificate(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	serial, err := engine.ParseSerial(rq.Text("serial_number"))
	if err != nil {
		return nil, err
	}
	stored, found := rq.Certificates.Find(serial)
	if !found {
		return nil, engine.ErrNotFound
	}
	cert, err := ssh.ParsePublicKey(stored.Bytes)
	if err != nil {
		return nil, fmt.Errorf("parsing the stored certificate %s: %w", serial, err)
	}
	return &engine.Response{Data: map[string]any{
		"serial_number": formatSerial(serial), "signed_key": string(ssh.MarshalAuthorizedKey(cert)),
		"issuer_id": stored.Issuer, "role": stored.Role, "key_id": stored.CommonName,
		"valid_principals": engine.OrEmpty(stored.Names), "expiration": unixSeconds(stored.NotAfter),
		"revocation_time": unixSeconds(rq.Calendar.Date(stored.RevokedAt)),
	}}, nil
}

func unixSeconds(date token.Date) int64 {
	if date == 0 {
		return 0
	}
	return date.Time().Unix()
}

func revokeCertificate(_ context.Context, rq *engine.Request) (*engine.Response, error) {
	revoke := revokeBySerial
	switch bySerial, byKey := rq.Text("serial_number") != "", rq.Text("signed_key") != ""; {
	case bySerial == byKey:
		return nil, engine.Invalid("send either serial_number or signed_key")
	case byKey:
		revoke = revokeSignedKey
	}
	at, err := revoke(rq)
	if err != nil {
		return nil, err
	}
	return &engine.Response{Data: map[string]any{"revocation_time": unixSeconds(rq.Calendar.Date(at))}}, nil
}

func revokeBySerial(rq *engine.Request) (token.Instant, error) {
	serial, err := engine.ParseSerial(rq.Text("serial_number"))
	if err != nil {
		return 0, err
	}
	at, found := rq.Certificates.Revoke(serial)
	if !found {
		return 0, engine.Invalid("the mount has no unexpired certificate with the serial_number %s: the number is "+
			"hexadecimal, whereas OpenSSH prints it in decimal", rq.Text("serial_number"))
	}
	return at, nil
}

// minForeignSerial is the smallest serial number that can be revoked. The revocation list applies to
// all authorities that a host trusts, and those that count their certificates use small numbers.
const minForeignSerial = 1 << 32

// revokeSignedKey also revokes a certificate that an imported issuer has signed on another server.
func revokeSignedKey(rq *engine.Request) (token.Instant, error) {
	cert, err := parseCertificate(rq.Text("signed_key"))
	if err != nil {
		return 0, err
	}
	record := describe(cert, rq.RealNow())
	if stored, found := rq.Certificates.Find(record.Serial); found && bytes.Equal(stored.Bytes, record.Bytes) {
		return rq.Certificates.RevokeCertificate(record)
	}
	switch a, err := loadAuthority(rq); {
	case err != nil:
		return 0, err
	case a.find(record.Issuer) == nil || !hasValidSignature(cert):
		return 0, engine.Invalid("no issuer of this mount has signed signed_key")
	case record.NotAfter <= rq.NowDate():
		return 0, engine.Invalid("signed_key has expired at %s", record.NotAfter.Time().UTC().Format(time.RFC3339))
	case cert.Serial < minForeignSerial:
		return 0, engine.Invalid("signed_key has the serial number %d, which certificates of other authorities may "+
			"have too: only random numbers can be revoked, so replace the issuer instead", cert.Serial)
	}
	return rq.Certificates.RevokeCertificate(record)
}

func parseCertificate(text string) (*ssh.Certificate, error) {
	key, hasMore, err := parseKeyFile(text)
	if err != nil {
		return nil, engine.Invalid("failed to parse signed_key as SSH certificate: %v", err)
	}
	if hasMore {
		return nil, engine.Invalid("signed_key has further lines: revoke one certificate at a time")
	}
	cert, ok := key.(*ssh.Certificate)
	if !ok {
		return nil, engine.Invalid("signed_key is a plain key: send the certificate, whose file ends in -cert.pub")
	}
	return cert, nil
}

func hasValidSignature(cert *ssh.Certificate) bool {
	unsigned := *cert
	unsigned.Signature = nil
	wire := unsigned.Marshal()
	return cert.SignatureKey.Verify(wire[:len(wire)-4], cert.Signature) == nil // without the empty signature's length
}
