package pki

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/sha1"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte"
	tags "golang.org/x/crypto/cryptobyte/asn1"

	"github.com/tokengrove/grove/engine"
)

// The lengths of serial numbers. OCSP tells a certificate of a no_store role by its length from one
// that the cluster should know and does not.
const (
	storedSerialBytes   = 20
	unstoredSerialBytes = 16
)

// The start of a stored serial number; see setSerial.
const (
	serialTimeBytes  = 6
	serialLeadingBit = 0x40 // makes the number positive, and of full length
)

// signatureOptions are the fields that choose how an RSA key signs.
type signatureOptions struct {
	HashBits int64 `json:"signature_bits"`
	PSS      bool  `json:"use_pss"`
}

var signatureFields = engine.Fields{"signature_bits": engine.Integer, "use_pss": engine.Boolean}

var rsaAlgorithms = map[signatureOptions]x509.SignatureAlgorithm{
	{0, false}: x509.SHA256WithRSA, {256, false}: x509.SHA256WithRSA, {384, false}: x509.SHA384WithRSA,
	{512, false}: x509.SHA512WithRSA, {0, true}: x509.SHA256WithRSAPSS, {256, true}: x509.SHA256WithRSAPSS,
	{384, true}: x509.SHA384WithRSAPSS, {512, true}: x509.SHA512WithRSAPSS,
}

func requestedSignature(rq *engine.Request) signatureOptions {
	return signatureOptions{rq.Integer("signature_bits"), rq.Boolean("use_pss")}
}

// check ignores the options for the types of keys that do not use them.
func (o signatureOptions) check(keyType string) error {
	if keyType == keyRSA && rsaAlgorithms[o] == 0 {
		return engine.Invalid("signature_bits must be 256, 384 or 512, got %d", o.HashBits)
	}
	return nil
}

// algorithm returns zero for the keys that have only one algorithm.
func (o signatureOptions) algorithm(k *key) x509.SignatureAlgorithm {
	if k.Spec.Type != keyRSA {
		return 0
	}
	return cmp.Or(rsaAlgorithms[o], rsaAlgorithms[signatureOptions{PSS: o.PSS}])
}

// draft is a certificate that a handler prepares, and then signs.
type draft struct {
	x509.Certificate
	authority *authority
	issuer    *issuer // nil for a root
	signature signatureOptions
	format    outputFormat
	unstored  bool
	bar       engine.LoginBar
	// strictEnd treats a CA like any other certificate if it would outlive its issuer.
	strictEnd bool
	warnings  []string
}

// newDraft starts a certificate of the referenced issuer.
func (e *Engine) newDraft(rq *engine.Request, issuerRef string) (*draft, error) {
	a, err := e.authority(rq)
	if err != nil {
		return nil, err
	}
	d := &draft{authority: a, signature: requestedSignature(rq), bar: loginBar(rq, false)}
	if d.format, err = requestedFormat(rq); err != nil {
		return nil, err
	}
	if d.issuer, err = a.signingIssuer(rq, issuerRef); err != nil {
		return nil, err
	}
	if err := e.refuseRevokedChain(rq, a, d.issuer); err != nil {
		return nil, err
	}
	return d, a.addURLs(&d.Certificate, d.issuer)
}

// setNames sets the subject and the alternative names.
func (d *draft) setNames(n *names, s subjectFields) error {
	subject, extensions, err := n.encode(s)
	if len(subject.ToRDNSequence()) == 0 && (d.IsCA || len(extensions) == 0) {
		d.warn("The certificate has an empty subject, so many clients will refuse it: set common_name.")
	}
	d.warnings = append(d.warnings, n.warnings()...)
	d.Subject, d.ExtraExtensions = subject, append(d.ExtraExtensions, extensions...)
	return err
}

// sign sets Raw to the certificate of a public key, signed by the issuer.
func (d *draft) sign(ctx context.Context, rq *engine.Request, public crypto.PublicKey) error {
	d.warnOfBarredLogin()
	return d.signWith(ctx, rq, public, d.issuer.cert, d.issuer.key)
}

func (d *draft) signWith(
	ctx context.Context, rq *engine.Request, public crypto.PublicKey, parent *x509.Certificate, k *key,
) error {
	if err := cmp.Or(d.setSerial(rq.Rand, rq.RealNow()), d.setKeyID(public)); err != nil {
		return err
	}
	private, err := k.open(rq)
	if err != nil {
		return err
	}
	if k.Spec.isSlow() {
		// The handler's deadline may have passed while it generated a key.
		leave, err := rq.AwaitCPU(context.WithoutCancel(ctx), engine.ShortWork)
		if err != nil {
			return err
		}
		defer leave()
	}
	// Package x509 omits the ID if the subject is that of the parent, as after the rotation of a key.
	d.SignatureAlgorithm, d.AuthorityKeyId = d.signature.algorithm(k), parent.SubjectKeyId
	if d.Raw, err = createCertificate(rq.Rand, &d.Certificate, parent, public, private); err != nil {
		return engine.Invalid("cannot encode the certificate: %.200s", err)
	}
	if len(d.Raw) > maxDERBytes {
		return engine.Invalid("a certificate may have %d bytes, and this one would have %d", maxDERBytes, len(d.Raw))
	}
	return nil
}

// setSerial draws the serial number. That of a stored certificate has 6 bytes of the time before its
// 112 random bits, so new certificates are neighbors in the indexes. A mark leaves 64 of them.
func (d *draft) setSerial(random io.Reader, now time.Time) error {
	serial := make([]byte, storedSerialBytes)
	if d.unstored {
		serial = serial[:unstoredSerialBytes]
	}
	if _, err := io.ReadFull(random, serial); err != nil {
		return fmt.Errorf("generating a serial number: %w", err)
	}
	if !d.unstored {
		copy(serial, binary.BigEndian.AppendUint64(nil, uint64(now.UnixMilli()))[8-serialTimeBytes:])
	}
	serial[0] = serial[0]&(serialLeadingBit-1) | serialLeadingBit
	d.bar.Mark(serial)
	d.SerialNumber = new(big.Int).SetBytes(serial)
	return nil
}

func (d *draft) setKeyID(public crypto.PublicKey) error {
	if len(d.SubjectKeyId) > 0 {
		return nil
	}
	info, err := x509.MarshalPKIXPublicKey(public)
	if err == nil {
		d.SubjectKeyId, err = subjectKeyID(info)
	}
	return err
}

// subjectKeyID is the first method of RFC 5280, 4.2.1.2. Vault uses it too, so a CA that is reissued
// here keeps its ID.
func subjectKeyID(publicKeyInfo []byte) ([]byte, error) {
	bits, err := publicKeyBits(publicKeyInfo)
	id := sha1.Sum(bits)
	return id[:], err
}

func publicKeyBits(publicKeyInfo []byte) (bits []byte, err error) {
	s := cryptobyte.String(publicKeyInfo)
	if !s.ReadASN1(&s, tags.SEQUENCE) || !s.SkipASN1(tags.SEQUENCE) || !s.ReadASN1BitStringAsBytes(&bits) {
		return nil, errors.New("cannot parse a public key")
	}
	return bits, nil
}

// createCertificate is x509.CreateCertificate. For an ECDSA key, it skips the verification of the new
// signature, which takes longer than the signature. That check guards against faulty external
// signers, and against the fault attacks on RSA and on deterministic signatures.
func createCertificate(
	random io.Reader, template, parent *x509.Certificate, public crypto.PublicKey, private crypto.Signer,
) ([]byte, error) {
	if _, ok := private.(*ecdsa.PrivateKey); !ok {
		return x509.CreateCertificate(random, template, parent, public, private)
	}
	signer := &recordingSigner{Signer: private}
	if der, err := x509.CreateCertificate(random, template, parent, public, signer); signer.signature == nil {
		return der, err
	}
	var algorithm cryptobyte.String // the third field of TBSCertificate, which Certificate repeats
	s := cryptobyte.String(signer.message)
	if !s.ReadASN1(&s, tags.SEQUENCE) || !s.SkipASN1(tags.Tag(0).Constructed().ContextSpecific()) ||
		!s.SkipASN1(tags.INTEGER) || !s.ReadASN1Element(&algorithm, tags.SEQUENCE) {
		return nil, errors.New("cannot find the signature algorithm")
	}
	b := cryptobyte.NewBuilder(make([]byte, 0, len(signer.message)+len(signer.signature)+32))
	b.AddASN1(tags.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddBytes(signer.message)
		b.AddBytes(algorithm)
		b.AddASN1BitString(signer.signature)
	})
	return b.Bytes()
}

// recordingSigner keeps a message and its signature, and then stops its caller with an error.
type recordingSigner struct {
	crypto.Signer
	message, signature []byte
}

var errRecorded = errors.New("the signature is recorded")

func (s *recordingSigner) SignMessage(random io.Reader, message []byte, opts crypto.SignerOpts) (_ []byte, err error) {
	s.message = message
	s.signature, err = crypto.SignMessage(s.Signer, random, message, opts)
	return nil, cmp.Or(err, errRecorded)
}

// response returns the signed certificate with the chain of its issuer.
func (d *draft) response(rq *engine.Request) *engine.Response {
	encode := func(i *issuer) string {
		if d.format.der {
			return d.format.encode(pemCertificate, i.DER)
		}
		return strings.TrimSuffix(i.pem, "\n")
	}
	chain := []string{}
	for _, i := range d.authority.chain(d.issuer) {
		if !i.isRoot() || !rq.Boolean("remove_roots_from_chain") {
			chain = append(chain, encode(i))
		}
	}
	certificate := d.format.encode(pemCertificate, d.Raw)
	if d.format.bundle && certificate != encode(d.issuer) {
		certificate = strings.Join(append([]string{certificate}, chain...), "\n")
	}
	return &engine.Response{Warnings: d.warnings, Data: map[string]any{
		"certificate": certificate, "issuing_ca": encode(d.issuer), "ca_chain": chain,
		"serial_number": engine.SerialOf(d.SerialNumber).String(),
		"not_before":    d.NotBefore.Unix(), "expiration": d.NotAfter.Unix(),
	}}
}

// The extensions of RFC 5280 that need care when they are copied.
var (
	oidKeyUsage         = asn1.ObjectIdentifier{2, 5, 29, 15}
	oidNameConstraints  = asn1.ObjectIdentifier{2, 5, 29, 30}
	oidExtKeyUsage      = asn1.ObjectIdentifier{2, 5, 29, 37}
	oidSubjectKeyID     = asn1.ObjectIdentifier{2, 5, 29, 14}
	oidBasicConstraints = asn1.ObjectIdentifier{2, 5, 29, 19}
	oidCRLPoints        = asn1.ObjectIdentifier{2, 5, 29, 31}
	oidFreshestCRL      = asn1.ObjectIdentifier{2, 5, 29, 46}
	oidAuthorityKeyID   = asn1.ObjectIdentifier{2, 5, 29, 35}
	oidAuthorityInfo    = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 1}
)

// copyExtensions adds the extensions of a CSR or a certificate, except those that Grove writes itself
// and those that the draft has already.
func (d *draft) copyExtensions(from []pkix.Extension) {
	skipped := []asn1.ObjectIdentifier{
		oidSubjectKeyID, oidBasicConstraints, oidCRLPoints, oidAuthorityKeyID, oidAuthorityInfo,
	}
	for _, e := range d.ExtraExtensions {
		skipped = append(skipped, e.Id)
	}
	for _, e := range from {
		if !slices.ContainsFunc(skipped, e.Id.Equal) {
			d.ExtraExtensions = append(d.ExtraExtensions, e)
		}
	}
}

// addOtherNames adds the field other_sans to the alternative names that were copied from a CSR.
func (d *draft) addOtherNames(rq *engine.Request) error {
	var n names
	if err := n.addSANs(nil, nil, nil, rq.Strings("other_sans")); err != nil || len(n.others) == 0 {
		return err
	}
	added, err := n.generalNames()
	if err != nil {
		return err
	}
	var copied []asn1.RawValue
	at := slices.IndexFunc(d.ExtraExtensions, func(e pkix.Extension) bool { return e.Id.Equal(oidAltNames) })
	if at < 0 {
		at = len(d.ExtraExtensions)
		d.ExtraExtensions = append(d.ExtraExtensions, pkix.Extension{Id: oidAltNames})
	} else if _, err := asn1.Unmarshal(d.ExtraExtensions[at].Value, &copied); err != nil {
		return engine.Invalid("cannot parse the alternative names of the CSR")
	}
	d.ExtraExtensions[at].Value, err = asn1.Marshal(append(copied, added...))
	return err
}
