package pki

import (
	"bytes"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
	"github.com/tokengrove/grove/internal/lazyregexp"
)

const (
	// maxIssuers bounds the issuers, and the keys, of a mount, so that one transaction can delete them all.
	maxIssuers = 2000
	// maxIssuerBytes bounds the certificate of an issuer, because each change of a mount parses all of them.
	maxIssuerBytes = 64 << 10
	defaultRef     = "default"
	// nextIssuer is the name that root/rotate gives, and that root/replace makes the default.
	nextIssuer = "next"
)

// authority holds the issuers, the keys and the configuration of a mount.
type authority struct {
	Issuers       []*issuer `json:"-"` // the oldest first
	Keys          []*key    `json:"-"`
	DefaultIssuer issuerID  `json:"default_issuer"`
	DefaultKey    keyID     `json:"default_key"`
	// FollowsLatest makes each new issuer with a key the default.
	FollowsLatest bool          `json:"follows_latest"`
	URLs          urlConfig     `json:"urls"`
	Cluster       clusterConfig `json:"cluster"`
	CRL           crlConfig     `json:"crl"`
	// Deleted identifies the most recently deleted keys and issuers; see deleted.go.
	Deleted []string `json:"deleted,omitempty"`
	// Changes counts the writes. Each makes all nodes drop their opened keys and signed CRLs.
	Changes uint64 `json:"changes"`

	// loaded is when this node has read the authority, and so is not before its last change.
	loaded token.Instant
	// bySigner holds the Issuers of each signer, the oldest first.
	bySigner map[signerID][]*issuer
}

type (
	issuerID string
	keyID    string
	// signerID stands for a subject and a public key. A reissued or cross-signed CA certificate has
	// the signerID of the original, and with it the same certificates and the same CRL. The first
	// issuer of a signer has it as its issuerID.
	signerID string
)

// issuer is a CA certificate, whose key the mount may have.
type issuer struct {
	ID    issuerID      `json:"id"`
	DER   []byte        `json:"der"`
	Added token.Instant `json:"added"`
	// SignedBy is empty until the mount has seen the certificate of the parent.
	SignedBy  signerID `json:"signed_by"`
	RevokedAt int64    `json:"revoked_at"` // in Unix seconds
	issuerSettings

	cert   *x509.Certificate
	pem    string
	signer signerID
	key    *key // nil if the mount does not have it
	crls   [crlKinds]atomic.Pointer[signedCRL]
}

// key is a private key of a CA.
type key struct {
	ID     keyID         `json:"id"`
	Name   string        `json:"name"`
	Added  token.Instant `json:"added"`
	Spec   keySpec       `json:"spec"`
	Public []byte        `json:"public"` // SubjectPublicKeyInfo
	Sealed []byte        `json:"sealed"` // PKCS #8

	opened atomic.Pointer[crypto.Signer]
}

func (i *issuer) setCertificate(c *x509.Certificate) {
	i.DER, i.cert, i.pem = c.Raw, c, toPEM(pemCertificate, c.Raw)
	i.signer = signerOf(c)
}

// clone returns a copy without the key and the CRLs. It shares only the certificate, which never changes.
func (i *issuer) clone() *issuer {
	c := &issuer{
		ID: i.ID, DER: i.DER, Added: i.Added, SignedBy: i.SignedBy, RevokedAt: i.RevokedAt,
		issuerSettings: i.issuerSettings, cert: i.cert, pem: i.pem, signer: i.signer,
	}
	for _, list := range []*[]string{&c.Usage, &c.ManualChain, &c.Issuing, &c.CRL, &c.OCSP, &c.DeltaCRL} {
		*list = slices.Clone(*list)
	}
	return c
}

func signerOf(c *x509.Certificate) signerID {
	return signerID(idOf(c.RawSubject, c.RawSubjectPublicKeyInfo))
}

// idOf derives an ID in the form of a UUID from DER values. An issuer that is deleted and imported
// again therefore finds its revocations.
func idOf(values ...[]byte) string { return idOfDigest(sha256.Sum256(slices.Concat(values...))) }

func idOfDigest(h [sha256.Size]byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16])
}

// find returns the first element of list that matches, or nil.
func find[T any](list []*T, matches func(*T) bool) *T {
	if n := slices.IndexFunc(list, matches); n >= 0 {
		return list[n]
	}
	return nil
}

// findIssuer returns the issuer with an ID or a name, or nil. The empty reference is the default.
func (a *authority) findIssuer(ref string) *issuer {
	if ref == defaultRef || ref == "" {
		return find(a.Issuers, func(i *issuer) bool { return i.ID == a.DefaultIssuer })
	}
	return find(a.Issuers, func(i *issuer) bool { return string(i.ID) == ref || i.Name == ref })
}

// findKey is findIssuer for keys.
func (a *authority) findKey(ref string) *key {
	if ref == defaultRef || ref == "" {
		return find(a.Keys, func(k *key) bool { return k.ID == a.DefaultKey })
	}
	return find(a.Keys, func(k *key) bool { return string(k.ID) == ref || k.Name == ref })
}

// Terraform's provider recognizes a missing issuer or key by these words.
const (
	missingIssuer = "unable to find PKI issuer for reference: %.100s"
	missingKey    = "unable to find PKI key for reference: %.100s"
)

// issuer is findIssuer with an error for a request that needs the issuer.
func (a *authority) issuer(ref string) (*issuer, error) {
	i := a.findIssuer(ref)
	switch {
	case i != nil:
		return i, nil
	case ref == defaultRef || ref == "":
		return nil, engine.Invalid("the mount has no default issuer: generate or import one, or set config/issuers")
	}
	return nil, engine.Invalid(missingIssuer, ref)
}

func (a *authority) keyFor(public []byte) *key {
	return find(a.Keys, func(k *key) bool { return bytes.Equal(k.Public, public) })
}

// issuerOf returns an issuer that has signed c, or nil.
func (a *authority) issuerOf(c *x509.Certificate) *issuer {
	// Many issuers may share a subject. The key IDs save a check of the signature for each.
	isLikely := func(i *issuer) bool { return bytes.Equal(i.cert.SubjectKeyId, c.AuthorityKeyId) }
	if i := find(a.Issuers, func(i *issuer) bool { return isLikely(i) && i.hasSigned(c) }); i != nil {
		return i
	}
	return find(a.Issuers, func(i *issuer) bool { return !isLikely(i) && i.hasSigned(c) })
}

func (i *issuer) hasSigned(c *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, i.cert.RawSubject) &&
		i.cert.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}

func (i *issuer) isRoot() bool { return i.SignedBy == i.signer }

// chain returns an issuer and its ancestors, the nearest first, or else its manual chain.
func (a *authority) chain(of *issuer) []*issuer {
	chain := []*issuer{of}
	if len(of.ManualChain) > 0 {
		for _, id := range of.ManualChain[1:] {
			if i := a.findIssuer(id); i != nil {
				chain = append(chain, i)
			}
		}
		return chain
	}
	parents := map[signerID]bool{}
	for n := 0; n < len(chain); n++ {
		parent := chain[n].SignedBy
		if parents[parent] {
			continue
		}
		parents[parent] = true
		for _, i := range a.bySigner[parent] {
			if i.RevokedAt == 0 && i != of {
				chain = append(chain, i)
			}
		}
	}
	return chain
}

// addKey stores a private key, unless the mount has it already.
func (a *authority) addKey(rq *engine.Request, private crypto.Signer, name string) (k *key, added bool, err error) {
	public, err := x509.MarshalPKIXPublicKey(private.Public())
	if err != nil {
		return nil, false, err
	}
	if k := a.keyFor(public); k != nil {
		return k, false, nil
	}
	if len(a.Keys) >= maxIssuers {
		return nil, false, engine.Invalid("a mount may have %d keys: delete one first", maxIssuers)
	}
	k = &key{ID: keyID(idOf(public)), Name: name, Added: rq.Now, Public: public}
	if k.Spec, err = specOf(private.Public()); err != nil {
		return nil, false, err
	}
	plain, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, false, err
	}
	if k.Sealed, err = rq.Seal(k.entry(), plain); err != nil {
		return nil, false, err
	}
	k.opened.Store(&private)
	if a.Keys = append(a.Keys, k); a.DefaultKey == "" {
		a.DefaultKey = k.ID
	}
	for _, i := range a.Issuers {
		if bytes.Equal(i.cert.RawSubjectPublicKeyInfo, public) {
			i.key = k
			a.offerAsDefault(rq, i)
		}
	}
	return k, true, nil
}

// addIssuer stores a CA certificate, unless the mount has it already. findParents must follow.
func (a *authority) addIssuer(rq *engine.Request, c *x509.Certificate, name string) (i *issuer, added bool, err error) {
	siblings := a.bySigner[signerOf(c)]
	if i := find(siblings, func(i *issuer) bool { return i.cert.Equal(c) }); i != nil {
		return i, false, nil
	}
	if len(a.Issuers) >= maxIssuers {
		return nil, false, engine.Invalid("a mount may have %d issuers: delete one first", maxIssuers)
	}
	if len(c.Raw) > maxIssuerBytes {
		return nil, false, engine.Invalid("the certificate of an issuer may have %d bytes, got %d", maxIssuerBytes, len(c.Raw))
	}
	i = &issuer{Added: rq.Now, key: a.keyFor(c.RawSubjectPublicKeyInfo)}
	if err := assign(&i.issuerSettings, defaultsOf(issuerSchema)); err != nil {
		return nil, false, err
	}
	i.setCertificate(c)
	i.ID, i.Name = issuerID(i.signer), name
	if find(siblings, func(other *issuer) bool { return other.ID == i.ID }) != nil {
		i.ID = issuerID(idOf(c.Raw))
	}
	if err := i.loadRevocation(rq.Storage); err != nil {
		return nil, false, err
	}
	i.dropImpossibleUsages()
	a.Issuers = append(a.Issuers, i)
	a.bySigner[i.signer] = append(siblings, i)
	a.offerAsDefault(rq, i)
	return i, true, nil
}

// isValid reports whether an issuer has neither expired nor been revoked.
func (i *issuer) isValid(rq *engine.Request) bool { return i.RevokedAt == 0 && !isExpired(rq, i.cert) }

// offerAsDefault makes an issuer that has just got its key the default, if the mount has no valid one or
// follows the latest. A repeated import can bring back an issuer that has ended, which replaces no other.
func (a *authority) offerAsDefault(rq *engine.Request, i *issuer) {
	if i.key == nil {
		return
	}
	present := a.findIssuer(defaultRef)
	mayReplace := i.isValid(rq) && !a.wasDeleted(i.deletionMark())
	if present == nil || (mayReplace && (a.FollowsLatest || !present.isValid(rq))) {
		a.DefaultIssuer = i.ID
	}
}

// notDefaultWarning is for a new issuer, whose certificate a client may take for that of the signer.
func (a *authority) notDefaultWarning(i *issuer) string {
	return fmt.Sprintf("The new issuer %s does not sign yet, because %s stays the default. To make it sign, "+
		"write default=%[1]s to config/issuers, or name it in the issuer_ref of a role.", i.ID, a.DefaultIssuer)
}

// open decrypts the key, once for each version of the authority.
func (k *key) open(rq *engine.Request) (crypto.Signer, error) {
	if private := k.opened.Load(); private != nil {
		return *private, nil
	}
	plain, err := rq.Open(k.entry(), k.Sealed)
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParsePKCS8PrivateKey(plain)
	private, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("decoding key %s: %w", k.ID, err)
	}
	k.opened.Store(&private)
	return private, nil
}

var (
	namePattern = lazyregexp.New(`^\w([\w.-]{0,126}\w)?$`)
	idPattern   = lazyregexp.New(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
)

// checkName checks the optional name of an issuer or a key. taken tells whether another one has it.
func checkName(field, name string, taken bool) error {
	switch {
	case name == "":
		return nil
	case !namePattern.MatchString(name) || idPattern.MatchString(name) || name == defaultRef:
		return engine.Invalid("%s must have up to 128 letters, digits and underscores, with hyphens and dots "+
			"inside, and be neither %q nor an ID, got %.130q", field, defaultRef, name)
	case taken:
		return engine.Invalid("%s %q is already in use", field, name)
	}
	return nil
}

// checkNewNames checks the fields issuer_name and key_name.
func (a *authority) checkNewNames(rq *engine.Request) error {
	issuerName, keyName := rq.Text("issuer_name"), rq.Text("key_name")
	if err := checkName("issuer_name", issuerName, a.findIssuer(issuerName) != nil); err != nil {
		return err
	}
	return checkName("key_name", keyName, a.findKey(keyName) != nil)
}
