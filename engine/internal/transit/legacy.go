package transit

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"

	"github.com/tokengrove/grove/engine"
)

// legacy holds the settings that only the backup of another server can give a key.
type legacy struct {
	// CounterKDF replaces HKDF. Vault and OpenBao use it for their oldest keys, and for imported ones.
	CounterKDF bool `json:"counter_kdf,omitempty"`
	// FirstScheme is the convergent scheme 1 or 2, if the key was created with it.
	FirstScheme int `json:"first_scheme,omitempty"`
	// Template replaces defaultTemplate for ciphertexts and signatures.
	Template template `json:"template,omitempty"`
}

// legacySuffix ends the stored type of a key with legacy settings. A node that does not know these
// settings then refuses the key. It would otherwise drop them, and encrypt with the wrong derived key.
const legacySuffix = "+legacy"

func (l legacy) template() template { return cmp.Or(l.Template, defaultTemplate) }

// legacy checks and returns the legacy settings of a backup.
func (p *backupPolicy) legacy() (l legacy, err error) {
	if p.Derived && p.KDF != kdfCounter && p.KDF != kdfHKDF {
		return l, engine.Invalid("the backup has the kdf %d, which Grove does not support", p.KDF)
	}
	l.CounterKDF, l.Template = p.Derived && p.KDF == kdfCounter, p.VersionTemplate
	if p.Convergent && p.ConvergentVersion >= 0 && p.ConvergentVersion < convergentScheme {
		l.FirstScheme = max(clientNonceScheme, p.ConvergentVersion)
	}
	return l, l.template().check()
}

// deriveByCounter is the counter mode of NIST SP 800-108 as Vault uses it. The length in the input is
// always that of one block, so a longer result starts with the shorter one.
//
//	block = HMAC-SHA256(secret, u32 counter from 0 | context | u32 256)
func deriveByCounter(secret, context []byte, n int) (derived []byte) {
	for counter := uint32(0); len(derived) < n; counter++ {
		mac := hmac.New(sha256.New, secret)
		mac.Write(binary.BigEndian.AppendUint32(nil, counter))
		mac.Write(context)
		mac.Write(binary.BigEndian.AppendUint32(nil, 8*sha256.Size))
		derived = mac.Sum(derived)
	}
	return derived[:n]
}
