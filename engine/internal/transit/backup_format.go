package transit

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"math/big"
	"slices"
	"time"

	"github.com/tokengrove/grove/engine"
	"github.com/tokengrove/grove/fsm/token"
)

// backupFile is Vault's backup of a key, which travels as JSON in base64.
type backupFile struct {
	Policy backupPolicy `json:"policy"`
	// Archive holds all versions, also those that are out of use. Its first element is the version
	// Policy.MinAvailable, and so is empty if that is 0.
	Archive struct {
		Keys []backupEntry `json:"keys"`
	} `json:"archived_keys"`
}

type backupPolicy struct {
	Name              string              `json:"name"`
	Type              int                 `json:"type"`
	Size              int                 `json:"key_size,omitempty"`
	Keys              map[int]backupEntry `json:"keys"` // the versions in use
	Derived           bool                `json:"derived"`
	KDF               int                 `json:"kdf"`
	Convergent        bool                `json:"convergent_encryption"`
	ConvergentVersion int                 `json:"convergent_version"`
	Exportable        bool                `json:"exportable"`
	BackupAllowed     bool                `json:"allow_plaintext_backup"`
	DeletionAllowed   bool                `json:"deletion_allowed"`
	SoftDeleted       bool                `json:"soft_deleted"`
	Imported          bool                `json:"Imported"`
	RotationAllowed   bool                `json:"AllowImportedKeyRotation"`
	Latest            int                 `json:"latest_version"`
	MinDecryption     int                 `json:"min_decryption_version"`
	MinEncryption     int                 `json:"min_encryption_version"`
	MinAvailable      int                 `json:"min_available_version"`
	ArchiveVersion    int                 `json:"archive_version"`
	ArchiveMinVersion int                 `json:"archive_min_version"`
	RotationPeriod    time.Duration       `json:"auto_rotate_period"`
	VersionTemplate   template            `json:"version_template,omitempty"`
}

// Values of a backup.
const (
	kdfCounter = 0
	kdfHKDF    = 1
	// convergentPerVersion, in a policy, leaves the scheme of convergent nonces to each version.
	convergentPerVersion = -1
	convergentScheme     = 3
	// clientNonceScheme takes the nonce from each request, and leaves it out of the ciphertext.
	clientNonceScheme = 1
	// vaultHMACNumber is the type hmac in Vault, and XChaCha20 in OpenBao. Only the first has a key_size.
	vaultHMACNumber = 11
)

// backupEntry is one version. Key is a symmetric key, or the 64 bytes of a private Ed25519 key.
type backupEntry struct {
	Key               []byte     `json:"key,omitempty"`
	HMAC              []byte     `json:"hmac_key,omitempty"`
	Time              time.Time  `json:"time,omitzero"`
	UnixTime          int64      `json:"creation_time,omitempty"`
	X                 *bigNumber `json:"ec_x,omitempty"`
	Y                 *bigNumber `json:"ec_y,omitempty"`
	D                 *bigNumber `json:"ec_d,omitempty"`
	RSA               *backupRSA `json:"rsa_key,omitempty"`
	RSAPublic         *backupRSA `json:"rsa_public_key,omitempty"`
	Public            string     `json:"public_key,omitempty"`
	ConvergentVersion int        `json:"convergent_version,omitempty"`
	Certificates      [][]byte   `json:"certificate_chain,omitempty"`
}

type backupRSA struct {
	N      bigNumber    `json:"N"`
	E      int          `json:"E"`
	D      *bigNumber   `json:"D,omitempty"`
	Primes []*bigNumber `json:"Primes,omitempty"`
}

// bigNumber is a big.Int of bounded length, because parsing one takes quadratic time.
type bigNumber struct{ big.Int }

// maxDigits is enough for 4096 bits.
const maxDigits = 1240

// UnmarshalJSON implements json.Unmarshaler.
func (n *bigNumber) UnmarshalJSON(text []byte) error {
	if len(text) > maxDigits || n.Int.UnmarshalJSON(text) != nil || n.Sign() < 0 {
		return errors.New("a number is too large, or is none")
	}
	return nil
}

func numberOf(b []byte) *bigNumber {
	n := new(bigNumber)
	n.SetBytes(b)
	return n
}

// fixed returns n in size bytes, or nil if it is absent or too large.
func (n *bigNumber) fixed(size int) []byte {
	if n == nil || n.BitLen() > 8*size {
		return nil
	}
	return n.FillBytes(make([]byte, size))
}

func (k *key) backupPolicy() backupPolicy {
	first := min(k.MinAvailable, k.oldest())
	p := backupPolicy{
		Name: k.name, Type: k.typ.number, Size: k.Size, Keys: map[int]backupEntry{}, Derived: k.Derived,
		Convergent: k.Convergent, Exportable: k.Exportable, BackupAllowed: k.BackupAllowed,
		DeletionAllowed: k.DeletionAllowed, Imported: k.Imported, RotationAllowed: k.RotationAllowed, Latest: k.Latest,
		MinDecryption: k.MinDecryption, MinEncryption: k.MinEncryption, MinAvailable: first, ArchiveVersion: k.Latest,
		ArchiveMinVersion: first, RotationPeriod: k.RotationPeriod, VersionTemplate: k.Template,
	}
	if k.Derived && !k.CounterKDF {
		p.KDF = kdfHKDF
	}
	if k.Convergent {
		p.ConvergentVersion = cmp.Or(k.FirstScheme, convergentPerVersion)
	}
	return p
}

// settings checks the policy of a backup, and returns it as settings.
func (p *backupPolicy) settings() (settings, error) {
	i := slices.IndexFunc(keyTypes, func(t *keyType) bool { return t.number == p.Type })
	if p.Type == vaultHMACNumber && p.Size != 0 {
		i = slices.Index(keyTypes, hmacType)
	}
	l, err := p.legacy()
	switch {
	case i < 0:
		return settings{}, engine.Invalid("the backup has the key type %d, which Grove does not support", p.Type)
	case err != nil:
		return settings{}, err
	case p.Latest < 1 || p.Latest > maxVersionNumber || min(p.MinAvailable, p.MinDecryption, p.MinEncryption) < 0 ||
		max(p.MinAvailable, p.MinDecryption, p.MinEncryption) > p.Latest:
		return settings{}, engine.Invalid("the backup has no latest version, or a minimum version beyond it")
	case p.Latest-max(1, p.MinAvailable) >= maxRestoredVersions:
		return settings{}, errTooManyVersions
	}
	return settings{
		typ: keyTypes[i], Derived: p.Derived, Convergent: p.Convergent, Exportable: p.Exportable,
		BackupAllowed: p.BackupAllowed, DeletionAllowed: p.DeletionAllowed, SoftDeleted: p.SoftDeleted,
		Imported: p.Imported, RotationAllowed: p.RotationAllowed, Latest: p.Latest,
		MinDecryption: max(1, p.MinDecryption, p.MinAvailable), MinEncryption: p.MinEncryption,
		MinAvailable: p.MinAvailable, RotationPeriod: p.RotationPeriod, legacy: l,
	}, nil
}

// entry returns a version of the backup, or nil.
func (f *backupFile) entry(n int) *backupEntry {
	if e, ok := f.Policy.Keys[n]; ok {
		return &e
	}
	if i := n - f.Policy.MinAvailable; i < len(f.Archive.Keys) {
		if e := &f.Archive.Keys[i]; len(e.Key)+len(e.HMAC)+len(e.Public) > 0 {
			return e
		}
	}
	return nil
}

func (k *key) backupEntry(v *version) (e backupEntry, err error) {
	e = backupEntry{
		HMAC: v.HMAC, Time: k.rq.Time(v.created), UnixTime: k.rq.Time(v.created).Unix(),
		Certificates: v.chain,
	}
	switch public := v.public.(type) {
	case nil:
		if e.Key = v.Key; k.Convergent {
			e.ConvergentVersion = cmp.Or(v.OldScheme, convergentScheme)
		}
	case ed25519.PublicKey:
		private, _ := v.private.(ed25519.PrivateKey)
		e.Key, e.Public = private, v.formatPublic("")
	case *ecdsa.PublicKey:
		point, err := public.Bytes()
		if err != nil {
			return e, err
		}
		size := scalarSize(public.Curve)
		e.X, e.Y, e.Public = numberOf(point[1:1+size]), numberOf(point[1+size:]), v.formatPublic("")
		if private, ok := v.private.(*ecdsa.PrivateKey); ok {
			d, err := private.Bytes()
			e.D = numberOf(d)
			return e, err
		}
	case *rsa.PublicKey:
		r := &backupRSA{E: public.E}
		r.N.Set(public.N)
		if private, ok := v.private.(*rsa.PrivateKey); ok {
			e.RSA, r.D = r, numberOf(private.D.Bytes())
			for _, prime := range private.Primes {
				r.Primes = append(r.Primes, numberOf(prime.Bytes()))
			}
		} else {
			e.RSAPublic = r
		}
	}
	return e, nil
}

// version checks an entry of a backup with the policy p, and returns it as a version.
func (e *backupEntry) version(calendar token.Calendar, p *backupPolicy, t *keyType, now token.Instant) (*version, error) {
	s := secrets{Key: e.Key, HMAC: e.HMAC}
	switch scheme := cmp.Or(e.ConvergentVersion, p.ConvergentVersion, clientNonceScheme); {
	case !p.Convergent, scheme == convergentScheme:
	case scheme < clientNonceScheme || scheme > convergentScheme:
		return nil, engine.Invalid("its convergent scheme %d is unknown", scheme)
	default:
		s.OldScheme = scheme
	}
	created := now
	if unix := cmp.Or(e.UnixTime, e.Time.Unix()); unix > 0 && unix < calendar.Time(now).Unix() {
		created = calendar.Instant(time.Unix(unix, 0))
	}
	if !t.signs() {
		return newVersion(t, created, s, nil)
	}
	private, public, err := e.pair(t)
	var publicDER []byte
	switch s.Key = nil; {
	case err != nil:
	case private != nil:
		s.Key, err = x509.MarshalPKCS8PrivateKey(private)
	case p.Derived:
		err = errors.New("a derived key needs its private key")
	default:
		publicDER, err = x509.MarshalPKIXPublicKey(public)
	}
	if err != nil {
		return nil, engine.Invalid("it is no valid key of the type %s: %v", t.name, err)
	}
	return newVersion(t, created, s, publicDER)
}

// pair returns the private key of an entry, or else its public key.
func (e *backupEntry) pair(t *keyType) (private crypto.Signer, public crypto.PublicKey, err error) {
	switch {
	case t == ed25519Type && len(e.Key) == ed25519.PrivateKeySize:
		return ed25519.NewKeyFromSeed(e.Key[:ed25519.SeedSize]), nil, nil
	case t == ed25519Type && len(e.Key) == 0:
		raw, err := base64.StdEncoding.DecodeString(e.Public)
		return nil, ed25519.PublicKey(raw), err
	case t.curve != nil && e.D != nil:
		private, err = ecdsa.ParseRawPrivateKey(t.curve, e.D.fixed(scalarSize(t.curve)))
		return private, nil, err
	case t.curve != nil:
		size := scalarSize(t.curve)
		public, err = ecdsa.ParseUncompressedPublicKey(t.curve, slices.Concat([]byte{4}, e.X.fixed(size), e.Y.fixed(size)))
		return nil, public, err
	case t.isRSA() && e.RSA != nil:
		r := e.RSA
		if r.D == nil || len(r.Primes) != 2 || slices.Contains(r.Primes, nil) {
			return nil, nil, errors.New("want D and two primes")
		}
		return &rsa.PrivateKey{
			PublicKey: rsa.PublicKey{N: &r.N.Int, E: r.E}, D: &r.D.Int, Primes: []*big.Int{&r.Primes[0].Int, &r.Primes[1].Int},
		}, nil, nil
	case t.isRSA() && e.RSAPublic != nil:
		return nil, &rsa.PublicKey{N: &e.RSAPublic.N.Int, E: e.RSAPublic.E}, nil
	}
	return nil, nil, errors.New("the key is missing")
}
