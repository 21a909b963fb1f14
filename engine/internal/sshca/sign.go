package sshca

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/engine/internal/certlife"
	"github.com/tokengrove/grove/fsm/token"
)

var certificateFields = engine.Fields{
	"ttl": engine.Seconds, "valid_principals": engine.Strings, "cert_type": engine.Text, "key_id": engine.Text,
	"critical_options": engine.Pairs, "extensions": engine.Pairs,
}

const (
	// maxPartBytes bounds the key ID, the critical options and the extensions of a certificate. OpenSSH
	// reads no packet above 256 KiB, which must hold all three and the principals.
	maxPartBytes = 64 << 10
	// maxLifetime keeps the end of a certificate within the range of token.Instant.
	maxLifetime = 100 * 365 * 24 * time.Hour
)

func signKey(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := requireRole(rq, rq.Text("role"), caRole)
	if err != nil {
		return nil, err
	}
	key, spec, err := parsePublicKey(rq.Text("public_key"))
	if err != nil {
		return nil, err
	}
	d, err := newDraft(rq, r, spec)
	if err != nil {
		return nil, err
	}
	d.warnings = append(d.warnings, warnOfFurtherKeys(rq.Values)...)
	return d.sign(ctx, rq, key)
}

// issueKey checks the whole request before it generates a key, which can take seconds.
func issueKey(ctx context.Context, rq *engine.Request) (*engine.Response, error) {
	r, err := requireRole(rq, rq.Text("role"), caRole)
	if err != nil {
		return nil, err
	}
	spec, err := requestedSpec(rq.Values)
	if err != nil {
		return nil, err
	}
	d, err := newDraft(rq, r, spec)
	if err != nil {
		return nil, err
	}
	key, err := generateKeyPair(ctx, rq, spec)
	if err != nil {
		return nil, err
	}
	rs, err := d.sign(ctx, rq, key.public)
	if err != nil {
		return nil, err
	}
	rs.Data["private_key"], rs.Data["private_key_type"] = string(key.private), cmp.Or(rq.Text("key_type"), "rsa")
	return rs, nil
}

// draft is a certificate that its role allows, without the key and the signature.
type draft struct {
	cert     ssh.Certificate
	role     *role
	issuer   *issuer
	warnings []string
}

func newDraft(rq *engine.Request, r *role, spec keySpec) (*draft, error) {
	certType, err := r.certificateType(rq.Text("cert_type"))
	if err != nil {
		return nil, err
	}
	d := &draft{role: r, cert: ssh.Certificate{CertType: certType, KeyId: rq.Text("key_id")}}
	if err := cmp.Or(r.KeyLengths.check(spec), r.checkKeyID(d.cert.KeyId)); err != nil {
		return nil, err
	}
	if d.cert.ValidPrincipals, err = r.principals(rq, certType == ssh.HostCert); err != nil {
		return nil, err
	}
	if d.cert.CriticalOptions, err = r.criticalOptions(rq); err != nil {
		return nil, err
	}
	if d.cert.Extensions, err = r.extensions(rq); err != nil {
		return nil, err
	}
	ttl, err := r.lifetime(rq)
	if err != nil {
		return nil, err
	}
	now := rq.RealNow()
	end := now.Add(ttl)
	if r.RevokeWithToken {
		if end, d.warnings, err = certlife.FitIntoToken(rq, now, end); err != nil {
			return nil, err
		}
	}
	d.cert.ValidAfter, d.cert.ValidBefore = uint64(max(0, now.Add(-r.NotBefore).Unix())), uint64(end.Unix())
	_, d.issuer, err = resolveIssuer(rq, r.IssuerRef)
	return d, err
}

func (r *role) certificateType(name string) (uint32, error) {
	switch name = cmp.Or(name, "user"); {
	case name == "user" && r.AllowUser:
		return ssh.UserCert, nil
	case name == "host" && r.AllowHost:
		return ssh.HostCert, nil
	case name == "user" || name == "host":
		return 0, engine.Invalid("cert_type '%s' is not allowed by role", name)
	}
	return 0, engine.Invalid("cert_type must be either 'user' or 'host'")
}

func (r *role) checkKeyID(id string) error {
	switch {
	case id != "" && !r.AllowKeyIDs:
		return engine.Invalid("setting key_id is not allowed by role")
	case len(id) > maxPartBytes || hasControl(id):
		return engine.Invalid("key_id must have at most %d bytes, and no control character", maxPartBytes)
	}
	return nil
}

// keyID returns the text by which the log of a host names a certificate.
func (r *role) keyID(rq *engine.Request, key ssh.PublicKey) (string, error) {
	format := "vault-{{token_display_name}}-{{public_key_hash}}"
	if rq.Client.DisplayName == "" {
		format = "vault-{{public_key_hash}}"
	}
	hash := sha256.Sum256(key.Marshal())
	format = cmp.Or(r.KeyIDFormat, format)
	pairs := []string{
		"{{token_display_name}}", rq.Client.DisplayName, "{{role_name}}", rq.Text("role"),
		"{{public_key_hash}}", hex.EncodeToString(hash[:]),
	}
	size := len(format) // checked first, because the format may repeat a long value
	for pair := range slices.Chunk(pairs, 2) {
		variable, value := pair[0], pair[1]
		size += strings.Count(format, variable) * (len(value) - len(variable))
	}
	if size > maxPartBytes {
		return "", engine.Invalid("a key ID may have %d bytes, and key_id_format of the role gives %d", maxPartBytes, size)
	}
	return strings.ToValidUTF8(strings.NewReplacer(pairs...).Replace(format), ""), nil
}

func (r *role) lifetime(rq *engine.Request) (time.Duration, error) {
	longest := min(cmp.Or(r.MaxTTL, rq.Mount.MaxTTL), maxLifetime)
	if rq.Seconds("ttl") > longest {
		return 0, engine.Invalid("ttl is larger than maximum allowed %d", engine.Whole(longest))
	}
	return min(cmp.Or(rq.Seconds("ttl"), r.TTL, rq.Mount.DefaultTTL), longest), nil
}

// sign completes the certificate for a key, and adds it to the table of the mount.
func (d *draft) sign(ctx context.Context, rq *engine.Request, key ssh.PublicKey) (*engine.Response, error) {
	issuerKey, err := parseKeyLine(d.issuer.PublicKey)
	if err != nil {
		return nil, fmt.Errorf("parsing the public key of issuer %s: %w", d.issuer.ID, err)
	}
	if issuerKey.Type() == ssh.KeyAlgoRSA { // other keys take microseconds
		leave, err := rq.AwaitCPU(ctx, engine.ShortWork)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	signer, err := d.signer(rq)
	if err != nil {
		return nil, err
	}
	cert := &d.cert
	d.warnings = append(d.warnings, repairPermissions(cert.CriticalOptions, cert.Extensions)...)
	cert.Key = key
	if cert.KeyId == "" {
		if cert.KeyId, err = d.role.keyID(rq, key); err != nil {
			return nil, err
		}
	}
	if cert.Serial, err = newSerial(rq.Rand); err != nil {
		return nil, err
	}
	if err := cert.SignCert(rq.Rand, signer); err != nil {
		return nil, fmt.Errorf("signing with issuer %s: %w", d.issuer.ID, err)
	}
	record := describe(cert, rq.RealNow())
	record.Role, record.Tied = rq.Text("role"), d.role.RevokeWithToken
	rq.Certificates.Add(record)
	rs := &engine.Response{Warnings: d.warnings, Data: map[string]any{
		"serial_number": formatSerial(record.Serial), "signed_key": string(ssh.MarshalAuthorizedKey(cert)),
		"issuer_id": d.issuer.ID,
	}}
	certlife.MarkTied(rs, record.Tied)
	return rs, nil
}

// signer returns the issuer's key with the signature algorithm of the role.
func (d *draft) signer(rq *engine.Request) (ssh.Signer, error) {
	signer, err := d.issuer.openSigner(rq)
	if err != nil {
		return nil, err
	}
	algorithm, keyType := d.role.Algorithm, signer.PublicKey().Type()
	switch {
	case algorithm == defaultRef && keyType == ssh.KeyAlgoRSA:
		algorithm = ssh.KeyAlgoRSASHA256
	case algorithm == defaultRef:
		return signer, nil
	case keyType != ssh.KeyAlgoRSA:
		return nil, engine.Invalid("the role has the algorithm_signer %s, but its issuer has a key of the type %s: "+
			"set algorithm_signer to default", algorithm, keyType)
	}
	return ssh.NewSignerWithAlgorithms(signer.(ssh.AlgorithmSigner), []string{algorithm})
}

// newSerial returns a random serial number that always has 16 hexadecimal digits.
func newSerial(random io.Reader) (uint64, error) {
	var b [8]byte
	if _, err := io.ReadFull(random, b[:]); err != nil {
		return 0, fmt.Errorf("generating a serial number: %w", err)
	}
	return binary.BigEndian.Uint64(b[:]) | 1<<60, nil
}

func formatSerial(s engine.Serial) string { return strconv.FormatUint(s.Int().Uint64(), 16) }

// describe returns the entry of a certificate in the table of the mount.
func describe(cert *ssh.Certificate, now time.Time) engine.Certificate {
	end := min(cert.ValidBefore, uint64(now.Add(maxLifetime).Unix()))
	return engine.Certificate{
		Serial: engine.SerialOf(new(big.Int).SetUint64(cert.Serial)), Issuer: issuerID(cert.SignatureKey),
		CommonName: cert.KeyId, Names: cert.ValidPrincipals, NotAfter: token.DateOf(time.Unix(int64(end), 0)),
		Bytes: cert.Marshal(),
	}
}
